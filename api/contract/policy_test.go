package contract_test

import (
	"errors"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

// A policy decides about personal data in every job, and a job that asks for something else is
// refused rather than changed.
func TestAPolicyRedactsPersonalDataInEveryJob(t *testing.T) {
	const set = `"pii":"redact","pii_reason":"the cluster redacts personal data in every job"`
	for _, c := range []struct {
		config string
		redact bool
		want   string // "" for a refusal
	}{
		{``, true, `{"preprocessing":{` + set + `}}`},
		{`{"seed":7,"preprocessing":{"max_length":9,"pii":"redact"}}`, true, `{"preprocessing":{"max_length":9,` + set + `},"seed":7}`},
		{`{"preprocessing":{"pii":"keep"}}`, true, ""},
		{`{"PREPROCESSING":{"PII":"warn"}}`, true, ""},
		{`{"Preprocessing":{"Pii":"redact"}}`, true, `{"preprocessing":{` + set + `}}`},
		{`{"preprocessing":{"pii":"keep"}}`, false, `{"preprocessing":{"pii":"keep"}}`},
		// The config of an older job, repeated after the policy has changed.
		{`{"seed":7,"preprocessing":{` + set + `}}`, false, `{"seed":7}`},
		{`{"seed":7,"preprocessing":{` + set + `}}`, true, `{"preprocessing":{` + set + `},"seed":7}`},
	} {
		got, err := contract.WithPolicy([]byte(c.config), c.redact)
		var field contract.FieldError
		if refused := errors.As(err, &field); refused != (c.want == "") || !refused && string(got) != c.want {
			t.Errorf("%s with %v: %s, %v", c.config, c.redact, got, err)
		}
	}
}
