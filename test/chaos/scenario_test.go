//go:build linux

package chaos

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// The leader is killed again and again. Each time, the test measures how long it takes until any
// server acknowledges a write. TUNEMESH_CHAOS_KILLS is the number of kills.
func TestFailover(t *testing.T) {
	kills := envInt("TUNEMESH_CHAOS_KILLS", 5)
	m := start(t, shape{servers: 3})
	s := newStorm(newWorkload(m, 1))
	s.register(t)
	for i := range kills {
		leader := m.leader()
		if leader == nil {
			t.Fatalf("there is no leader before kill %d", i+1)
		}
		leader.kill(2500 * time.Millisecond)
		took, ok := s.untilWrite(30 * time.Second)
		if !ok {
			t.Fatalf("no write was acknowledged within 30 s of kill %d", i+1)
		}
		s.failovers = append(s.failovers, took)
		if err := m.awaitReady(60*time.Second, m.servers...); err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
	t.Logf("from killing the leader to the next acknowledged write: %s", percentiles(s.failovers))
	limit := 2 * time.Second
	if kills < 20 {
		limit = 5 * time.Second // on a busy machine the median of a few says little
	}
	if p50 := median(s.failovers); p50 > limit {
		t.Errorf("the median is %s, want at most %s", p50, limit)
	}
	for _, f := range s.equalStates() {
		t.Error(f)
	}
}

// longJob submits a job with one shell stage that prints the given number of lines, if wanted on
// the node with the label host=node.
func (w *workload) longJob(t *testing.T, id string, lines int, node string) *planned {
	t.Helper()
	p := &planned{id: id, lines: lines}
	stage := w.shellStage("long", lines, "0.1")
	stage.MaxDisconnect = "5m"
	if node != "" {
		stage.Requires.Labels = map[string]string{"host": node}
	}
	p.spec = api.JobSpec{ID: id, Name: "long", DatasetID: w.datasets[0], Pipeline: &api.Pipeline{Stages: []api.StageSpec{stage}}}
	w.jobs[id] = p
	w.order = append(w.order, id)
	if w.create(t.Context(), 0, p, w.mesh.servers[0].url); !p.acked {
		t.Fatal("the job was not accepted")
	}
	return p
}

func (w *workload) prepare(t *testing.T) {
	t.Helper()
	w.life, w.cancel = context.WithCancel(context.Background())
	d, err := w.mesh.patient().UploadDataset(t.Context(), "tiny.csv", bytes.NewReader(tinyRows()), int64(len(tinyRows())))
	if err != nil {
		t.Fatal(err)
	}
	w.published(0, 0, d.ID)
}

// runningPIDs waits until the expected number of shims and commands run on the agents' hosts, and
// returns them.
func (m *mesh) runningPIDs(t *testing.T, want int) map[int]string {
	t.Helper()
	var now map[int]string
	if err := m.eventually(30*time.Second, func() error {
		// Two equal looks are needed: a process that is being forked looks like its parent.
		before := now
		time.Sleep(200 * time.Millisecond)
		now = map[int]string{}
		for pid, text := range m.trainers() {
			if strings.Contains(text, " shim ") || strings.Contains(text, "sh -c") {
				now[pid] = text
			}
		}
		if len(now) != want || !maps.Equal(before, now) {
			return fmt.Errorf("%d processes are running, want %d: %v", len(now), want, now)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return now
}

// An agent is killed over and over while its stages run. The same processes must keep running,
// none may start twice, and no line may be lost.
func TestKilledAgentsFindTheirTrainersAgain(t *testing.T) {
	rounds := envInt("TUNEMESH_CHAOS_RESTARTS", 20)
	m := start(t, shape{servers: 1, agents: 1})
	w := newWorkload(m, 1)
	w.prepare(t)
	// The job must outlast all rounds.
	p := w.longJob(t, "job_01REATTACH0000000000000000", 10*(6+rounds*2), "")
	w.follow(w.life, p)
	before := m.runningPIDs(t, 2)
	for i := range rounds {
		m.agents[0].kill(time.Duration(i%5) * 100 * time.Millisecond)
		time.Sleep(time.Duration(300+100*(i%7)) * time.Millisecond)
		after := m.runningPIDs(t, 2)
		for pid := range before {
			if after[pid] == "" {
				t.Fatalf("round %d: pid %d was %q and is gone; there are %v", i+1, pid, before[pid], after)
			}
		}
	}
	// The agent must find its stage again: new lines arrive within seconds.
	m.agents[0].kill(50 * time.Millisecond)
	began := time.Now()
	r := w.readers[p.id+"/1"]
	have := len(r.Seen().Events)
	if err := m.eventually(10*time.Second, func() error {
		if now := len(r.Seen().Events); now < have+10 {
			return fmt.Errorf("%d events, had %d", now, have)
		}
		return nil
	}); err != nil {
		t.Errorf("no new lines after the agent's restart: %v", err)
	}
	t.Logf("%d restarts; ten more events %s after the last", rounds+1, time.Since(began).Round(time.Millisecond))
	rep := w.checked(t, "")
	if rep.succeeded != 1 || rep.attempts != 1 {
		t.Errorf("%s: want one job with one attempt", rep)
	}
}

// An agent is cut off for longer than its grace period, and its stage runs on another node.
// When the agent is back, it must stop its own attempt. Only the newest fence is accepted.
func TestAZombieAttemptIsFenced(t *testing.T) {
	needsMesh(t)
	t.Parallel() // mostly waits for a lease to expire
	m := start(t, shape{servers: 1, agents: 2})
	w := newWorkload(m, 1)
	w.prepare(t)
	p := &planned{id: "job_01Z0MB1E000000000000000000", lines: 450}
	stage := w.shellStage("long", p.lines, "0.1") // no grace period: MaxDisconnect is 0
	p.spec = api.JobSpec{ID: p.id, DatasetID: w.datasets[0], Pipeline: &api.Pipeline{Stages: []api.StageSpec{stage}}}
	w.jobs[p.id], w.order = p, append(w.order, p.id)
	if w.create(t.Context(), 0, p, m.servers[0].url); !p.acked {
		t.Fatal("the job was not accepted")
	}
	w.follow(w.life, p)
	var host string
	for _, text := range m.runningPIDs(t, 2) {
		host, _, _ = strings.Cut(text, ":")
	}
	m.fabric.between("cut", []string{host}, m.fabric.others(host), link{cut: true})
	// The lease takes 20 s. Then the stage is placed on the other node.
	if err := m.eventually(60*time.Second, func() error {
		list, err := m.patient().Attempts(t.Context(), p.id)
		if err == nil && len(list) < 2 {
			err = fmt.Errorf("%d attempts", len(list))
		}
		return err
	}); err != nil {
		t.Fatalf("the stage was not placed again: %v", err)
	}
	m.fabric.lift("cut")
	// The old attempt is stopped: one shim and one command are left.
	m.runningPIDs(t, 2)
	for _, text := range m.trainers() {
		if strings.HasPrefix(text, host+":") {
			t.Errorf("the old attempt's process is still running: %s", text)
		}
	}
	rep := w.checked(t, "")
	if rep.succeeded != 1 || rep.lost < 1 {
		t.Errorf("%s: want one success after one lost attempt", rep)
	}
}

// Redis is killed while stages print. Every reader must get every line once.
func TestLinesSurviveRedisFailures(t *testing.T) {
	m := start(t, shape{servers: 1, agents: 2})
	w := newWorkload(m, 1)
	w.prepare(t)
	for i := range 3 {
		p := w.longJob(t, fmt.Sprintf("job_01%024d", i), 80, "")
		w.follow(w.life, p)
	}
	for i := range 6 {
		time.Sleep(time.Duration(400+200*i) * time.Millisecond)
		m.redis.kill(time.Duration(100*i) * time.Millisecond)
	}
	if rep := w.checked(t, ""); rep.succeeded != 3 {
		t.Errorf("%s: want three successes", rep)
	}
}

// After a partition heals, every node is alive again within ten seconds and no attempt is
// lost.
func TestMembershipHeals(t *testing.T) {
	needsMesh(t)
	t.Parallel() // mostly waits
	m := start(t, shape{servers: 3, agents: 2})
	w := newWorkload(m, 1)
	w.prepare(t)
	hold := time.Duration(envInt("TUNEMESH_CHAOS_PARTITION_S", 30)) * time.Second
	w.longJob(t, "job_01HE1D10000000000000000000", int(hold/time.Second)*10+150, "")
	w.longJob(t, "job_01HE1D20000000000000000000", int(hold/time.Second)*10+150, "")
	m.runningPIDs(t, 4)
	m.fabric.between("cut", []string{"a1", "a2"}, m.fabric.others("a1", "a2"), link{cut: true})
	time.Sleep(hold)
	nodes, err := m.patient().Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		// A node is unseen if another server has become the leader.
		if n.Status != api.NodeDisconnected && n.Status != api.NodeUnseen && hold > 25*time.Second {
			t.Errorf("%s is %s after %s of silence", n.Name, n.Status, hold)
		}
	}
	m.fabric.lift("cut")
	healed := time.Now()
	if err := m.eventually(60*time.Second, func() error {
		nodes, err := m.patient().Nodes(t.Context())
		for _, n := range nodes {
			if n.Status != api.NodeAlive {
				return fmt.Errorf("%s is %s", n.Name, n.Status)
			}
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	took := time.Since(healed)
	t.Logf("partition of %s; all nodes alive %s after it healed", hold, took.Round(time.Millisecond))
	if took > 10*time.Second {
		t.Errorf("membership took %s to recover, want at most 10 s", took)
	}
	if rep := w.checked(t, ""); rep.succeeded != 2 || rep.attempts != 2 {
		t.Errorf("%s: want two jobs with one attempt each", rep)
	}
}

// cli runs a client command from the test's own host.
func (m *mesh) cli(args ...string) (string, error) {
	var out bytes.Buffer
	cmd := exec.Command(m.binary, args...)
	cmd.Env = append(os.Environ(), "TUNEMESH_SERVER="+strings.Join(m.urls(), ","),
		"TUNEMESH_TOKEN="+m.token("admin"), "XDG_CONFIG_HOME="+filepath.Join(m.dir, "config"))
	cmd.Stdout, cmd.Stderr = &out, &out
	err := m.hosts["client"].do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("tunemesh %s: %w: %s", strings.Join(args, " "), err, out.String())
	}
	return out.String(), err
}

// The whole cluster is destroyed, disks included, while a stage runs. A new cluster with the same
// secret gets the snapshot. It must have the old jobs, datasets and tokens; the agents must
// reconnect, and the stage must continue.
func TestACompleteLossIsRestoredFromASnapshot(t *testing.T) {
	m := start(t, shape{servers: 3, agents: 2})
	w := newWorkload(m, 1)
	w.prepare(t)
	first := w.longJob(t, "job_01BEF0RE000000000000000000", 5, "")
	if open := w.awaitJobs(30 * time.Second); len(open) > 0 {
		t.Fatal(open)
	}
	running := w.longJob(t, "job_01RVNN1NG00000000000000000", 450, "")
	before := m.runningPIDs(t, 2)
	file := filepath.Join(m.dir, "state.snapshot")
	if out, err := m.cli("snapshot", "save", file); err != nil {
		t.Fatal(err)
	} else {
		t.Log(out)
	}
	lost := w.longJob(t, "job_01AFTER0000000000000000000", 450, "") // submitted after the backup, so it is lost
	m.runningPIDs(t, 4)

	token := m.token("admin")
	for _, s := range m.servers {
		s.stop(0)
		if err := os.RemoveAll(s.dir); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(s.dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range m.servers {
		if err := s.start(); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.awaitReady(90*time.Second, m.servers...); err != nil {
		t.Fatal(err)
	}
	if got := m.token("admin"); got != token {
		t.Errorf("a cluster with the same secret has another admin token")
	}
	if _, err := m.cli("snapshot", "restore", "--yes", file); err != nil {
		t.Fatal(err)
	}
	restored := time.Now()
	if d, err := m.patient().Job(t.Context(), first.id); err != nil || d.State != api.JobSucceeded {
		t.Errorf("the job from before the backup: %s %v", d.State, err)
	}
	if _, err := m.patient().Dataset(t.Context(), w.datasets[0]); err != nil {
		t.Error(err)
	}
	if _, err := m.patient().Job(t.Context(), lost.id); err == nil {
		t.Error("a job exists that is not in the backup")
	}
	if err := m.eventually(60*time.Second, func() error {
		nodes, err := m.patient().Nodes(t.Context())
		alive := 0
		for _, n := range nodes {
			if n.Status == api.NodeAlive {
				alive++
			}
		}
		if err == nil && alive != 2 {
			err = fmt.Errorf("%d of 2 nodes are alive", alive)
		}
		return err
	}); err != nil {
		t.Errorf("the agents did not reconnect: %v", err)
	}
	t.Logf("agents are back %s after the restore", time.Since(restored).Round(time.Millisecond))
	// Stages that the backup knows continue, others are stopped.
	if err := m.eventually(60*time.Second, func() error {
		if n := len(m.trainers()); n > 2 {
			return fmt.Errorf("%d processes are running: %v", n, m.trainers())
		}
		return nil
	}); err != nil {
		t.Errorf("the stage that is not in the backup was not stopped: %v", err)
	}
	// An agent that reaches the new cluster before the restore is told that its attempt is
	// unknown, and stops it. Then the stage is placed again.
	for pid, text := range before {
		if syscall.Kill(pid, 0) != nil {
			t.Logf("pid %d (%.60s) did not keep running", pid, text)
		}
	}
	if err := m.eventually(2*time.Minute, func() error {
		d, err := m.patient().Job(t.Context(), running.id)
		if err == nil && !d.State.Terminal() {
			err = fmt.Errorf("job is %s", d.State)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
	list, err := m.patient().Attempts(t.Context(), running.id)
	if err != nil || len(list) == 0 || list[len(list)-1].State != api.AttemptSucceeded {
		t.Errorf("the stage that ran: %+v %v", list, err)
	}
	// Fences of the new cluster must be higher than all of the old one.
	again := w.longJob(t, "job_011ATER0000000000000000000", 5, "")
	if err := m.eventually(time.Minute, func() error {
		d, err := m.patient().Job(t.Context(), again.id)
		if err == nil && d.State != api.JobSucceeded {
			err = fmt.Errorf("job is %s", d.State)
		}
		if err == nil && d.Stages[0].Fence < 1<<32 {
			t.Errorf("fence %d may have been used by the lost cluster", d.Stages[0].Fence)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
	for _, f := range newStorm(w).equalStates() {
		t.Error(f)
	}
}
