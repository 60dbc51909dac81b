package cli_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/tunemesh/tunemesh/cli/app"
)

// user types the next keys at each prompt.
type user struct {
	t        *testing.T
	keyboard *os.File
	keys     []string
	seen     bytes.Buffer
}

func (u *user) Write(p []byte) (int, error) {
	if bytes.HasSuffix(p, []byte("> ")) && len(u.keys) > 0 {
		if _, err := u.keyboard.WriteString(u.keys[0]); err != nil {
			u.t.Error(err)
		}
		u.keys = u.keys[1:]
	}
	return u.seen.Write(p)
}

// terminal returns the two ends of a pseudo-terminal.
func terminal(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals here: %v", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err == nil {
		t.Cleanup(func() { tty.Close() })
		_, err = term.MakeRaw(int(tty.Fd())) // keys can arrive before the prompt is ready
	}
	if err != nil {
		t.Fatal(err)
	}
	return keyboard, tty
}

// In a terminal, lines can be edited and repeated, pasted lines are one question, and Ctrl-C at the
// prompt only drops the line.
func TestAConversationInATerminal(t *testing.T) {
	keyboard, tty := terminal(t)
	u := &user{t: t, keyboard: keyboard, keys: []string{
		"onx\x7fe\r", "\x1b[A\r", "\x1b[200~a\nb\x1b[201~", "\r", "half\x03", "two\r", "\x04",
	}}
	l := cmdline{t: t, stdin: tty, screen: app.Screen{Terminal: true, Width: 80, Height: 24}}
	var err bytes.Buffer
	if code := app.Run(t.Context(), l.root(u, &err), []string{"chat", folder(t, "single")}, &err); code != 0 {
		t.Fatalf("exit code %d, %s", code, err.String())
	}
	var answers []string
	for line := range strings.Lines(u.seen.String()) {
		if _, answer, ok := strings.Cut(line, "model u:"); ok {
			answers = append(answers, strings.TrimSpace(answer))
		}
	}
	if got := strings.Join(answers, "|"); got != "one|one|a|two" ||
		!strings.Contains(u.seen.String(), "model u:a\nb") || !strings.Contains(u.seen.String(), "Press Ctrl-D to end") {
		t.Errorf("answers %q in %q", got, u.seen.String())
	}
	if text := strings.Join(strings.Fields(err.String()), " "); !strings.Contains(text,
		"Ctrl-D ends the conversation. The model was trained on single questions") {
		t.Errorf("the beginning is %q", text)
	}
}
