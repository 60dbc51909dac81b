package app

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/cli/view"
)

// Progress draws a progress bar on standard error if that is a terminal.
type Progress struct {
	mu    sync.Mutex
	Line  view.Transfer
	c     *Call
	scr   Screen
	start time.Time
	drawn time.Time
}

// Progress starts a progress bar. total is in bytes, or -1 if it is unknown.
func (c *Call) Progress(name string, total int64) *Progress {
	return &Progress{Line: view.Transfer{Name: name, Total: total}, c: c, scr: c.ScreenOf(c.Err), start: c.Now()}
}

// Add counts n bytes and redraws the bar at most ten times a second. It is safe for concurrent use.
func (p *Progress) Add(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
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

// Write counts bytes.
func (p *Progress) Write(b []byte) (int, error) {
	p.Add(int64(len(b)))
	return len(b), nil
}

// Reader counts the bytes read from r. It is an io.Seeker if r is one, so that a failed
// upload can be retried.
func (p *Progress) Reader(r io.Reader) io.Reader {
	if s, ok := r.(io.Seeker); ok {
		return seekCounter{io.TeeReader(r, p), s, p}
	}
	return io.TeeReader(r, p)
}

type seekCounter struct {
	io.Reader
	s io.Seeker
	p *Progress
}

func (c seekCounter) Seek(offset int64, whence int) (int64, error) {
	at, err := c.s.Seek(offset, whence)
	if err == nil {
		c.p.Line.Done = at
	}
	return at, err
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
		c.Remark("Waiting: ", text)
	}
	return end
}
