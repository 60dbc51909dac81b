package tokenizer

import (
	"fmt"
	"strings"
	"time"
)

// The rules of a tokenizer come with a downloaded model, so their cost is limited.
const (
	// maxGrowth is the factor by which rules may make a text longer, apart from growthSlack bytes. The
	// worst that real tokenizers do is about 12, with NFKC on Arabic ligatures.
	maxGrowth   = 32
	growthSlack = 128
	// matchTime is how long a regular expression may search for one match, and matchTimePerByte how much
	// longer for all matches in a text. Real ones need about a microsecond for each byte.
	matchTime        = 2 * time.Second
	matchTimePerByte = 100 * time.Microsecond
)

// CostError means that the rules of a tokenizer exceed a limit on some text.
//
// Parse refuses a tokenizer whose rules do so on a sample. If they do so only on other texts, the methods
// that encode and decode panic with a *CostError, because there are no right ids to return. Use Recover
// where texts of other people arrive.
type CostError struct{ what string }

func (e *CostError) Error() string { return e.what }

// Recover stops a panic with a *CostError and stores it in err. Call it with defer.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case *CostError:
		*err = p
	default:
		panic(p)
	}
}

// checkGrowth panics if a text has grown too much. The sizes are in bytes.
func checkGrowth(before, after int) {
	if after > maxGrowth*before+growthSlack {
		panic(&CostError{fmt.Sprintf("the tokenizer's rules make a text more than %d times as long", maxGrowth)})
	}
}

// flatten appends a step to a sequence, or the steps of a sequence. Otherwise each nested sequence
// could make a text maxGrowth times as long.
func flatten[S ~[]Step, Step any](all S, step Step) S {
	switch step := any(step).(type) {
	case nil:
		return all
	case S:
		return append(all, step...)
	}
	return append(all, step)
}

// probe runs the rules on a sample, so that most costly tokenizers are refused before a job starts.
func (t *Tokenizer) probe() {
	sample := "The quick brown fox jumps over the lazy dog, 1234567890 times.\n" + strings.Repeat("a", 40) + "!"
	t.Decode(t.Encode(sample, false), false)
}
