package e2e

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// documented runs the commands of a document in a folder like the repository's root. Only
// placeholders are replaced.
type documented struct {
	t    *testing.T
	m    *mesh
	work string
}

func newDocumented(t *testing.T, m *mesh) *documented {
	t.Helper()
	d := &documented{t, m, t.TempDir()}
	for name, target := range map[string]string{"bin": filepath.Dir(binary(t)), "trainer": "../../trainer", "examples": "../../examples"} {
		target, err := filepath.Abs(target)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, filepath.Join(d.work, name)); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// in returns d for a subtest. What it serves ends with the subtest.
func (d *documented) in(t *testing.T) *documented { return &documented{t, d.m, d.work} }

func (d *documented) command(ctx context.Context, line string) *exec.Cmd {
	// The binary under test may have another name.
	line = strings.ReplaceAll(line, "bin/tunemesh", "bin/"+filepath.Base(binary(d.t)))
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Dir = d.work
	cmd.Env = append(os.Environ(), d.m.mark, "XDG_CONFIG_HOME="+filepath.Join(d.m.dir, "config"),
		"XDG_CACHE_HOME="+filepath.Join(d.m.dir, "cache")) // dev has logged this user in
	return cmd
}

// run runs a command and returns its output.
func (d *documented) run(line string) string {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Minute)
	defer cancel()
	out, err := d.command(ctx, line).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", line, err, tail(string(out), 3000))
	}
	return string(out)
}

// serve starts a service and waits until it responds. It returns the output so far; the service
// ends with the test.
func (d *documented) serve(line, addr string) string {
	d.t.Helper()
	var out lockedBuffer
	cmd := d.command(context.Background(), line)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil {
			d.t.Errorf("%s: after Ctrl-C: %v\n%s", line, err, out.String())
		}
	})
	for deadline := time.Now().Add(30 * time.Second); !strings.Contains(out.String(), "Serving "); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			d.t.Fatalf("%s: no service at %s: %s", line, addr, out.String())
		}
	}
	return out.String()
}

// commands returns the lines of the sh blocks below a heading of docs/inference.md.
func commands(t *testing.T, heading string) (lines []string) {
	t.Helper()
	for _, block := range blocks(t, "docs/inference.md", heading, "sh") {
		for line := range strings.Lines(block) {
			if line = strings.TrimSpace(line); line != "" {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// Every command in docs/inference.md must work.
func TestTheCommandsOfTheInferenceGuideWork(t *testing.T) {
	m := newMesh(t)
	d := newDocumented(t, m)
	first := freeAddr(t)
	answers := 0
	for _, line := range commands(t, "Serve a model") {
		line = strings.ReplaceAll(line, "127.0.0.1:8001", first)
		if strings.Contains(line, " serve ") {
			if out := d.serve(line, first); !strings.Contains(out, "precision is stored: exact") || !strings.Contains(out, "the weights take ") {
				t.Errorf("%s: %s", line, out)
			}
			continue
		}
		out := d.run(line)
		if strings.Contains(line, " show ") {
			if !strings.Contains(out, "stored") || !strings.Contains(out, "tunemesh-mini") {
				t.Errorf("%s: %s", line, out)
			}
			continue
		}
		if strings.Contains(line, "--json") {
			var answer struct {
				Text   string
				Finish string `json:"finish_reason"`
			}
			if err := json.Unmarshal([]byte(out), &answer); err != nil || answer.Text == "" || answer.Finish == "" {
				t.Errorf("%s: %s, %v", line, out, err)
			}
		} else if !strings.Contains(out, "per second, first after") {
			t.Errorf("%s: %s", line, out)
		}
		answers++
	}
	if answers < 3 {
		t.Errorf("got only %d answers", answers)
	}

	t.Run("precision", func(t *testing.T) {
		d, third := d.in(t), freeAddr(t)
		for _, line := range commands(t, "Precision") {
			if out := d.serve(strings.ReplaceAll(line, "127.0.0.1:8003", third), third); !strings.Contains(out, "precision is q8: as requested") {
				t.Errorf("%s: %s", line, out)
			}
		}
	})

	t.Run("replicas", func(t *testing.T) {
		d := d.in(t)
		var id, addr string
		for _, line := range commands(t, "Replicas in the mesh") {
			if strings.Contains(line, "ADDRESS") {
				addr = m.addresses(id, 2)[1]
			}
			out := d.run(strings.NewReplacer("JOB", id, "ADDRESS", addr).Replace(line))
			if strings.Contains(line, "job submit") {
				id = newest(t, m)
				m.addresses(id, 2)
			}
			if strings.Contains(line, "job logs") && strings.Count(out, "serving at ") != 2 {
				t.Errorf("the events lack the addresses of the replicas: %s", out)
			}
		}
		if job := m.await(id, 30*time.Second); job.State != api.JobCancelled {
			t.Errorf("the job is %s: %s", job.State, job.Reason)
		}
	})

	t.Run("a tuned model", func(t *testing.T) {
		d := d.in(t)
		ds := m.upload("support-tickets.csv", tickets(t))
		job := m.await(m.submit(api.JobSpec{DatasetID: ds.ID, Config: []byte(`{"task":"classification","training":{"max_steps":3},"evaluation":{"max_samples":4}}`)}).ID,
			5*time.Minute)
		if job.State != api.JobSucceeded {
			t.Fatalf("job is %s: %s", job.State, job.Reason)
		}
		for _, line := range commands(t, "Talk to a model") {
			if out := d.run(strings.ReplaceAll(line, "JOB", job.ID) + " </dev/null"); strings.Contains(line, `"`) && strings.TrimSpace(out) == "" {
				t.Errorf("%s: no answer", line)
			}
		}
		mesh, folders := freeAddr(t), freeAddr(t)
		for _, line := range commands(t, "A tuned model") {
			line = strings.NewReplacer("JOB", job.ID, "127.0.0.1:8002", mesh, "127.0.0.1:8004", folders).Replace(line)
			if _, addr, serves := strings.Cut(line, "--addr "); serves {
				d.serve(line, addr)
			} else {
				d.run(line)
			}
		}
		for _, addr := range []string{mesh, folders} {
			var info struct {
				Tuned       bool
				Precision   string
				WeightBytes int64 `json:"weight_bytes"`
				Adapter     struct {
					BaseModel string `json:"base_model"`
				}
			}
			err := json.Unmarshal([]byte(d.run("bin/tunemesh inference show --json --addr "+addr)), &info)
			if err != nil || !info.Tuned || info.Adapter.BaseModel != "tunemesh-mini" || info.Precision != "stored" || info.WeightBytes == 0 {
				t.Errorf("the service describes its model as %+v, %v", info, err)
			}
		}
	})
}

// newest returns the job submitted last.
func newest(t *testing.T, m *mesh) string {
	t.Helper()
	jobs, err := m.client().Jobs(t.Context())
	if err != nil || len(jobs) == 0 {
		t.Fatalf("no job: %v", err)
	}
	return jobs[0].ID
}
