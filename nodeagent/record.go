package nodeagent

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/spool"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// phase is an attempt's progress. Each phase is on disk before the agent acts on it:
//
//	prepare -> launched -> exited -> uploaded -> (reported: the folder is deleted)
type phase string

const (
	phasePrepare  phase = "prepare"
	phaseLaunched phase = "launched"
	phaseExited   phase = "exited"
	phaseUploaded phase = "uploaded"
)

const recordVersion = 1

// record is what an agent stores to continue an attempt after a restart.
type record struct {
	Version    int                `json:"version"`
	Assignment api.Assignment     `json:"assignment"` // without URLs
	Phase      phase              `json:"phase"`
	Handle     *launcher.Handle   `json:"handle,omitempty"`
	LaunchedAt time.Time          `json:"launched_at,omitzero"`
	User       int                `json:"user,omitempty"` // the stage's own user id, if it has one
	Exit       *launcher.Exit     `json:"exit,omitempty"`
	Failure    *api.StageError    `json:"failure,omitempty"` // why it was never launched
	Reason     reason             `json:"reason,omitempty"`  // why the agent stopped it
	Report     *api.AttemptReport `json:"report,omitempty"`
}

// paths returns the files of one attempt.
type paths struct{ root string }

func (p paths) record() string  { return filepath.Join(p.root, "record.json") }
func (p paths) shipped() string { return filepath.Join(p.root, "shipped.json") }
func (p paths) sent() string    { return filepath.Join(p.root, "sent.json") }
func (p paths) launch() string  { return filepath.Join(p.root, "launch") }
func (p paths) events() string  { return filepath.Join(p.root, "events.log") }
func (p paths) input() string   { return filepath.Join(p.root, "input.json") }
func (p paths) results() string { return filepath.Join(p.root, "result") }
func (p paths) result() string  { return filepath.Join(p.results(), "result.json") }
func (p paths) in() string      { return filepath.Join(p.root, "in") }
func (p paths) out() string     { return filepath.Join(p.root, "out") }
func (p paths) scratch() string { return filepath.Join(p.root, "scratch") }

func (a *Agent) attemptPaths(fence uint64) paths {
	return paths{filepath.Join(a.cfg.Dir, "attempts", strconv.FormatUint(fence, 10))}
}

func (a *Agent) jobDir(job string) string { return filepath.Join(a.cfg.Dir, "jobs", job) }

func (a *Agent) checkpointDir(as api.Assignment) string {
	return filepath.Join(a.jobDir(as.JobID), "checkpoints", as.Stage.Name)
}

var safeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)

// checkAssignment refuses names that would lead out of the agent's folders.
func checkAssignment(as api.Assignment) error {
	if as.Fence == 0 || !safeName.MatchString(as.JobID) || !safeName.MatchString(as.Stage.Name) {
		return fmt.Errorf("nodeagent: invalid name in the assignment of job %q, stage %q, fence %d", as.JobID, as.Stage.Name, as.Fence)
	}
	for _, in := range as.Inputs {
		if !safeName.MatchString(in.Stage) || !localName(in.Name) {
			return fmt.Errorf("nodeagent: invalid input name %s/%s", in.Stage, in.Name)
		}
	}
	if c := as.Checkpoint; c != nil {
		if !localName(c.Name) {
			return fmt.Errorf("nodeagent: invalid checkpoint name %q", c.Name)
		}
		for _, f := range c.Files {
			if !localName(f.Name) {
				return fmt.Errorf("nodeagent: invalid checkpoint file name %s/%s", c.Name, f.Name)
			}
		}
	}
	return nil
}

func localName(name string) bool {
	return name != "." && filepath.IsLocal(filepath.FromSlash(name))
}

func (p paths) save(r record) error {
	data, err := json.MarshalIndent(r, "", " ")
	if err == nil {
		err = atomicfile.WriteFile(p.record(), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("nodeagent: record of attempt %d: %w", r.Assignment.Fence, err)
	}
	return nil
}

func (p paths) load() (record, error) {
	var r record
	data, err := stagefile.ReadFile(p.record())
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err == nil && r.Version != recordVersion {
		err = fmt.Errorf("version %d, want %d", r.Version, recordVersion)
	}
	if err != nil {
		return r, fmt.Errorf("nodeagent: record in %s: %w", p.root, err)
	}
	return r, nil
}

// withoutLinks removes the presigned URLs, which are secret and expire.
func withoutLinks(as api.Assignment) api.Assignment {
	as.Inputs = slices.Clone(as.Inputs)
	for i := range as.Inputs {
		as.Inputs[i].URL = ""
	}
	if as.Checkpoint != nil {
		c := *as.Checkpoint
		c.Files = slices.Clone(c.Files)
		for i := range c.Files {
			c.Files[i].URL = ""
		}
		as.Checkpoint = &c
	}
	return as
}

// shipped tracks how much of an attempt's events and checkpoints was sent. After a power cut
// the file may be out of date. That is harmless, because the server knows what it has.
type shipped struct {
	path string

	mu    sync.Mutex
	state shippedState
	saved time.Time
	wake  chan struct{} // buffered: signals a new checkpoint
}

type shippedState struct {
	Acked       spool.Position `json:"acked"`
	Base        spool.Position `json:"base,omitzero"`         // everything before was dropped
	Checkpoints []string       `json:"checkpoints,omitempty"` // announced, not yet uploaded
	Skipped     []string       `json:"skipped,omitempty"`     // announced, but not to be uploaded
	Needed      string         `json:"needed,omitempty"`      // an older checkpoint that the stage needs
}

// saveEvery is the minimum time between two writes of a position. Lines that are sent again
// because of it are recognized by the server.
const saveEvery = 100 * time.Millisecond

// keptCheckpoints limits the queue. If a stage writes checkpoints faster than they are
// uploaded, the oldest are skipped.
const keptCheckpoints = 8

// maxSkipped limits how many skipped checkpoints are remembered for deletion. Others stay until the
// stage has succeeded.
const maxSkipped = 1000

// loadShipped never fails, because a stage that has tampered with the file must not keep the agent
// from starting.
func loadShipped(path string) *shipped {
	s := &shipped{path: path, wake: make(chan struct{}, 1)}
	if data, err := stagefile.ReadFile(path); err != nil || json.Unmarshal(data, &s.state) != nil {
		s.state = shippedState{} // send everything again: the server drops duplicates
	}
	return s
}

func (s *shipped) position() spool.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Acked
}

// flush saves the current state.
func (s *shipped) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.saveLocked()
}

func (s *shipped) base() spool.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Base
}

// dropped records that everything before a position is about to be dropped.
func (s *shipped) dropped(base spool.Position) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Base = base
	return s.saveLocked()
}

func (s *shipped) acked(at spool.Position) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Acked = at
	if time.Since(s.saved) < saveEvery {
		return nil
	}
	return s.saveLocked()
}

// announce queues a checkpoint. The queue is saved before the checkpoint's event is
// acknowledged. needed is an older checkpoint that the stage still needs, or empty.
func (s *shipped) announce(name, needed string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Needed = needed
	s.state.Checkpoints = append(slices.DeleteFunc(s.state.Checkpoints, func(n string) bool { return n == name }), name)
	if over := len(s.state.Checkpoints) - keptCheckpoints; over > 0 {
		s.state.Skipped = append(s.state.Skipped, s.state.Checkpoints[:over]...)
		s.state.Skipped = s.state.Skipped[max(0, len(s.state.Skipped)-maxSkipped):]
		s.state.Checkpoints = s.state.Checkpoints[over:]
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// unneeded returns the checkpoints that were skipped since the last call, and the older checkpoint
// that the stage still needs.
func (s *shipped) unneeded() (skipped []string, needed string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	skipped, s.state.Skipped = s.state.Skipped, nil
	return skipped, s.state.Needed
}

func (s *shipped) next() (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.state.Checkpoints) == 0 {
		return "", false
	}
	return s.state.Checkpoints[0], true
}

// dequeue removes a checkpoint from the queue.
func (s *shipped) dequeue(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.state.Checkpoints, name); i >= 0 {
		s.state.Checkpoints = slices.Delete(s.state.Checkpoints, i, i+1)
	}
	return s.saveLocked()
}

func (s *shipped) saveLocked() error {
	s.saved = time.Now()
	data, err := json.Marshal(s.state)
	if err == nil {
		err = atomicfile.WriteFile(s.path, data, 0o640)
	}
	if err != nil {
		return fmt.Errorf("nodeagent: %w", err)
	}
	return nil
}
