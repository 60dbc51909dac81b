package shape

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

const (
	// MaxErrors is how many invalid fields a problem document lists.
	MaxErrors = 50
	// maxText limits each text of a problem document in bytes.
	maxText = 2000
)

// Shorten returns a problem document of a bounded size, however much of the request it repeats.
func Shorten(p api.Problem) api.Problem {
	all := p.Errors
	p.Detail, p.Hint, p.Errors = clip(p.Detail), clip(p.Hint), nil
	if len(all) > MaxErrors {
		all = all[:MaxErrors]
		p.Detail += fmt.Sprintf(" (only the first %d are listed)", MaxErrors)
	}
	for _, e := range all {
		e.Field, e.Message = clip(e.Field), clip(e.Message)
		p.Errors = append(p.Errors, e)
	}
	return p
}

// clip cuts out the middle of a long text, because its end says what to do.
func clip(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText/2]+" ... "+text[len(text)-maxText/4:], "")
}
