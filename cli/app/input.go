package app

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Terminal returns standard input, and whether a person types there.
func (c *Call) Terminal() (io.Reader, bool) {
	in := c.Cmd.InOrStdin()
	f, ok := in.(*os.File)
	return in, ok && term.IsTerminal(int(f.Fd()))
}

// AskSecret reads a password from a terminal without echo, or from a line of standard input.
func (c *Call) AskSecret(prompt string) (string, error) {
	in, terminal := c.Terminal()
	if !terminal {
		return ReadLine(in)
	}
	fmt.Fprint(c.Err, prompt)
	data, err := term.ReadPassword(int(in.(*os.File).Fd()))
	fmt.Fprintln(c.Err)
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	return string(data), nil
}

// ReadLine reads one line, and nothing after it: there may be a second one to read.
func ReadLine(in io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) < 64<<10; {
		n, err := in.Read(b)
		if n == 1 && b[0] == '\n' {
			break
		}
		line = append(line, b[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", fmt.Errorf("read from standard input: %w", err)
		}
	}
	return strings.TrimSpace(string(line)), nil
}

// Confirm asks a question on standard error, and reports whether the answer is yes.
func (c *Call) Confirm(question string) bool {
	fmt.Fprint(c.Err, question+" [y/N] ")
	answer, _ := ReadLine(c.Cmd.InOrStdin()) // no answer is a no
	return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")
}
