package assistant

import (
	"maps"
	"strings"
	"testing"
)

// finder finds fixed names, so that the tests need no model.
func finder(names map[string]string) func([]string) ([][]Name, error) {
	return func(texts []string) ([][]Name, error) {
		out := make([][]Name, len(texts))
		for i, text := range texts {
			for name, kind := range names {
				if at := strings.Index(text, name); at >= 0 {
					out[i] = append(out[i], Name{kind, at, at + len(name)})
				}
			}
		}
		return out, nil
	}
}

func TestRedactChangesNothingButPersonalData(t *testing.T) {
	tests := map[string]struct{ name, in, want string }{
		"CSV, where an unchanged row keeps its quotes": {
			"tickets.csv",
			"text,label\r\n\"Anna Lee, Paris, asks\",Anna\r\n\"plain\",Bo\r\nwrite to anna.lee@example.org,Anna\r\nthe lamp is broken,Bo\r\n",
			"text,label\r\n\"[PERSON], [PLACE], asks\",Anna\r\n\"plain\",Bo\r\nwrite to [EMAIL],Anna\r\nthe lamp is broken,Bo\r\n",
		},
		"conversations": {
			"chat.jsonl",
			`{"Anna Lee": 1.50, "messages": [{"role": "user", "content": "<b>I am \"Anna Lee\"\n"}, {"role": "assistant", "content": "Hello"}]}` + "\n" +
				`{"messages": [{"role":"user","content":"Hi"},{"role":"assistant","content":"Hello Anna Lee"}]}` + "\n",
			`{"Anna Lee": 1.50, "messages": [{"role": "user", "content": "<b>I am \"[PERSON]\"\n"}, {"role": "assistant", "content": "Hello"}]}` + "\n" +
				`{"messages": [{"role":"user","content":"Hi"},{"role":"assistant","content":"Hello [PERSON]"}]}` + "\n",
		},
	}
	for what, test := range tests {
		t.Run(what, func(t *testing.T) {
			got, done, err := Redact(t.Context(), test.name, []byte(test.in),
				finder(map[string]string{"Anna Lee": "person", "Paris": "place", "anna.lee": "person"}))
			if err != nil {
				t.Fatal(err)
			}
			if string(got) != test.want {
				t.Errorf("got\n%s\nwant\n%s", got, test.want)
			}
			if done.Rows != 2 {
				t.Errorf("%d rows are said to have changed, want 2", done.Rows)
			}
			if what == "conversations" && !maps.Equal(done.Names, map[string]int{"Anna Lee": 2}) {
				t.Errorf("names: %v", done.Names)
			}
		})
	}
}
