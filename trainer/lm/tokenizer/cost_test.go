package tokenizer_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

func withRules(part, rules string) []byte {
	return []byte(`{"` + part + `":` + rules + `,"model":{"type":"BPE","vocab":{"a":0,"ä":1},"merges":[]}}`)
}

func sequence(key, step string, n int) string {
	return `{"type":"Sequence","` + key + `":[` + strings.Repeat(step+",", n-1) + step + `]}`
}

func double(letter string) string {
	return `{"type":"Replace","pattern":{"String":"` + letter + `"},"content":"` + letter + letter + `"}`
}

// The rules are mild enough that a failure of this test cannot take the machine down.
func TestCostlyRulesAreRefused(t *testing.T) {
	const grows, slow = "more than 32 times as long", "takes too long"
	for name, c := range map[string]struct{ part, rules, want string }{
		"Replace":          {"normalizer", sequence("normalizers", double("a"), 12), grows},
		"nested sequences": {"normalizer", sequence("normalizers", sequence("normalizers", double("a"), 3), 4), grows},
		"one long Replace": {"normalizer", `{"type":"Replace","pattern":{"Regex":"."},"content":"` + strings.Repeat("a", 999) + `"}`, grows},
		"Prepend":          {"normalizer", `{"type":"Prepend","prepend":"` + strings.Repeat("a", 99_999) + `"}`, grows},
		"ByteLevel":        {"pre_tokenizer", sequence("pretokenizers", `{"type":"ByteLevel","use_regex":false}`, 12), grows},
		"decoder":          {"decoder", sequence("decoders", double("a"), 12), grows},
		"backtracking":     {"pre_tokenizer", `{"type":"Split","behavior":"Isolated","pattern":{"Regex":"(a+)+$"}}`, slow},
	} {
		if _, err := tokenizer.Parse(withRules(c.part, c.rules)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	// This once looped as often as the file asked.
	if _, err := tokenizer.Parse(withRules("decoder", `{"type":"Strip","content":"a","start":9000000000000000000}`)); err != nil {
		t.Error(err)
	}
}

func TestCostlyRulesThatPassTheSampleGiveNoIDs(t *testing.T) {
	tok, err := tokenizer.Parse(withRules("normalizer", sequence("normalizers", double("ä"), 12)))
	if err != nil {
		t.Fatal(err)
	}
	encode := func(text string) (ids []int32, err error) {
		defer tokenizer.Recover(&err)
		return tok.Encode(text, false), nil
	}
	if ids, err := encode("ä"); err == nil {
		t.Errorf("got %d ids", len(ids))
	}
	if ids, err := encode("aa"); err != nil || len(ids) != 2 {
		t.Errorf("the next text: %v, %v", ids, err)
	}
}
