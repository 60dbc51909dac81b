//go:build linux

package nodeagent_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

const (
	findCheckpoints = `C="$(sed -n 's/^ *"checkpoint_dir": *"\(.*\)",*$/\1/p' "$TUNEMESH_INPUT")"; `
	deliverAll      = `; printf '{"status":"success","artifacts":{"all":"."}}' > "$TUNEMESH_RESULT"`
	// makeHole writes a byte far behind the end of standard output.
	makeHole = `printf x | dd of=/dev/stdout bs=1 seek=900G conv=notrunc 2>/dev/null; `
)

// onBothGrounds runs a test with local processes and with workers.
func onBothGrounds(t *testing.T, test func(*testing.T, *site)) {
	for _, g := range grounds[:2] {
		t.Run(g.name, func(t *testing.T) { test(t, newSite(t, g)) })
	}
}

func TestASparseEventFileDelaysNothing(t *testing.T) {
	t.Run("cancel and restart", func(t *testing.T) {
		p, c := keeping(t)
		p.assign(shell(70, `echo other; `+succeed))
		end := run(t, p, c)
		p.ended(70)
		p.assign(shell(71, `echo before; `+makeHole+`echo x; echo after; sleep 60`))
		p.until("the line after the hole arrives", func() bool {
			return slices.ContainsFunc(p.events[71], func(e api.Event) bool { return e.Message == "after" && e.SourceSeq == 3 })
		})
		// The line with the hole is either cut or dropped.
		if got := p.messages(71)[1]; !strings.HasPrefix(got, "\x00") && !strings.Contains(got, "9663676") {
			t.Fatalf("the stage made no hole: %.100q", got)
		}
		end()
		run(t, p, c)
		p.cancel(71)
		if r := p.ended(71); r.State != api.AttemptCancelled || r.Lines != 3 {
			t.Errorf("report %+v %+v", r, r.Error)
		}
		cleared(t, c.Dir, 71)
		p.loses(70, 0)
		p.until("the other attempt's output is still kept", p.holds(70, 1))
	})
	t.Run("on a worker", func(t *testing.T) {
		s := newSite(t, grounds[1])
		s.p.assign(shell(72, makeHole+`echo x; sleep 60`))
		s.run()
		if r := s.p.ended(72); r.Error == nil || r.Error.Code != "FILES_REFUSED" {
			t.Errorf("report %+v %+v", r, r.Error)
		}
	})
}

func TestAFloodOfLinesDoesNotDelayACancel(t *testing.T) {
	p, c := newPlane(t), config(t.TempDir())
	c.StopGrace = 300 * time.Millisecond
	p.assign(shell(73, `trap '' TERM; yes '' | head -c 20000000; sleep 60`))
	run(t, p, c)
	p.until("lines arrive", func() bool { return len(p.events[73]) > 2000 })
	p.cancel(73)
	if r := p.ended(73); r.State != api.AttemptCancelled {
		t.Errorf("report %+v %+v", r, r.Error)
	}
}

func TestACancelEndsTheWorkOnArtifacts(t *testing.T) {
	p := newPlane(t)
	p.stalls = map[string]int{http.MethodPut: 1} // takes as long as reading huge files
	p.assign(shell(78, `echo a > ../out/a`+deliverAll))
	run(t, p, config(t.TempDir()))
	p.until("the upload has begun", func() bool { return p.stalls[http.MethodPut] == 0 })
	p.cancel(78)
	if r := p.ended(78); r.State != api.AttemptCancelled {
		t.Errorf("report %+v %+v", r, r.Error)
	}
}

func TestHostileFilesOfAStageAreRefusedAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: make suite NAME=full runs it")
	}
	const announce = `; echo '{"checkpoint":"c"}'; `
	for name, c := range map[string]struct{ script, code string }{
		"a sparse artifact":      {`truncate -s 900G ../out/a` + deliverAll, "FILES_REFUSED"},
		"many small sparse ones": {`cd ../out; truncate -s 900M $(seq 900)` + deliverAll, "FILES_REFUSED"},
		"many links to one file": {`cd ../out; yes | head -c 8M > a; seq 200 | xargs -n1 ln -s a` + deliverAll, "FILES_REFUSED"},
		"deep folders":           {`mkdir -p ../out/$(seq -s / 200)` + deliverAll, "FILES_REFUSED"},
		"a sparse result":        {`truncate -s 900G "$TUNEMESH_RESULT"`, "BAD_RESULT FILES_REFUSED"},
		"a FIFO as the result":   {`mkfifo "$TUNEMESH_RESULT"`, "BAD_RESULT CRASHED"},
		"a sparse checkpoint":    {`truncate -s 900G "$C/c"` + announce + succeed, ""},
		"a FIFO as a checkpoint": {`mkfifo "$C/c"` + announce + succeed, ""},
		"a link as a checkpoint": {`ln -s /dev/zero "$C/c"` + announce + succeed, ""},
		"a few holes are fine":   {`truncate -s 3M ../out/a; ln ../out/a ../out/b; mkfifo ../out/c` + deliverAll, ""},
	} {
		t.Run(name, func(t *testing.T) {
			onBothGrounds(t, func(t *testing.T, s *site) {
				s.p.assign(shell(74, findCheckpoints+c.script))
				s.run()
				r := s.p.ended(74)
				if c.code == "" && r.State != api.AttemptSucceeded ||
					c.code != "" && (r.Error == nil || !slices.Contains(strings.Fields(c.code), r.Error.Code)) {
					t.Errorf("report %+v %+v, want %q", r, r.Error, c.code)
				}
				if got := s.p.checkpoints[74]; len(got) > 0 {
					t.Errorf("checkpoints %+v", got)
				}
			})
		})
	}
}

func TestAFIFOInThePlaceOfAFileBlocksNothing(t *testing.T) {
	t.Run("where a worker looks for a served model", func(t *testing.T) {
		s := newSite(t, grounds[1])
		s.p.assign(shell(75, `mkfifo serving.json; sleep 0.7; `+succeed))
		s.run()
		s.p.ended(75)
	})
	t.Run("the agent's own files, before it restarts", func(t *testing.T) {
		p, c := newPlane(t), config(t.TempDir())
		c.ShareAll = true
		p.assign(shell(79, `echo up; until [ -e go ]; do sleep 0.02; done; `+succeed))
		end := run(t, p, c)
		p.until("it runs", func() bool { return len(p.events[79]) > 0 })
		end()
		attack := exec.Command("sh", "-c", `rm -f shipped.json sent.json; mkfifo shipped.json sent.json; touch scratch/go`)
		attack.Dir = filepath.Join(c.Dir, "attempts", "79")
		if err := attack.Run(); err != nil {
			t.Fatal(err)
		}
		run(t, p, c)
		if r := p.ended(79); r.State != api.AttemptSucceeded {
			t.Errorf("report %+v %+v", r, r.Error)
		}
	})
	t.Run("a checkpoint that the agent has hashed already", func(t *testing.T) {
		p, c := newPlane(t), config(t.TempDir())
		p.putFailures = 1 << 30 // keeps the agent at the first files, while the last one is replaced
		p.assign(shell(76, findCheckpoints+`mkdir "$C/c"; cd "$C/c"; for f in 1 2 3 4 5 6 7 8 9; do echo $f > $f; done
echo '{"checkpoint":"c"}'; until [ -e ../go ]; do sleep 0.02; done; rm 9; mkfifo 9; echo replaced; `+succeed))
		run(t, p, c)
		p.until("the upload has begun", func() bool { return p.putFailures < 1<<30 })
		if err := os.WriteFile(filepath.Join(c.Dir, "jobs", "01JOB", "checkpoints", "own", "go"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		p.until("the file is replaced", func() bool {
			if len(p.events[76]) == 2 {
				p.putFailures = 0
			}
			return p.putFailures == 0
		})
		if r := p.ended(76); r.State != api.AttemptSucceeded {
			t.Errorf("report %+v %+v", r, r.Error)
		}
	})
}

func TestAStageThatReachesALimitIsToldWhich(t *testing.T) {
	for _, c := range []struct{ script, code, hint string }{
		{`for i in $(seq 60); do sleep 15 & done; wait`, "TOO_MANY_PROCESSES", "--stage-max-processes"},
		{`exec head -c 2M /dev/zero > big`, "FILE_TOO_LARGE", "1048576 bytes"},
		{`trap '' XFSZ; head -c 2M /dev/zero > big`, "FILE_TOO_LARGE", "--stage-max-file-bytes"},
	} {
		onBothGrounds(t, func(t *testing.T, s *site) {
			s.c.StageQuota = launcher.Quota{Processes: 40, FileBytes: 1 << 20}
			s.p.assign(shell(77, c.script))
			s.run()
			if e := s.p.ended(77).Error; e == nil || e.Code != c.code || !strings.Contains(e.Hint, c.hint) || e.Retryable {
				t.Errorf("%s: %+v", c.script, e)
			}
		})
	}
}

func TestDetachedProcessesEndWithTheirStage(t *testing.T) {
	users := []uint32{uint32(os.Getuid())}
	if users[0] == 0 {
		users = append(users, 4711)
	}
	for _, user := range users {
		t.Run(fmt.Sprint("an agent of user ", user), func(t *testing.T) {
			x, p := newHost(t, user), newPlane(t)
			plane := httptest.NewServer(p.handler())
			t.Cleanup(plane.Close)
			dir := x.path("agent")
			agent := x.start(x.program, "agent", dir, plane.URL)
			defer endStages(config(dir))
			detach := func(fence uint64, then string) int {
				p.assign(shell(fence, `(env -i setsid sh -c 'echo $$; touch ready; exec sleep 30' &)
until [ -e ready ]; do sleep 0.01; done; `+then))
				p.until("the process is detached", func() bool { return len(p.events[fence]) > 0 })
				pid, err := strconv.Atoi(p.messages(fence)[0])
				x.must(err)
				return pid
			}
			pid := detach(81, succeed)
			p.ended(81)
			gone(t, pid)

			pid = detach(82, `sleep 30`)
			p.cancel(82)
			p.ended(82)
			gone(t, pid)

			pid = detach(83, `sleep 30`)
			shim, _ := processes(t, dir, 83)
			x.must(agent.Process.Kill())
			_ = agent.Wait()
			x.must(syscall.Kill(shim, syscall.SIGKILL))
			x.start(x.program, "agent", dir, plane.URL)
			p.ended(83)
			gone(t, pid)
		})
	}
}

func TestFoldersThatResistDeletionAreDeleted(t *testing.T) {
	for name, script := range map[string]string{
		"closed and read-only": `mkdir -p a/b "$C/c"; touch a/b/f "$C/c/f"; chmod 555 a/b "$C/c"; chmod 0 a "$C" .; `,
		// The agent may open only 200 files, and os.RemoveAll keeps one open for each level.
		"nested deeply": `mkdir -p $(yes d | head -n 400 | tr '\n' /); `,
	} {
		t.Run(name, func(t *testing.T) {
			x, p := newHost(t, uint32(cmp.Or(os.Getuid(), 4711))), newPlane(t)
			plane := httptest.NewServer(p.handler())
			t.Cleanup(plane.Close)
			dir := x.path("agent")
			x.start("prlimit", "--nofile=200", x.program, "agent", dir, plane.URL)
			defer endStages(config(dir))
			p.assign(shell(84, findCheckpoints+`set -e; `+script+succeed))
			if r := p.ended(84); r.State != api.AttemptSucceeded {
				t.Fatalf("report %+v %+v", r, r.Error)
			}
			cleared(t, dir, 84)
			if left, _ := filepath.Glob(filepath.Join(dir, "jobs", "*", "checkpoints", "*")); len(left) > 0 {
				t.Errorf("not deleted: %v", left)
			}
		})
	}
}
