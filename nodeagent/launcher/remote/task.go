package remote

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// Files in Spec.Dir; see the package comment.
const (
	taskFile      = "task.json"
	submittedFile = "submitted.json"
	workerFile    = "worker.json"
	runningFile   = "running.json"
	stopFile      = "stop.json"
	exitFile      = "exit.json"
	incoming      = "incoming" // folder with files that have not arrived completely
)

// description is the content of task.json.
type description struct {
	Name string        `json:"name"`
	Key  string        `json:"key"`
	Spec launcher.Spec `json:"spec"`
}

// claimed is the content of worker.json.
type claimed struct {
	Claim
	At time.Time `json:"at"`
	// Tombstone means that no worker may run the task any more.
	Tombstone bool `json:"tombstone,omitempty"`
}

type stopOrder struct {
	At    time.Time     `json:"at"`
	Grace time.Duration `json:"grace"`
}

// task is one start of a command. Its state is on disk; mu guards the rest and the output file.
type task struct {
	description

	mu      sync.Mutex
	changed chan struct{}     // closed and replaced when a file of the task changes
	heard   time.Time         // last sign of life of the worker
	doing   string            // what the worker does before the command runs
	queued  string            // why the cluster does not run the worker
	arrived map[string]string // hashes of files that the worker has sent, by path

	files sync.Mutex // held while a file is appended to
}

func openTask(dir string) (*task, error) {
	t := &task{changed: make(chan struct{}), heard: time.Now(), arrived: map[string]string{}}
	ok, err := readFile(dir, taskFile, &t.description)
	if err == nil && !ok {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, fmt.Errorf("remote: task in %s: %w", dir, err)
	}
	return t, nil
}

func (t *task) dir() string { return t.Spec.Dir }

// notify wakes everybody who waits for a change.
func (t *task) notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.changed)
	t.changed = make(chan struct{})
}

func (t *task) change() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

func (t *task) hear(doing string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heard, t.doing = time.Now(), doing
}

func (t *task) silence() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.heard)
}

// claim records the one worker that runs the task, or a tombstone. It returns who has it.
func (t *task) claim(c claimed) (claimed, error) {
	var owner claimed
	if ok, err := readFile(t.dir(), workerFile, &owner); ok || err != nil {
		return owner, err
	}
	err := atomicfile.CreateRecord(filepath.Join(t.dir(), workerFile), c)
	if errors.Is(err, fs.ErrExist) {
		_, err = readFile(t.dir(), workerFile, &owner)
		return owner, err
	}
	if err != nil {
		return owner, fmt.Errorf("remote: claim: %w", err)
	}
	t.notify()
	return c, nil
}

// end records how the command ended, unless that is recorded already.
func (t *task) end(e launcher.Exit) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var have launcher.Exit
	if ok, err := readFile(t.dir(), exitFile, &have); ok || err != nil {
		return err
	}
	defer func() { close(t.changed); t.changed = make(chan struct{}) }()
	return writeFile(t.dir(), exitFile, e)
}

func (t *task) exit() (launcher.Exit, bool, error) {
	var e launcher.Exit
	ok, err := readFile(t.dir(), exitFile, &e)
	return e, ok, err
}

func (t *task) isRunning() bool {
	_, err := os.Stat(filepath.Join(t.dir(), runningFile))
	return err == nil
}

// readFile reads a JSON file. It returns false if there is none.
func readFile(dir, name string, into any) (bool, error) {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return false, fmt.Errorf("remote: %s in %s: %w", name, dir, err)
	}
	return true, nil
}

func writeFile(dir, name string, v any) error {
	if err := atomicfile.WriteRecord(filepath.Join(dir, name), v); err != nil {
		return fmt.Errorf("remote: %w", err)
	}
	return nil
}
