package app

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/view"
)

// Progress draws a progress bar on standard error if that is a terminal.
type Progress struct {
	mu    sync.Mutex // for moved
	Line  view.Transfer
	c     *Call
	scr   Screen
	start time.Time
	drawn time.Time
}

func (c *Call) Progress(name string, total int64) *Progress {
	return &Progress{Line: view.Transfer{Name: name, Total: total}, c: c, scr: c.ScreenOf(c.Err), start: c.Now()}
}

// Moved is like add and safe for concurrent use.
func (p *Progress) Moved(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Add(n)
}

// Add counts n bytes and redraws the bar at most ten times a second.
func (p *Progress) Add(n int64) {
	p.Line.Done += n
	if now := p.c.Now(); p.scr.Terminal && now.Sub(p.drawn) >= 100*time.Millisecond {
		p.draw(now)
	}
}

func (p *Progress) draw(now time.Time) {
	p.drawn = now
	p.Line.Elapsed = now.Sub(p.start)
	fmt.Fprint(p.c.Err, "\r"+p.Line.Line(p.scr.Width-1, p.scr.Style)+ClearRight)
}

// End draws the final state and ends the line.
func (p *Progress) End() {
	if p.scr.Terminal && !p.drawn.IsZero() {
		p.draw(p.c.Now())
		fmt.Fprintln(p.c.Err)
	}
}

// Reader counts the bytes read from r. It is an io.Seeker if r is one, so that a failed
// upload can be retried.
func (p *Progress) Reader(r io.Reader) io.Reader {
	if s, ok := r.(io.ReadSeeker); ok {
		return &seekCounter{counter{r: r, p: p}, s}
	}
	return &counter{r: r, p: p}
}

type counter struct {
	r io.Reader
	p *Progress
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.p.Add(int64(n))
	return n, err
}

type seekCounter struct {
	counter
	s io.Seeker
}

func (c *seekCounter) Seek(offset int64, whence int) (int64, error) {
	at, err := c.s.Seek(offset, whence)
	if err == nil {
		c.p.Line.Done = at
	}
	return at, err
}

// Writer counts the bytes written to w.
func (p *Progress) Writer(w io.Writer) io.Writer { return &countWriter{w, p} }

type countWriter struct {
	w io.Writer
	p *Progress
}

func (c *countWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.p.Add(int64(n))
	return n, err
}

// Follow shows the progress of a request until end is called.
func (c *Call) Follow(r *ImportRequest) (end func()) {
	var bar *Progress
	phase := ""
	end = func() {
		if bar != nil {
			bar.End()
		}
	}
	r.Progress = func(p string, done, total int64) {
		if p != phase {
			end()
			phase, bar = p, c.Progress(p, -1)
		}
		bar.Line.Total = total
		bar.Add(done - bar.Line.Done)
	}
	r.Notice = func(text string) {
		end()
		fmt.Fprintln(c.Err, format.Indent("Waiting: ", format.Clean(text), c.ScreenOf(c.Err).Width))
	}
	return end
}
