package reader

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
)

// maxThreads limits the cores of a reader. Each thread needs memory for its rows.
const maxThreads = 8

// environment returns all variables of a reader. The server's own contain keys.
func environment(dir string) []string {
	env := []string{
		"TMPDIR=" + dir, "TMP=" + dir,
		"GOMAXPROCS=" + strconv.Itoa(min(runtime.GOMAXPROCS(0), maxThreads)),
		"MALLOC_ARENA_MAX=1", // otherwise glibc takes 64 MiB of the address space for each thread
	}
	if path, ok := os.LookupEnv("LD_LIBRARY_PATH"); ok { // the program may need it to start
		env = append(env, "LD_LIBRARY_PATH="+path)
	}
	return env
}

// runChild carries out a request in a new process.
func (c Config) runChild(asked context.Context, files string, r request) (result, error) {
	ctx, kill := context.WithTimeout(asked, r.Limits.Wall)
	defer kill()
	cmd := exec.CommandContext(ctx, c.Command[0], c.Command[1:]...)
	stdout, stderr := &head{most: maxResult, full: kill}, &head{most: 4 << 10, full: func() {}}
	cmd.Env, cmd.Stdout, cmd.Stderr = environment(r.Dir), stdout, stderr
	stdin, err := cmd.StdinPipe() // stays open until the reader has ended; see Main
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return result{}, fmt.Errorf("start a reader: %w", err)
	}
	_ = json.NewEncoder(stdin).Encode(r) // it fails only if the reader has ended, and Wait tells why
	err = cmd.Wait()

	state, limit := cmd.ProcessState, Crash
	switch {
	case asked.Err() != nil:
		return result{}, asked.Err()
	case stdout.cut:
		limit = Output
	case err == nil:
		var out result
		if err := json.Unmarshal(stdout.data, &out); err != nil {
			return result{}, fmt.Errorf("the result of a reader: %w", err)
		}
		if out.Err != nil {
			return result{}, out.Err
		}
		return out, nil
	case ctx.Err() != nil:
		limit = Wall
	case state == nil, state.ExitCode() == exitSetup:
		return result{}, fmt.Errorf("a reader cannot work: %w: %s", err, stderr.data)
	case state.ExitCode() == exitDisk:
		limit = Disk
	case state.ExitCode() == exitMemory, outOfMemory.Match(stderr.data):
		limit = Memory
	case state.ExitCode() == exitCPU, state.UserTime()+state.SystemTime() >= r.Limits.CPU:
		limit = CPU
	}
	c.Log.Warn("a reader was stopped", "files", files, "limit", limit, "status", state, "stderr", string(stderr.data))
	return result{}, &LimitError{Files: files, Limit: limit, Limits: r.Limits}
}

// outOfMemory matches the last words of Go's runtime, the C library and the race detector.
var outOfMemory = regexp.MustCompile(`(?i)out of memory|(cannot|failed to) allocate|address space|stack overflow|pthread_create failed`)

// head keeps the first bytes that are written to it, and calls full if there are more.
type head struct {
	data []byte
	most int
	cut  bool
	full func()
}

func (h *head) Write(p []byte) (int, error) {
	n := min(len(p), h.most-len(h.data))
	h.data = append(h.data, p[:n]...)
	if n < len(p) {
		h.cut = true
		h.full()
	}
	return len(p), nil
}
