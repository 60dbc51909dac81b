package release

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// Services are the servers and agents on this machine that start with the system.
type Services struct {
	Units   []string // of systemd
	Command string   // restarts them if something other than systemd runs them
}

// RunningUnits lists our systemd units that run. The server comes first, because the agent needs it.
func RunningUnits() (running []string) {
	for _, unit := range []string{"tunemesh-controlplane", "tunemesh-nodeagent"} {
		if active(unit) {
			running = append(running, unit)
		}
	}
	return running
}

// Any reports whether there is something to restart.
func (s Services) Any() bool { return s.Command != "" || len(s.Units) > 0 }

// String returns the command that restarts the services.
func (s Services) String() string {
	if s.Command != "" {
		return s.Command
	}
	return "systemctl restart " + strings.Join(s.Units, " ")
}

// steady is how long a unit must run until it counts as started. systemd starts one that ends again
// after a second.
const steady = 10 * time.Second

// restart restarts the services and checks that they keep running.
func (s Services) restart(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, "sh", "-c", s.String()).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", s, err, strings.TrimSpace(string(out)))
	}
	for end := time.Now().Add(steady); len(s.Units) > 0 && time.Now().Before(end); time.Sleep(steady / 20) {
		for _, unit := range s.Units {
			if !active(unit) {
				return fmt.Errorf("%s ended: see journalctl -u %s", unit, unit)
			}
		}
	}
	return nil
}

func active(unit string) bool {
	return exec.Command("systemctl", "is-active", "--quiet", unit).Run() == nil
}
