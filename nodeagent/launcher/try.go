//go:build linux || darwin

package launcher

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

const (
	tryFlag   = "--try"   // run the Spec on standard input and wait for it
	probeFlag = "--probe" // within limits: check what is within reach
)

// Try checks limits on this machine before a command relies on them. It starts a process with them
// and returns an error unless the process can write to the folder own and cannot read the file
// secret.
func (l *Local) Try(ctx context.Context, limits sandbox.Limits, own, secret string) error {
	spec := Spec{Argv: []string{l.executable, "shim", probeFlag, own, secret},
		WorkDir: own, Stdin: os.DevNull, Output: os.DevNull, Limits: &limits}
	data, err := json.Marshal(spec)
	if err != nil {
		return fmt.Errorf("launcher: try limits: %w", err)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, l.executable, "shim", tryFlag)
	cmd.Env = []string{} // none of the agent's secrets
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(data), &out, &out
	if err := cmd.Run(); err != nil {
		if text := strings.TrimSpace(out.String()); text != "" {
			err = errors.New(lastBytes([]byte(text), 500))
		}
		return fmt.Errorf("launcher: try limits: %w", err)
	}
	return nil
}

// Exit codes of the probe.
const (
	probeCannotWrite = 11
	probeCanRead     = 12
)

func tryMain(in io.Reader) error {
	var spec Spec
	if err := json.NewDecoder(in).Decode(&spec); err != nil {
		return err
	}
	cmd, err := startCommand(spec)
	if err != nil {
		return err
	}
	err = cmd.Wait()
	switch cmd.ProcessState.ExitCode() {
	case probeCannotWrite:
		return errors.New("a process with these limits cannot write to its own folder")
	case probeCanRead:
		return errors.New("a process with these limits can read the agent's files")
	}
	return err
}

// probeMain runs within the limits that are tried.
func probeMain(own, secret string) int {
	if os.WriteFile(filepath.Join(own, "probe"), nil, 0o600) != nil {
		return probeCannotWrite
	}
	if _, err := os.ReadFile(secret); err == nil {
		return probeCanRead
	}
	return 0
}
