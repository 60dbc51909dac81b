package talk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/tunemesh/tunemesh/cli/app"
)

// input reads questions: lines from a terminal with editing and history, or plain lines.
type input struct {
	lines   *bufio.Reader
	tty     *os.File // nil if the input is not a terminal
	out     io.Writer
	scr     app.Screen
	editor  *term.Terminal
	keys    *keyboard
	history term.History
	warned  bool // the last key was Ctrl-C
}

func newInput(c *app.Call) *input {
	in := &input{out: c.Out, scr: c.Screen}
	if f, ok := c.Cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(f.Fd())) && c.Screen.Terminal {
		in.tty = f
		return in
	}
	in.lines = bufio.NewReader(c.Cmd.InOrStdin())
	return in
}

func (in *input) terminal() bool { return in.tty != nil }

// read returns the next question, or io.EOF at the end of the input.
func (in *input) read(ctx context.Context) (string, error) {
	if in.tty == nil {
		line, err := in.lines.ReadString('\n')
		if err == io.EOF && line != "" {
			err = nil
		}
		return strings.TrimRight(line, "\r\n"), err
	}
	type result struct {
		line string
		err  error
	}
	for {
		// The terminal is in raw mode only while a line is edited, so that Ctrl-C is a signal
		// during an answer.
		old, err := term.MakeRaw(int(in.tty.Fd()))
		if err != nil {
			return "", fmt.Errorf("read from the terminal: %w", err)
		}
		in.edit()
		got := make(chan result, 1)
		go func() {
			line, err := in.readLine()
			got <- result{line, err}
		}()
		var r result
		select {
		case r = <-got:
		case <-ctx.Done():
			r.err = ctx.Err()
		}
		if err := term.Restore(int(in.tty.Fd()), old); err != nil && r.err == nil {
			return "", fmt.Errorf("restore the terminal: %w", err)
		}
		if r.err != nil {
			fmt.Fprintln(in.out)
		}
		if !errors.Is(r.err, io.EOF) || !in.keys.interrupted {
			in.warned = false
			return r.line, r.err
		}
		if in.warned { // Ctrl-C twice
			return "", io.EOF
		}
		in.warned, in.editor = true, nil // the old editor would read the Ctrl-C again
		fmt.Fprintln(in.out, in.scr.Style.Faint("Press Ctrl-D to end the conversation."))
	}
}

// edit prepares the line editor.
func (in *input) edit() {
	if in.editor == nil {
		in.keys = &keyboard{in: in.tty, out: in.out}
		in.editor = term.NewTerminal(in.keys, "> ")
		if in.history != nil {
			in.editor.History = in.history
		}
		in.history = in.editor.History
	}
	if width, height, err := term.GetSize(int(in.tty.Fd())); err == nil && width > 0 {
		_ = in.editor.SetSize(width, height)
	}
}

// readLine returns a line. Several pasted lines are one question.
func (in *input) readLine() (string, error) {
	in.editor.SetBracketedPasteMode(true)
	defer in.editor.SetBracketedPasteMode(false)
	var lines []string
	for {
		line, err := in.editor.ReadLine()
		if err != nil && !errors.Is(err, term.ErrPasteIndicator) {
			return "", err
		}
		if lines = append(lines, line); err == nil {
			return strings.TrimRight(strings.Join(lines, "\n"), "\n"), nil
		}
	}
}

// keyboard is the terminal. It notes whether the last key was Ctrl-C, which the line editor reports
// like Ctrl-D.
type keyboard struct {
	in          io.Reader
	out         io.Writer
	interrupted bool
}

func (k *keyboard) Read(p []byte) (int, error) {
	n, err := k.in.Read(p)
	k.interrupted = n > 0 && p[n-1] == 3
	return n, err
}

func (k *keyboard) Write(p []byte) (int, error) { return k.out.Write(p) }
