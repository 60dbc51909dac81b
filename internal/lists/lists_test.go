package lists

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestListsKeepTheirOrder(t *testing.T) {
	f := MustParse("# about\n#\n== b\r\n#2\r\n[x|y] z\n\n# more\n== a\n1")
	if !slices.Equal(f.Names, []string{"b", "a"}) || !slices.Equal(f.Get("b"), []string{"#2", "[x|y] z"}) || f.Get("a")[0] != "1" {
		t.Errorf("%+v", f)
	}
}

func TestMistakesPanic(t *testing.T) {
	for text, want := range map[string]string{
		"x\n== a\n1":       "line 1 comes before",
		"== a\n1 ":         "line 2 begins or ends with a space",
		"== a\n1\n== a\n2": `line 3: there is already a list "a"`,
		"== b\n== a\n1":    `"b" is missing or empty`,
		"== b\n1":          `"a" is missing or empty`,
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("%q: got %s, want %s", text, got, want)
				}
			}()
			MustParse(text).Get("a")
		}()
	}
}
