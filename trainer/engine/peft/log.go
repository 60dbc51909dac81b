package peft

import (
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api/contract"
)

// logLines logs the output of the Python process line by line and keeps the last lines.
type logLines struct {
	mu      sync.Mutex
	emit    *contract.Emitter
	partial []byte // a line without its end
	last    []string
	logged  int
}

const (
	tailLines   = 12  // in an error message
	maxLogLines = 500 // protects the job's log from a flood
)

// Write implements io.Writer.
func (l *logLines) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partial = append(l.partial, data...)
	for {
		line, rest, found := strings.Cut(string(l.partial), "\n")
		if !found {
			return len(data), nil
		}
		l.partial = []byte(rest)
		l.line(line)
	}
}

func (l *logLines) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.line(string(l.partial))
	l.partial = nil
}

func (l *logLines) line(text string) {
	if i := strings.LastIndexByte(strings.TrimRight(text, "\r"), '\r'); i >= 0 {
		text = text[i+1:] // the last state of a progress bar
	}
	text = strings.TrimSpace(text)
	if text == "" {
		return
	}
	text = text[:min(len(text), 2000)]
	l.last = append(l.last, text)
	l.last = l.last[max(0, len(l.last)-tailLines):]
	if l.logged++; l.logged <= maxLogLines && l.emit != nil {
		l.emit.Info(text, map[string]any{"engine": "peft"})
	}
}

// tail returns the last lines, to append to an error message.
func (l *logLines) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return contract.LastLines(strings.Join(l.last, "\n"))
}
