package human_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/internal/human"
)

func TestLongListsAndTextsAreShortened(t *testing.T) {
	for _, c := range [][2]string{
		{human.List([]string{"a", "b"}, 2), "a, b"},
		{human.List([]string{"a", "b", "c"}, 2), "a, b and 1 more"},
		{human.Clip("äöü", 6), "äöü"},
		{human.Clip("äöüß", 6), "ä…"},
		{human.Clip("abc", 1), "…"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
