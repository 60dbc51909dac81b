package format_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/cli/format"
)

func TestFitReturnsExactlyTheGivenWidth(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := format.Clean(rapid.String().Draw(t, "text"))
		width := rapid.IntRange(0, 40).Draw(t, "width")
		for name, got := range map[string]string{"Fit": format.Fit(s, width), "FitRight": format.FitRight(s, width)} {
			if w := format.Width(got); w != width {
				t.Fatalf("%s(%q, %d) is %d wide: %q", name, s, width, w, got)
			}
		}
		if got := format.CutMiddle(s, width); format.Width(got) > width {
			t.Fatalf("CutMiddle(%q, %d) is %q", s, width, got)
		}
	})
}

// A combining mark that becomes the first character after cleaning must not combine with
// the text printed before it.
func TestACombiningMarkAtTheStartIsReplaced(t *testing.T) {
	for _, in := range []string{"\ufeff\u0903x", "\U0001F3FFx"} {
		if got := format.Clean(in); got != "\ufffdx" {
			t.Errorf("Clean(%q) = %q", in, got)
		}
	}
}

func TestCleanLeavesNoControlCharacter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
		got := format.Clean(s)
		if !utf8.ValidString(got) {
			t.Fatalf("Clean(%q) is broken UTF-8", s)
		}
		for _, r := range got {
			if r < ' ' || (r >= 0x7f && r < 0xa0) {
				t.Fatalf("Clean(%q) keeps %U", s, r)
			}
		}
	})
	if got := format.Clean("Grüße 📦 日本"); got != "Grüße 📦 日本" {
		t.Errorf("Clean changed a good text to %q", got)
	}
}

func TestCutMiddleKeepsBothEnds(t *testing.T) {
	if got := format.CutMiddle("models/adapters/01JDCK/41/adapter.safetensors", 30); got != "models/ad…/adapter.safetensors" {
		t.Errorf("got %q", got)
	}
}

// Wrapping does not break flags.
func TestFlagsAreNotBrokenByWrapping(t *testing.T) {
	const text = "name a folder on another disk with --work-dir, or leave out --dry-run"
	for width := 12; width <= len(text); width++ {
		lines := strings.Join(format.Wrap(text, width), "\n")
		if !strings.Contains(lines, "--work-dir,") || !strings.HasSuffix(lines, "--dry-run") {
			t.Errorf("%d cells:\n%s", width, lines)
		}
	}
}
