package peft

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
)

const (
	// startTimeout is generous: importing torch from a cold disk takes tens of seconds, and
	// longer with several workers.
	startTimeout = 5 * time.Minute
	// closeGrace is how long the engine may take to exit.
	closeGrace = 5 * time.Second
	// failGrace is how long the other workers may go on after one has exited. They may be finishing
	// a checkpoint, or waiting for that worker forever.
	failGrace = 30 * time.Second
	// readyLine comes before the first response, as READY in protocol.py.
	readyLine = "tunemesh_peft is ready"
)

// process is the engine's worker processes. Each gets every request on its standard input, and the
// first one responds on its standard output. Unlike a port, no other process can connect to these.
type process struct {
	workers   []*exec.Cmd
	requests  []io.Writer // one for each worker
	output    *os.File
	responses chan reply // to requests
	saves     chan reply // the ends of saves, one at a time
	lost      error      // why no more replies come; valid once both channels are closed
	failure   string     // the file in which a worker says why it failed
	log       *logLines
	done      chan struct{} // closed when a worker has exited
	err       error         // of that exit; valid after done
	gone      chan struct{} // closed when all workers have exited
}

// start runs the Python package in dir, once for each worker, and waits until it is ready.
func start(ctx context.Context, python, dir string, workers, threads int, emit *contract.Emitter) (*process, error) {
	envs, err := workerEnvs(dir, workers, threads)
	if err != nil {
		return nil, fmt.Errorf("engine peft: %w", err)
	}
	output, responses, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("engine peft: %w", err)
	}
	p := &process{
		output: output, log: &logLines{emit: emit}, done: make(chan struct{}), gone: make(chan struct{}),
		responses: make(chan reply, 1), saves: make(chan reply, 1), failure: filepath.Join(dir, "failure.json"),
	}
	for _, env := range envs {
		if err = p.add(python, env, responses); err != nil {
			break
		}
	}
	_ = responses.Close() // the first worker has its own copy
	ready := make(chan struct{})
	go p.watch()
	go p.read(ready)
	if err == nil {
		err = p.await(ctx, ready)
	}
	if err != nil {
		p.kill()
		return nil, err
	}
	return p, nil
}

// add starts the next worker.
func (p *process) add(python string, env []string, responses *os.File) error {
	cmd := exec.Command(python, "-m", "tunemesh_peft")
	cmd.Env = append(env, "TUNEMESH_PEFT_FAILURE="+p.failure)
	cmd.Stdout, cmd.Stderr = p.log, p.log
	if len(p.workers) == 0 {
		cmd.Stdout = responses
	}
	cmd.SysProcAttr = ownGroup()
	cmd.WaitDelay = time.Second
	requests, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("engine peft: start %s: %w", python, err)
	}
	p.workers, p.requests = append(p.workers, cmd), append(p.requests, requests)
	return nil
}

// watch waits for the workers to exit. None can work without the others.
func (p *process) watch() {
	defer close(p.gone)
	exits := make(chan error)
	for _, w := range p.workers {
		go func() { exits <- w.Wait() }()
	}
	for i := range p.workers {
		err := <-exits
		p.log.flush()
		if i == 0 {
			p.err = err
			close(p.done)
			defer time.AfterFunc(failGrace, p.killWorkers).Stop()
		}
	}
}

// await waits until the workers have started and found each other.
func (p *process) await(ctx context.Context, ready <-chan struct{}) error {
	select {
	case <-ready:
		return nil
	case <-p.done:
		return p.exited()
	case <-time.After(startTimeout):
		message := fmt.Sprintf("the engine peft did not start within %v%s", startTimeout, p.log.tail())
		return &contract.Error{Class: contract.ClassTransient, Code: "ENGINE_START", Message: message}
	case <-ctx.Done():
		return ctx.Err()
	}
}

// read hands the replies to those who wait for them, until the output is closed.
func (p *process) read(ready chan<- struct{}) {
	defer close(p.responses)
	defer close(p.saves)
	r := bufio.NewReader(p.output)
	for { // Python's environment may print something before our package runs
		line, err := r.ReadString('\n')
		if strings.TrimSpace(line) == readyLine {
			break
		}
		_, _ = io.WriteString(p.log, line)
		if err != nil {
			p.lost = err
			return
		}
	}
	close(ready)
	for {
		line, err := r.ReadBytes('\n')
		var got reply
		if err == nil {
			err = json.Unmarshal(line, &got)
		}
		if err != nil {
			p.lost = err
			return
		}
		if got.Saved != nil {
			p.saves <- got
		} else {
			p.responses <- got
		}
	}
}

// saved waits until the files of the last save are complete.
func (p *process) saved() error {
	r, ok := <-p.saves
	if !ok {
		return p.disconnected(p.lost)
	}
	if r.Saved.Error != nil {
		return r.Saved.Error
	}
	return nil
}

// call sends a request and decodes the response into out, which may be nil.
func (p *process) call(request, out any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("engine peft: %w", err)
	}
	data = append(data, '\n')
	for _, w := range p.requests {
		if _, err := w.Write(data); err != nil {
			return p.disconnected(err)
		}
	}
	r, ok := <-p.responses
	if !ok {
		return p.disconnected(p.lost)
	}
	if r.Error != nil {
		return r.Error
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(r.OK, out); err != nil {
		return fmt.Errorf("engine peft: invalid response: %w", err)
	}
	return nil
}

// disconnected explains a broken pipe. Usually a worker has exited, which says more.
func (p *process) disconnected(cause error) error {
	select {
	case <-p.done:
		return p.exited()
	case <-time.After(closeGrace):
		return &contract.Error{Class: contract.ClassCrashed, Code: "ENGINE_LOST",
			Message: fmt.Sprintf("the engine peft does not respond: %v%s", cause, p.log.tail())}
	}
}

// exited returns the error for an engine that exited by itself. Of several workers, the first one that
// failed has left the reason.
func (p *process) exited() error {
	var reason contract.Error
	if data, err := os.ReadFile(p.failure); err == nil && json.Unmarshal(data, &reason) == nil {
		return &reason
	}
	e := &contract.Error{Class: contract.ClassCrashed, Code: "ENGINE_DIED",
		Message: fmt.Sprintf("the engine peft exited (%v)%s", p.err, p.log.tail())}
	if exit, ok := errors.AsType[*exec.ExitError](p.err); ok && exit.ExitCode() == -1 {
		e.Hint = "another process killed it; if the node ran out of memory, lower training.batch_size"
	}
	return e
}

// close asks the engine to exit and kills it if it does not.
func (p *process) close() error {
	defer p.kill()
	late := time.AfterFunc(closeGrace, p.killWorkers)
	err := p.call(dirRequest{Op: "close"}, nil)
	late.Stop()
	select {
	case <-p.gone:
	case <-time.After(closeGrace):
	}
	return err
}

// kill kills the workers and their children, and waits for them to exit.
func (p *process) kill() {
	p.killWorkers()
	<-p.gone
	_ = p.output.Close()
	for range p.responses { // until read has ended
	}
}

func (p *process) killWorkers() {
	for _, w := range p.workers {
		killGroup(w.Process)
	}
}
