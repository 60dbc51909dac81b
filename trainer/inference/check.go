package inference

import (
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
)

const (
	maxRequest = 4 << 20 // bytes
	maxStops   = 16
)

// Check checks a request as far as possible without knowing the model. The error is a
// contract.FieldError with the field's name in inference.proto. The client checks requests before
// it sends them, and the server checks them again.
func Check(in *inferencepb.GenerateRequest) error {
	invalid := func(field, format string, args ...any) error {
		return contract.FieldError{Field: field, Message: fmt.Sprintf(format, args...)}
	}
	t, p := float64(in.GetTemperature()), float64(in.GetTopP())
	switch {
	case in.GetPrompt() != "" && len(in.GetMessages()) > 0:
		return invalid("prompt", "and messages are both set: set only one of them")
	case in.GetMaxTokens() < 0:
		return invalid("max_tokens", "is %d, want 0 (for %d) or more", in.GetMaxTokens(), defaultTokens)
	case !(t >= 0 && t <= 100):
		return invalid("temperature", "is %v, want 0 to 100", t)
	case in.GetTopK() < 0:
		return invalid("top_k", "is %d, want 0 (for all) or more", in.GetTopK())
	case !(p >= 0 && p <= 1):
		return invalid("top_p", "is %v, want 0 to 1", p)
	case len(in.GetStop()) > maxStops:
		return invalid("stop", "has %d strings, want at most %d", len(in.GetStop()), maxStops)
	}
	if at, ok := firstInvalid(in.GetPrompt()); !ok {
		return invalid("prompt", notUTF8, at)
	}
	for _, m := range in.GetMessages() {
		if at, ok := firstInvalid(m.GetContent()); !ok {
			return invalid("messages", notUTF8, at)
		}
		if !utf8.ValidString(m.GetRole()) {
			return invalid("messages", "have the invalid role %q: it is not UTF-8", m.GetRole())
		}
	}
	for _, stop := range in.GetStop() {
		if stop == "" {
			return invalid("stop", "has an empty string")
		}
		if at, ok := firstInvalid(stop); !ok {
			return invalid("stop", notUTF8, at)
		}
	}
	if size := proto.Size(in); size > maxRequest {
		return invalid("prompt", "is too long: the request has %d bytes, want at most %d", size, maxRequest)
	}
	return nil
}

const notUTF8 = "is not valid UTF-8: the first invalid byte is at offset %d"

// firstInvalid returns the offset of the first byte that is not valid UTF-8. ok is true if there
// is none.
func firstInvalid(s string) (at int, ok bool) {
	for i, r := range s {
		if r == utf8.RuneError {
			if _, size := utf8.DecodeRuneInString(s[i:]); size == 1 {
				return i, false
			}
		}
	}
	return 0, true
}
