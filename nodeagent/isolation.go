package nodeagent

import (
	"context"
	"os"
	"path/filepath"
	"runtime"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/sandbox"
)

// isolation is how this machine keeps stages away from everything but their own files.
type isolation struct {
	users    bool // each stage has a user id of its own
	landlock bool
	limits   bool // stages at least gain no new privileges
	report   api.Isolation
}

// limiter is a launcher that can limit commands.
type limiter interface {
	// Try returns an error unless a process with these limits can write to the folder own and
	// cannot read the file secret.
	Try(ctx context.Context, limits sandbox.Limits, own, secret string) error
}

// isolated is a launcher that knows what keeps stages away from the machines that run them.
type isolated interface{ Isolation() api.Isolation }

// findIsolation tries what the machine offers, the best first. A trial is more certain than a look
// at versions and capabilities: containers, user namespaces and closed parent folders all matter.
func findIsolation(ctx context.Context, c Config, l launcher.Launcher) isolation {
	if cluster, ok := l.(isolated); ok {
		return isolation{report: cluster.Isolation()}
	}
	const open = "a stage can read all files that the agent can read, also keys and tokens"
	if c.ShareAll {
		return isolation{report: api.Isolation{Level: api.IsolationOff, Detail: "turned off on this node: " + open}}
	}
	none := func(why string) isolation {
		return isolation{report: api.Isolation{Level: api.IsolationNone, Detail: open + ": " + why}}
	}
	tester, ok := l.(limiter)
	if !ok || runtime.GOOS != "linux" {
		return none("only Linux can prevent it")
	}
	version := sandbox.LandlockVersion()
	noUser := ""
	if sandbox.MayChangeUser() {
		err := closedTo(c.Dir)
		if err == nil {
			err = try(ctx, c, tester, sandbox.Limits{User: sandbox.FirstUser, Landlock: version > 0})
		}
		if err == nil {
			detail := "each stage runs as its own user and can open only its own files"
			if version == 0 {
				detail += " and those that every user can read (this kernel has no Landlock)"
			}
			return isolation{users: true, landlock: version > 0, limits: true, report: api.Isolation{Level: api.IsolationFull, Detail: detail}}
		}
		noUser = err.Error()
		c.Logger.Info("stages do not run as their own users", "error", err)
	}
	why := "this kernel has no Landlock, and the agent does not run as root"
	if noUser != "" {
		why = "this kernel has no Landlock, and " + noUser
	}
	if version > 0 {
		err := try(ctx, c, tester, sandbox.Limits{Landlock: true})
		if err == nil {
			found := isolation{landlock: true, limits: true,
				report: api.Isolation{Level: api.IsolationFull, Detail: "each stage can open only its own files and signal only its own processes"}}
			if version < sandbox.SignalVersion {
				found.report = api.Isolation{Level: api.IsolationPartial, Detail: "each stage can open only its own files, but can stop other processes of the agent's user; Linux 6.12 prevents that, or an agent that runs as root"}
			}
			if noUser != "" {
				found.report = api.Isolation{Level: api.IsolationPartial,
					Detail: "each stage can open only its own files, but has the agent's user id: " + noUser}
			}
			return found
		}
		why = err.Error()
	}
	found := none(why)
	found.limits = try(ctx, c, tester, sandbox.Limits{}) == nil
	return found
}

// Isolation reports how well stages would be isolated from the files in a folder. It is what an
// agent of this user with its data in that folder reports.
func Isolation(ctx context.Context, dir string) api.Isolation {
	c, err := Config{Dir: dir}.withDefaults()
	if err != nil {
		return api.Isolation{Level: api.IsolationNone, Detail: err.Error()}
	}
	return findIsolation(ctx, c, launcher.NewLocal(c.Executable)).report
}

// tryPattern matches the folders in which an agent tries limits.
const tryPattern = ".try-*"

// try tests limits with folders like those of an attempt.
func try(ctx context.Context, c Config, l limiter, limits sandbox.Limits) error {
	attempts := filepath.Join(c.Dir, "attempts")
	if err := os.MkdirAll(attempts, 0o750); err != nil {
		return err
	}
	root, err := os.MkdirTemp(attempts, tryPattern)
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	p := paths{root}
	if err := os.Mkdir(p.scratch(), 0o750); err != nil {
		return err
	}
	secret := ""
	if limits.User != 0 || limits.Landlock {
		secret = p.record()
		if err := os.WriteFile(secret, nil, 0o600); err != nil {
			return err
		}
	}
	if limits.User != 0 {
		if err := c.handOver(p, limits.User); err != nil {
			return err
		}
	}
	if limits.Landlock {
		limits.Read, limits.Write, limits.Open = c.readable(limits.User), []string{p.scratch()}, deviceFiles()
	}
	return l.Try(ctx, limits, p.scratch(), secret)
}

// limits returns what the attempt's process may touch, or nil if nothing can limit it.
func (r *runner) limits(checkpoints string) *sandbox.Limits {
	with := r.a.isolation
	if !with.limits {
		return nil
	}
	l := &sandbox.Limits{User: r.user, Landlock: with.landlock}
	if l.User != 0 {
		l.Groups = deviceGroups()
	}
	if l.Landlock {
		l.Read = append(r.a.cfg.readable(l.User), r.p.in(), r.p.input())
		l.Write = append([]string{r.p.out(), r.p.results(), r.p.scratch(), checkpoints}, r.a.cfg.StageWrite...)
		l.Open = append(deviceFiles(), r.p.events()) // a shell opens it for "> /dev/stderr"
	}
	return l
}

// freeUser returns a user id for an attempt that no other attempt and no process has, or 0 if it
// runs as the agent's user.
func (a *Agent) freeUser(as api.Assignment) int {
	if !a.isolation.users {
		return 0
	}
	if why := engineClosed(a.cfg.Dir, as.Devices.Engine); why != nil && a.isolation.landlock {
		a.cfg.Logger.Warn("a stage runs as the agent's user, because others cannot reach its engine: install it with tunemesh engine install --data-dir",
			"job", as.JobID, "stage", as.Stage.Name, "reason", why, "dir", a.cfg.Dir)
		return 0
	}
	busy := sandbox.BusyUsers()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.runners {
		busy[r.user] = true
	}
	first := int(as.Fence % sandbox.UserCount)
	for i := range sandbox.UserCount {
		if id := sandbox.FirstUser + (first+i)%sandbox.UserCount; !busy[id] {
			return id
		}
	}
	return sandbox.FirstUser + first // hundreds of stages run here
}
