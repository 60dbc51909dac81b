package nodeagent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/nodeagent/spool"
)

func keeping(t *testing.T) (*plane, nodeagent.Config) {
	p, c := newPlane(t), config(t.TempDir())
	p.keeps, p.archived = true, map[uint64]bool{}
	c.ProbeInterval = 20 * time.Millisecond
	return p, c
}

// loses makes the control plane forget an attempt's lines after the first n.
func (p *plane) loses(fence uint64, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events[fence] = p.events[fence][:n]
}

func (p *plane) holds(fence uint64, n int) func() bool {
	return func() bool { return len(p.events[fence]) == n }
}

func kept(c nodeagent.Config) []string {
	names, _ := filepath.Glob(filepath.Join(c.Dir, "spools", "*"))
	for i := range names {
		names[i] = filepath.Base(names[i])
	}
	return names
}

func TestLinesAreKeptUntilTheyAreArchived(t *testing.T) {
	p, c := keeping(t)
	c.ProbeInterval = time.Millisecond // sends kept lines at once
	p.assign(builtin(41, `{"lines":30}`))
	end := run(t, p, c)
	if r := p.ended(41); r.Lines != 30 {
		t.Errorf("the report says %d lines, want 30", r.Lines)
	}
	cleared(t, c.Dir, 41)
	// The control plane loses some of the lines, and then all.
	for _, n := range []int{12, 0} {
		p.loses(41, n)
		p.until("the lines are there again", p.holds(41, 30))
	}
	// A restarted agent sends them again too.
	end()
	p.loses(41, 0)
	run(t, p, c)
	p.until("the lines are there again", p.holds(41, 30))
	if got := p.messages(41); !slices.Equal(got, counted(1, 30)) {
		t.Errorf("events %q", got)
	}
	if got := kept(c); !slices.Equal(got, []string{"41"}) {
		t.Errorf("the kept spools are %v", got)
	}
	p.mu.Lock()
	p.archived[41] = true
	p.mu.Unlock()
	p.until("the archived lines are removed", func() bool { return len(kept(c)) == 0 })
}

func TestASilentAttemptResendsLinesThatTheServerLost(t *testing.T) {
	p, c := keeping(t)
	flag := filepath.Join(t.TempDir(), "go")
	p.assign(shell(42, `for i in 1 2 3 4 5; do echo "line $i"; done; while [ ! -e `+flag+` ]; do sleep 0.05; done; echo "line 6"; `+succeed))
	run(t, p, c)
	p.until("five lines are there", p.holds(42, 5))
	p.loses(42, 2)
	p.until("the lines are there again", p.holds(42, 5))
	if err := os.WriteFile(flag, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.ended(42)
	if got := p.messages(42); !slices.Equal(got, counted(1, 6)) {
		t.Errorf("events %q", got)
	}
}

// If the control plane is down for longer than the spool has space, the oldest lines are lost.
// A gap says which. The other lines keep their numbers.
func TestLinesDroppedFromAFullSpoolAreReportedAsOneGap(t *testing.T) {
	p, c := keeping(t)
	c.SpoolBytes = 100_000
	flag := filepath.Join(t.TempDir(), "go")
	c.StageWrite = []string{filepath.Dir(flag)}
	p.assign(shell(43,
		`echo "line 1"; while [ ! -e `+flag+` ]; do sleep 0.05; done; i=2; while [ $i -le 5000 ]; do echo "line $i .................................................."; i=$((i+1)); done; touch `+flag+`.done; `+succeed))
	run(t, p, c)
	p.until("the first line is there", p.holds(43, 1))
	p.setDown(true)
	if err := os.WriteFile(flag, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.until("the stage has printed all lines", func() bool {
		p.refused = 0
		_, err := os.Stat(flag + ".done")
		return err == nil
	})
	p.until("a failed retry shortens the spool", func() bool { return p.refused > 0 })
	p.setDown(false)
	if r := p.ended(43); r.Lines != 5000 {
		t.Errorf("the report says %d lines", r.Lines)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next, gaps := uint64(1), 0
	for _, e := range p.events[43] {
		if g := e.Gap; g != nil {
			gaps++
			if g.From != next || e.ErrorCode != spool.CodeLinesDropped ||
				!strings.Contains(e.Message, fmt.Sprintf("lines %d to %d", g.From, g.To)) || g.Bytes < int64(g.Count())*50 {
				t.Errorf("after line %d comes the gap %+v: %s", next-1, g, e.Message)
			}
			next = g.To + 1
			continue
		}
		if word, _, _ := strings.Cut(e.Message+" .", " ."); e.SourceSeq != next || word != fmt.Sprintf("line %d", next) {
			t.Fatalf("line %d has the number %d and says %q", next, e.SourceSeq, e.Message)
		}
		next++
	}
	if next != 5001 || gaps == 0 {
		t.Errorf("the stream ends before line %d with %d gaps", next, gaps)
	}
}

// An alert once compared the output of all attempts with the limit of one.
func TestTheLargestSpoolIsMeasuredByItself(t *testing.T) {
	p, c := keeping(t)
	flag := filepath.Join(t.TempDir(), "go")
	for fence := uint64(45); fence < 48; fence++ {
		as := shell(fence,
			`echo "line 1"; while [ ! -e `+flag+` ]; do sleep 0.05; done; printf '%0999d\n' 0; while [ -e `+flag+` ]; do sleep 0.05; done; `+succeed)
		as.Stage.Name = fmt.Sprint("s", fence)
		p.assign(as)
	}
	a, _ := start(t, p, c)
	for fence := uint64(45); fence < 48; fence++ {
		p.until("the first line is there", p.holds(fence, 1))
	}
	p.setDown(true)
	if err := os.WriteFile(flag, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.until("all lines are in the spools", func() bool { return a.Figures().SpoolPending == 3000 })
	if got := a.Figures().SpoolPendingMax; got != 1000 {
		t.Errorf("the largest has %d bytes, want 1000", got)
	}
	p.setDown(false)
	if err := os.Remove(flag); err != nil {
		t.Fatal(err)
	}
	for fence := uint64(45); fence < 48; fence++ {
		p.ended(fence)
	}
}

func TestKeptSpoolsShareOneLimit(t *testing.T) {
	p, c := keeping(t)
	c.SpoolBytes, c.ProbeInterval = 100_000, 200*time.Millisecond
	run(t, p, c)
	for fence := uint64(50); fence < 54; fence++ {
		as := shell(fence, `i=0; while [ $i -lt 500 ]; do echo "line $i ................................................................"; i=$((i+1)); done; `+succeed)
		as.Stage.Name = fmt.Sprint("s", fence)
		p.assign(as)
		p.ended(fence)
	}
	p.until("the oldest are removed", func() bool { return slices.Equal(kept(c), []string{"52", "53"}) })
}

func TestTheSpoolOfAnUnknownAttemptIsDeleted(t *testing.T) {
	p, c := keeping(t)
	p.keeps = false // the control plane does not know ended attempts
	p.assign(shell(60, `echo hello; `+succeed))
	run(t, p, c)
	if r := p.ended(60); r.State != api.AttemptSucceeded {
		t.Fatalf("report %+v", r)
	}
	cleared(t, c.Dir, 60)
	p.until("its spool is removed", func() bool { return len(kept(c)) == 0 })
}

// Found by the chaos tests: a disconnected attempt was marked as lost before all its lines were
// sent. Sending them later must not look like a loss, because then all readers would have to read
// the stream again.
func TestUnsentLinesAreNotReportedAsLost(t *testing.T) {
	p, c := keeping(t)
	p.assign(builtin(61, `{"lines":1000,"pause_ms":20}`))
	run(t, p, c)
	p.until("it prints", func() bool { return len(p.events[61]) >= 3 })
	p.setDown(true)
	time.Sleep(400 * time.Millisecond)
	p.makeStale(61)
	p.mu.Lock()
	before := len(p.events[61])
	p.mu.Unlock()
	p.setDown(false)
	cleared(t, c.Dir, 61)
	p.until("the rest of its lines arrives", func() bool { return len(p.events[61]) > before+5 })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holes > 0 {
		t.Errorf("%d batches left a gap", p.holes)
	}
}
