package shape

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

func TestCheck(t *testing.T) {
	small, outer := Limits{Values: 4, NameBytes: 3}, Limits{Values: 4, Levels: 2}
	unique := Limits{Values: 20, UniqueLevels: 2}
	for _, c := range []struct {
		limits     Limits
		text, want string
	}{
		{small, `{"abc":"a long text","b":[1,2]}`, "nil"},
		{small, `{"a":"[{,,,,,\",,,\":"}`, "nil"},
		{small, `{"a":"\\","abcd" :1}`, `a name of 4 bytes that begins with "abcd`},
		{small, `[1,2,3,4,5]`, "more than 4 values"},
		{small, `[{},{},{}]`, "more than 4 values"},
		{outer, `{"a long name":[[1,2,3,4,5,6],2,3]}`, "nil"},
		{outer, `{"a":[1,2],"a":[1,2]}`, "more than 4 values"},
		{outer, strings.Repeat("[", MaxDepth), "nil"},
		{outer, strings.Repeat("[", MaxDepth+1), "levels deep"},
		{small, `"\`, "nil"},
		{unique, `{"a":{"a":"a"},"b":{"a":1,"A":2},"c":[{"d":1,"d":2}]}`, "nil"},
		{unique, `{"a":{"b":1},"\u0061" :null}`, `the name "a" twice`},
		{unique, `{"a":{"b":1,"b":1}}`, `the name "b" twice`},
		{unique, `}}:"a":{:"a"::`, "nil"},
		{unique, `{:"a"::`, "nil"},
	} {
		if err := c.limits.Check([]byte(c.text)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", c.text, err, c.want)
		}
	}
}

func TestShortenKeepsTheAdvice(t *testing.T) {
	fault := api.FieldError{Field: "task", Message: "is " + strings.Repeat("ä", 10_000) + ", want chat"}
	p := Shorten(api.Problem{Detail: "invalid fields", Errors: slices.Repeat([]api.FieldError{fault}, MaxErrors+1)})
	got := p.Errors[0].Message
	if len(p.Errors) != MaxErrors || !strings.Contains(p.Detail, "only the first") ||
		len(got) > maxText || !strings.HasSuffix(got, "ä, want chat") {
		t.Errorf("%s, %d errors: %s", p.Detail, len(p.Errors), got)
	}
}
