package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
)

// The time of all tests, and ids of realistic length.
var (
	noon  = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	jobID = "job_01JDCK3V5W8M2N4P6Q7R8S9T0V"
)

func ago(d time.Duration) time.Time   { return noon.Add(-d) }
func agoP(d time.Duration) *time.Time { t := ago(d); return &t }
func p[T any](v T) *T                 { return &v }

// chain returns the stages of the default pipeline with the given states.
func chain(states ...api.StageState) []api.Stage {
	pipeline := api.DefaultPipeline().Normalize()
	var out []api.Stage
	for i, n := range pipeline.Stages {
		s := api.Stage{StageSpec: n, After: pipeline.After(n.Name), State: api.StagePending}
		if i < len(states) {
			s.State = states[i]
		}
		switch s.State {
		case api.StageSucceeded, api.StageFailed:
			s.StartedAt, s.FinishedAt, s.Attempt, s.NodeID = agoP(time.Duration(200-20*i)*time.Second),
				agoP(time.Duration(188-20*i)*time.Second), 1, "node_5f0c2b9a7e31"
		case api.StageRunning:
			s.StartedAt, s.Attempt, s.NodeID = agoP(72*time.Second), 1, "node_5f0c2b9a7e31"
		}
		out = append(out, s)
	}
	return out
}

// demoMesh returns a mesh with one resource of each type. Names chosen by users are long.
func demoMesh() *fakeMesh {
	evaluation := `{"evaluation":{"task":"classification","test_samples":180,
	 "verdict":{"outcome":"better","text":"The tuned model beats the base model: accuracy 91.3 % against 12.0 % on 180 test samples. Always answering \"billing\" would give 23.3 %."},
	 "baseline":"always answering \"billing\"",
	 "base":{"accuracy":0.12,"macro_f1":0.051,"loss":3.214,"perplexity":24.88,"per_class":[1]},
	 "tuned":{"accuracy":0.913,"macro_f1":0.9,"loss":0.412,"perplexity":1.51},
	 "comparisons":[{"metric":"accuracy","samples":180,"base":0.12,"tuned":0.913,"difference":0.793,"difference_ci95":[0.728,0.85],"significant":true,"baseline":{"value":0.233,"difference":0.68,"difference_ci95":[0.61,0.742],"significant":true}},
	  {"metric":"macro_f1","samples":180,"base":0.051,"tuned":0.9,"difference":0.849,"difference_ci95":[0.78,0.903],"significant":true,"baseline":{"value":0.047,"difference":0.853,"difference_ci95":[0.79,0.905],"significant":true}},
	  {"metric":"loss","samples":180,"base":3.214,"tuned":0.412,"difference":-2.802,"difference_ci95":[-3.01,-2.59],"significant":true,"lower_is_better":true}],
	 "answers":[{"input":"My invoice shows the wrong amount\nand nobody answers the phone since Monday, please help me, it is the third time that this happens and I am about to cancel the whole contract.","target":"billing","base":"shipping","tuned":"billing"},{"input":"Wo ist mein Paket? 📦","target":"shipping","base":"","tuned":"returns"}]}}`
	done := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: jobID, Name: "support tickets", DatasetID: "ds_3f2a9c41d07b8e65",
		Config: json.RawMessage(`{"training":{"rank":16}}`)}, State: api.JobSucceeded, Model: "tunemesh-mini", Owner: api.Owner{Name: "anna"},
		CreatedAt: ago(4 * time.Minute), StartedAt: agoP(200 * time.Second), FinishedAt: agoP(88 * time.Second)},
		Stages: chain(api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded)}
	done.Stages[2].Output = json.RawMessage(`{"preprocessing":{"rows":1240,"train":900,"validation":60,"test":180,"dropped":{"missing":40,"duplicate":60},"redacted":{"email":12}}}`)
	done.Stages[3].Metrics = map[string]float64{"train_loss": 0.41234, "tokens_per_second": 5120.3}
	done.Stages[3].Checkpoints = []api.Checkpoint{{Name: "epoch_1", CreatedAt: ago(3 * time.Minute),
		Files: []api.Artifact{{Name: "state.json", Size: 41_000}}}, {Name: "epoch_2", CreatedAt: ago(2 * time.Minute)}}
	done.Stages[4].Output = json.RawMessage(evaluation)
	running := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: "job_01JDCK9999999999999999RUN0",
		Name: "a job with a name that is much longer than anybody would want to read in a table of a hundred columns", DatasetID: "ds_3f2a9c41d07b8e65"}, State: api.JobRunning,
		Model: "tunemesh-mini", Owner: api.Owner{Name: "anna"}, CreatedAt: ago(2 * time.Minute),
		StartedAt: agoP(100 * time.Second)}, Stages: chain(api.StageSucceeded, api.StageSucceeded, api.StageReady)}
	running.Stages[2].WaitReason = "no node has a GPU with 8 GiB free; closest: ws-anna (CPU only)"
	failed := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: "job_01JDCK8888888888888888FA10", DatasetID: "ds_3f2a9c41d07b8e65"},
		State: api.JobFailed, Reason: "stage validation is a dead letter", CreatedAt: ago(26 * time.Hour),
		StartedAt: agoP(26 * time.Hour), FinishedAt: agoP(25 * time.Hour)}, Stages: chain(api.StageSucceeded, api.StageFailed)}
	failed.Stages[1].Tries = 1
	failed.Stages[1].Error = &api.StageError{Class: "bad_input", Code: "RAGGED_ROW", Message: "row has 3 fields, the header has 5",
		File: "tickets.csv", Row: 811, Column: "queue", Hint: "quote fields that hold commas or line breaks"}
	failedStage := failed.Stages[1]
	return &fakeMesh{
		jobs: []api.JobDetail{running, done, failed},
		datasets: []api.Dataset{{ID: "ds_3f2a9c41d07b8e65", Name: "support-tickets-of-the-whole-year-2026-exported-by-the-help-desk-in-november-final-2.csv", Format: "csv",
			Size: 4_212_345, SHA256: strings.Repeat("3f2a9c41d07b8e65", 4), Key: "raw/ds_3f2a9c41d07b8e65.csv",
			Owner: api.Owner{Name: "anna"}, CreatedAt: ago(3 * time.Hour)}},
		nodes: []api.Node{
			{ID: "node_5f0c2b9a7e31", Name: "ws-anna", Status: api.NodeAlive, LastSeen: agoP(2 * time.Second), CreatedAt: ago(50 * time.Hour),
				Running: 1, Version: "0.1.0", Protocol: 1, Labels: map[string]string{"rack": "a", "owner": "anna"},
				Capability: api.Capability{OS: "linux", Arch: "amd64", Hostname: "ws-anna.example.org",
					CPU: api.CPU{Model: "AMD EPYC 9R14", Cores: 2, Features: []string{"avx2", "avx512f", "avx512bw", "avx512vl", "avx512dq", "avx512vnni",
						"avx512bf16", "fma3", "f16c", "sse4.2"}}, MemoryBytes: 24 << 30, DiskBytes: 100 << 30,
					Engines: []api.Engine{{Name: "native", Available: true, Devices: []string{"cpu"}, Version: "0.1.0"},
						{Name: "peft", Reason: "python3 is not installed"}}, Launchers: []string{"local"},
					Isolation: &api.Isolation{Level: api.IsolationFull, Detail: "each stage runs as its own user and can open only its own files"}}},
			{ID: "node_aaaaaaaaaaaa", Name: "gpu-box", Status: api.NodeDisconnected, LastSeen: agoP(3 * time.Minute), Drain: true,
				CreatedAt: ago(time.Hour), Capability: api.Capability{OS: "linux", Arch: "amd64", CPU: api.CPU{Cores: 64}, MemoryBytes: 512 << 30,
					GPUs: []api.GPU{{Index: 0, Kind: "cuda", Name: "NVIDIA H100 80GB HBM3", MemoryBytes: 80 << 30, MemoryFreeBytes: 78 << 30,
						Driver: "550.54", ComputeCapability: "9.0"}, {Index: 1, Kind: "cuda", Name: "NVIDIA H100 80GB HBM3", MemoryBytes: 80 << 30}},
					Engines: []api.Engine{{Name: "native", Available: true}, {Name: "peft", Available: true}}}},
		},
		models: []api.Model{{Name: "tunemesh-mini", Architecture: "LlamaForCausalLM", Parameters: 3_412_000, License: "Apache-2.0",
			SHA256: strings.Repeat("ab", 32), CreatedAt: ago(72 * time.Hour),
			Files: []api.Artifact{{Name: "model.safetensors", Bucket: "models", Key: "base/tunemesh-mini/model.safetensors", Size: 6_824_000},
				{Name: "config.json", Bucket: "models", Key: "base/tunemesh-mini/config.json", Size: 712}}}},
		artifacts: []api.StageArtifact{art("training", "adapter/adapter_config.json", "models", 612),
			art("training", "adapter/adapter_model.safetensors", "models", 120_000),
			art("evaluation", "metrics.json", "artifacts", 4100), art("export", "model-f16.gguf", "models", 6_900_000)},
		letters: []api.DeadLetter{{JobID: failed.ID, Stage: "validation", Fence: 41, Tries: 1, NodeID: "node_5f0c2b9a7e31",
			Error: *failedStage.Error, CreatedAt: ago(25 * time.Hour),
			Events: []api.Event{{Seq: 8, Timestamp: ago(25 * time.Hour), Level: api.LevelInfo, Stage: "validation", Message: "reads tickets.csv"},
				{Seq: 9, Timestamp: ago(25 * time.Hour), Level: api.LevelError, Stage: "validation",
					ErrorCode: "RAGGED_ROW", Message: "row has 3 fields, the header has 5"}}}},
		events: demoEvents(),
		garbage: api.Garbage{Files: 63, Bytes: 2_100_000_000, UnknownFiles: 3, UnknownBytes: 4000, Items: []api.GarbageItem{
			{Kind: "checkpoints", ID: jobID, Reason: "the job has succeeded", Files: 60, Bytes: 2_000_000_000},
			{Kind: "model files", Reason: "no base model needs them", Files: 3, Bytes: 100_000_000}}},
		bytes: map[string]string{},
	}
}

// meshWithFiles is a demoMesh whose artifacts can be downloaded, except for the GGUF file.
func meshWithFiles() *fakeMesh {
	m := demoMesh()
	m.bytes = map[string]string{
		"metrics.json": `{"accuracy":0.913}`, "adapter/adapter_config.json": "{}", "adapter/adapter_model.safetensors": "weights",
	}
	return m
}

func art(stage, name, bucket string, size int64) api.StageArtifact {
	return api.StageArtifact{Stage: stage,
		Artifact: api.Artifact{Name: name, Bucket: bucket, Key: "jobs/" + jobID + "/41/" + name, Size: size, SHA256: strings.Repeat("cd", 32)}}
}

// demoEvents returns the events of a short job.
func demoEvents() []api.Event {
	at := ago(200 * time.Second)
	var out []api.Event
	add := func(after time.Duration, e api.Event) {
		at = at.Add(after)
		e.Seq, e.Timestamp, e.JobID = uint64(len(out)+1), at, jobID
		out = append(out, e)
	}
	add(0, api.Event{Type: api.EventState, Level: api.LevelInfo, From: "pending", To: "running"})
	add(time.Second, api.Event{Type: api.EventState, Level: api.LevelInfo, Stage: "training", Attempt: 1,
		NodeID: "node_5f0c2b9a7e31", From: "ready", To: "running", Message: "stage training is placed on node_5f0c2b9a7e31 (attempt 1)"})
	add(time.Second, api.Event{Level: api.LevelInfo, Stage: "training", Attempt: 1, Message: "rank 8 on 7 kinds of layers"})
	for i := int64(1); i <= 12; i++ {
		add(time.Second, api.Event{Type: api.EventMetric, Level: api.LevelInfo, Stage: "training", Attempt: 1, Step: p(i * 10),
			Loss: p(3 / float64(i)), SamplesPerSec: p(311.4),
			Progress: &api.Progress{Done: i * 10, Total: 120, Unit: "steps", ETASeconds: float64(12 - i)}})
	}
	add(time.Second, api.Event{Level: api.LevelWarn, Stage: "training", Attempt: 1,
		ErrorCode: "SLOW_DISK", Message: "a checkpoint took 4 s", Fields: json.RawMessage(`{"seconds":4}`)})
	add(time.Second, api.Event{Type: api.EventState, Level: api.LevelInfo, Stage: "training", Attempt: 1, From: "running", To: "succeeded"})
	add(time.Second, api.Event{Type: api.EventState, Level: api.LevelInfo, From: "running", To: "succeeded", Message: "job has succeeded"})
	return out
}

// result is the result of a command line.
type result struct {
	out, err string
	code     int
}

// cmdline runs command lines against a mesh.
type cmdline struct {
	t      *testing.T
	mesh   *fakeMesh // nil: the network
	env    map[string]string
	screen app.Screen
	stdin  io.Reader
	ctx    context.Context
}

func (l cmdline) root(out, errOut io.Writer) *cobra.Command {
	o := app.Options{
		Version: api.Version{Version: "0.1.0", Commit: "abc1234", Go: "go1.26.0", Protocol: 1},
		Now:     func() time.Time { return noon },
		Getenv:  func(k string) string { return l.env[k] },
		ScreenOf: func(io.Writer) app.Screen {
			if l.screen.Width == 0 {
				return app.Screen{Width: 100, Height: 40}
			}
			return l.screen
		},
		Import: fakeImport, Preview: fakePreview, Names: fakeNames, Load: fakeLoad, NewClusterSecret: func() string { return "secret" },
		Recover: func(context.Context, string, bool) (app.Recovery, error) { return app.Recovery{}, nil },
	}
	if l.mesh != nil {
		o.HTTP = &http.Client{Transport: l.mesh}
		if l.env == nil {
			l.env = map[string]string{"TUNEMESH_SERVER": "http://mesh.test"}
		}
	}
	root := &cobra.Command{Use: "tunemesh", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(cli.Commands(o)...)
	root.SetOut(out)
	root.SetErr(errOut)
	if l.stdin == nil {
		l.stdin = strings.NewReader("")
	}
	root.SetIn(l.stdin)
	return root
}

func (l cmdline) run(args ...string) result {
	l.t.Helper()
	var out, errOut bytes.Buffer
	if l.env == nil && l.mesh == nil {
		l.env = map[string]string{}
	}
	if l.env != nil && l.env["XDG_CONFIG_HOME"] == "" {
		l.env["XDG_CONFIG_HOME"] = l.t.TempDir()
	}
	var code int
	run := func(t *testing.T) { code = app.Run(cmp.Or(l.ctx, t.Context()), l.root(&out, &errOut), args, &errOut) }
	if l.mesh != nil && (l.mesh.full != "" || l.mesh.submitError != nil) {
		synctest.Test(l.t, run) // the client retries for seconds
	} else {
		run(l.t)
	}
	return result{out.String(), errOut.String(), code}
}

// golden compares got with testdata/name, or writes the file with TUNEMESH_UPDATE=1.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if os.Getenv("TUNEMESH_UPDATE") != "" {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs; got:\n%s\nwant:\n%s", path, got, want)
	}
}

// narrow fails if a line is wider than width cells.
func narrow(t *testing.T, what, text string, width int) {
	t.Helper()
	for line := range strings.Lines(text) {
		if w := format.Width(strings.TrimRight(line, "\n")); w > width {
			t.Errorf("%s: a line is %d cells wide, at most %d are allowed:\n%s", what, w, width, line)
		}
	}
}
