package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/results"
)

// The time of all tests, and ids of realistic length.
var (
	noon  = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	jobID = "job_01JDCK3V5W8M2N4P6Q7R8S9T0V"
)

func ago(d time.Duration) time.Time   { return noon.Add(-d) }
func agoP(d time.Duration) *time.Time { t := ago(d); return &t }
func p[T any](v T) *T                 { return &v }

// fakeMesh is a control plane in memory.
type fakeMesh struct {
	mu        sync.Mutex
	datasets  []api.Dataset
	jobs      []api.JobDetail
	nodes     []api.Node
	models    []api.Model
	artifacts []api.StageArtifact
	letters   []api.DeadLetter
	attempts  []api.Attempt // they have stopped when they are listed again
	events    []api.Event
	changes   []api.Change
	edited    api.Edit
	bytes     map[string]string // by artifact name
	objects   map[string][]api.Artifact
	garbage   api.Garbage

	submitted []api.JobSpec
	planned   []api.JobSpec
	jobPlan   *api.JobPlan // what PlanJob answers, if not the usual
	uploads   []string
	knownAs   string // the name under which the mesh has the uploaded file already
	manifests []api.ModelManifest
	stored    []string // SHA-256 of files that the mesh has of other models
	lost      int      // how often a model's files are not there any more when it is made known
	cancelled string

	submitError error
	full        string // the artifact for which there is no room on the disk
	// onJob changes the result of Job. It gets the number of the call, starting at 1.
	onJob func(n int, j *api.JobDetail) error
	calls int
	// hold blocks a following reader after the last event.
	hold chan struct{}
}

var notFound = &api.Problem{Type: api.ProblemNotFound, Title: "Not Found", Status: 404, Detail: "there is no such thing in the mesh"}

func find[T any](list []T, is func(T) bool) (T, error) {
	for _, v := range list {
		if is(v) {
			return v, nil
		}
	}
	var zero T
	return zero, fmt.Errorf("GET /api/v1/...: %w", notFound)
}

func (f *fakeMesh) UploadDataset(_ context.Context, name string, body io.Reader, size int64) (api.Dataset, error) {
	data, err := io.ReadAll(body)
	if err != nil {
		return api.Dataset{}, err
	}
	if size >= 0 && int64(len(data)) != size {
		return api.Dataset{}, fmt.Errorf("got %d bytes, announced %d", len(data), size)
	}
	f.uploads = append(f.uploads, string(data))
	return api.Dataset{ID: "ds_00000000000000aa", Name: cmp.Or(f.knownAs, name), Size: int64(len(data))}, nil
}
func (f *fakeMesh) delete(kind api.DeletionKind, id string, jobs []string, o api.DeleteOptions) (api.Deletion, error) {
	if o.DryRun {
		return api.Deletion{Kind: kind, ID: id, DeletedAt: noon, DryRun: true, Files: 1, Bytes: 1_204_000, Dependents: []api.Dependent{{JobID: jobID, Name: "support tickets", State: api.JobSucceeded}}}, nil
	}
	if len(jobs) > 0 && !o.Cascade && !o.Force {
		return api.Deletion{}, &api.Problem{Type: api.ProblemConflict, Title: "Conflict", Status: 409, Detail: fmt.Sprintf("%s %q is used by job %s", kind, id, jobs[0]), Hint: "use --cascade or --force"}
	}
	d := api.Deletion{Kind: kind, ID: id, DeletedAt: noon, Files: 12, Bytes: 1_204_000_000}
	if o.Cascade {
		d.Jobs = jobs
	}
	return d, nil
}
func (f *fakeMesh) DeleteJob(_ context.Context, id string, o api.DeleteOptions) (api.Deletion, error) {
	return f.delete(api.DeletionJob, id, nil, o)
}
func (f *fakeMesh) DeleteDataset(_ context.Context, id string, o api.DeleteOptions) (api.Deletion, error) {
	return f.delete(api.DeletionDataset, id, []string{jobID}, o)
}
func (f *fakeMesh) DeleteModel(_ context.Context, name string, o api.DeleteOptions) (api.Deletion, error) {
	return f.delete(api.DeletionModel, name, nil, o)
}
func (f *fakeMesh) DeleteCheckpoints(_ context.Context, id string, _ []string, _ bool) (api.Deletion, error) {
	return f.delete(api.DeletionCheckpoints, id, nil, api.DeleteOptions{})
}
func (f *fakeMesh) FindGarbage(context.Context) (api.Garbage, error)    { return f.garbage, nil }
func (f *fakeMesh) CollectGarbage(context.Context) (api.Garbage, error) { return f.garbage, nil }
func (f *fakeMesh) Datasets(context.Context) ([]api.Dataset, error)     { return f.datasets, nil }
func (f *fakeMesh) Dataset(_ context.Context, id string) (api.Dataset, error) {
	return find(f.datasets, func(d api.Dataset) bool { return d.ID == id })
}
func (f *fakeMesh) PlanJob(_ context.Context, r api.PlanRequest) (api.JobPlan, error) {
	f.planned = append(f.planned, r.JobSpec)
	if f.jobPlan != nil {
		return *f.jobPlan, nil
	}
	return api.JobPlan{Model: "tunemesh-mini", Stages: []api.StagePlan{{Stage: "training", MemoryBytes: 310 << 20,
		Memory:   []api.PlanPart{{Name: "activations", Bytes: 200 << 20}, {Name: "weights", Bytes: 110 << 20}},
		Settings: []api.PlanSetting{{Field: "training.batch_size", Value: "8", Reason: "batch 8 x 128 tokens: 310 MiB of 14.0 GiB"}}}}}, nil
}
func (f *fakeMesh) SubmitJob(_ context.Context, s api.JobSpec) (api.JobDetail, error) {
	f.submitted = append(f.submitted, s)
	if f.submitError != nil {
		return api.JobDetail{}, f.submitError
	}
	return api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: jobID}, State: api.JobPending}}, nil
}
func (f *fakeMesh) Jobs(context.Context) ([]api.JobSummary, error) {
	var out []api.JobSummary
	for _, j := range f.jobs {
		out = append(out, api.JobSummary{ID: j.ID, Name: j.Name, State: j.State, DatasetID: j.DatasetID, DatasetName: "tickets.csv", Model: j.Model, Owner: j.Owner, CreatedAt: j.CreatedAt, StartedAt: j.StartedAt, FinishedAt: j.FinishedAt, Stages: []api.StageSummary{}})
	}
	return out, nil
}
func (f *fakeMesh) CancelJob(_ context.Context, id, why string) (api.JobDetail, error) {
	f.cancelled = id + " " + why
	j, err := find(f.jobs, func(j api.JobDetail) bool { return j.ID == id })
	j.State = api.JobCancelled
	return j, err
}
func (f *fakeMesh) ResumeJob(_ context.Context, id string) (api.JobDetail, error) {
	return api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: id}, State: api.JobRunning}}, nil
}
func (f *fakeMesh) Attempts(context.Context, string) ([]api.Attempt, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := f.attempts
	for i := range f.attempts { // the node needs a moment
		f.attempts = slices.Clone(f.attempts)
		f.attempts[i].StoppedAt = &noon
	}
	return slices.Clone(list), nil
}
func (f *fakeMesh) DeadLetters(context.Context, string) ([]api.DeadLetter, error) {
	return f.letters, nil
}
func (f *fakeMesh) Job(_ context.Context, id string) (api.JobDetail, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	j, err := find(f.jobs, func(j api.JobDetail) bool { return j.ID == id })
	f.calls++
	if err == nil && f.onJob != nil {
		err = f.onJob(f.calls, &j)
	}
	return j, err
}
func (f *fakeMesh) Events(ctx context.Context, _ string, after uint64, follow bool, fn func(api.Event) error) error {
	for _, e := range f.events {
		if e.Seq <= after {
			continue
		}
		if err := fn(e); err != nil {
			return err
		}
	}
	if follow && f.hold != nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.hold:
		}
	}
	return nil
}
func (f *fakeMesh) Artifacts(context.Context, string) ([]api.StageArtifact, error) {
	return f.artifacts, nil
}
func (f *fakeMesh) Download(_ context.Context, a api.Artifact, w io.Writer) error {
	text, ok := f.bytes[a.Name]
	if a.Name == f.full {
		return &client.CallError{What: "download " + a.Name, Err: &fs.PathError{Op: "write", Path: "/out/.part-1", Err: syscall.ENOSPC}}
	}
	if !ok {
		return fmt.Errorf("download %s: its SHA-256 is wrong", a.Name)
	}
	_, err := io.WriteString(w, text)
	return err
}
func (f *fakeMesh) Nodes(context.Context) ([]api.Node, error) { return f.nodes, nil }
func (f *fakeMesh) Node(_ context.Context, id string) (api.Node, error) {
	return find(f.nodes, func(n api.Node) bool { return n.ID == id })
}
func (f *fakeMesh) DrainNode(_ context.Context, id string, drain bool) (api.Node, error) {
	n, err := find(f.nodes, func(n api.Node) bool { return n.ID == id })
	n.Drain = drain
	return n, err
}
func (f *fakeMesh) Models(context.Context) ([]api.Model, error) { return f.models, nil }
func (f *fakeMesh) Model(_ context.Context, name string) (api.Model, error) {
	return find(f.models, func(m api.Model) bool { return m.Name == name })
}
func (f *fakeMesh) ModelFiles(ctx context.Context, name string) ([]api.Artifact, error) {
	return f.ModelObjects(ctx, "files of "+name)
}
func (f *fakeMesh) DatasetFile(_ context.Context, id string) (api.Artifact, error) {
	return api.Artifact{Name: id, Size: int64(len(f.bytes[id]))}, nil
}
func (f *fakeMesh) ModelObjects(_ context.Context, name string) ([]api.Artifact, error) {
	out, ok := f.objects[name]
	if !ok {
		return nil, notFound
	}
	return out, nil
}
func (f *fakeMesh) RequestModelUploads(_ context.Context, name string, files []api.ModelFile) ([]api.Artifact, error) {
	var out []api.Artifact
	for _, file := range files {
		if slices.Contains(f.stored, file.SHA256) {
			continue
		}
		out = append(out, api.Artifact{Name: file.Name, Size: file.Size, SHA256: file.SHA256, URL: "http://store.test/" + name + "/" + file.Name})
	}
	return out, nil
}
func (f *fakeMesh) SendModelFile(_ context.Context, _ string, _ []api.ModelFile, a api.Artifact, from io.ReaderAt, _ func(int64)) error {
	data, err := io.ReadAll(io.NewSectionReader(from, 0, 1<<20))
	if err == nil && int64(len(data)) != a.Size {
		err = fmt.Errorf("%s: got %d bytes, announced %d", a.Name, len(data), a.Size)
	}
	f.uploads = append(f.uploads, a.Name+" "+string(data))
	return err
}
func (f *fakeMesh) ProveModel(context.Context, string, *api.ModelManifest, func(string) (io.ReadCloser, error)) error {
	return nil
}
func (f *fakeMesh) CreateModel(_ context.Context, name string, m api.ModelManifest) (api.Model, error) {
	f.manifests = append(f.manifests, m)
	if f.lost > 0 {
		f.lost--
		return api.Model{}, &api.Problem{Type: api.ProblemNotStored, Status: 422, Title: "upload it again"}
	}
	return api.Model{Name: name, Architecture: m.Architecture, Parameters: m.Parameters, License: m.License, SHA256: api.ModelSHA256(m.Files)}, nil
}
func (f *fakeMesh) Metrics(_ context.Context, jobs, _ []string, _ int) ([]api.Curve, error) {
	var out []api.Curve
	for _, id := range jobs {
		k := api.Curve{JobID: id, Name: "loss", Stage: "training", Attempt: 1}
		for _, e := range f.events {
			if e.Loss != nil {
				k.Steps, k.Values = append(k.Steps, *e.Step), append(k.Values, *e.Loss)
			}
		}
		out = append(out, k)
	}
	return out, nil
}
func (f *fakeMesh) Compare(ctx context.Context, jobs []string) (api.Comparison, error) {
	var list []api.JobDetail
	for _, id := range jobs {
		j, err := f.Job(ctx, id)
		if err != nil {
			return api.Comparison{}, err
		}
		list = append(list, j)
	}
	return results.Compare(list), nil
}
func (f *fakeMesh) Changes(_ context.Context, _ client.ChangeQuery, fn func(api.Change) error) error {
	for _, c := range f.changes {
		if err := fn(c); err != nil {
			return err
		}
	}
	return nil
}
func (f *fakeMesh) CheckDataset(_ context.Context, id string, _ api.DatasetCheckRequest) (api.DatasetCheck, error) {
	return api.DatasetCheck{DatasetID: id, OK: true, Task: "classification", TaskReason: "the column label has 3 different values", Rows: 120, Samples: 118, Next: "2", Items: []api.CheckedRow{
		{Row: 12, LeftOut: true, Input: "I was charged twice", Findings: []api.RowFinding{{Code: "duplicate", LeftOut: true, Message: "is a duplicate of row 3"}}},
		{Row: 40, Input: "mail me at anna@example.org", Findings: []api.RowFinding{{Code: "personal_data", Message: "contains personal data (1 email), which stays in the training data"}}},
	}}, nil
}
func (f *fakeMesh) TunedModels(context.Context) ([]api.Model, error) {
	return []api.Model{{Kind: api.ModelTuned, Name: jobID, CreatedAt: ago(time.Hour), Tuned: &api.TunedModel{JobID: jobID, JobName: "support tickets", Base: "tunemesh-mini", Formats: []string{"adapter", "gguf"}, Size: 5 << 20,
		Result: &api.JobResult{Outcome: "better", Title: "accuracy", Text: "91.3 %"}}}}, nil
}
func (f *fakeMesh) EditJob(_ context.Context, id string, e api.Edit) (api.JobDetail, error) {
	f.edited = e
	return f.Job(context.Background(), id)
}
func (f *fakeMesh) EditDataset(_ context.Context, id string, e api.Edit) (api.Dataset, error) {
	f.edited = e
	return f.Dataset(context.Background(), id)
}
func (f *fakeMesh) EditModel(_ context.Context, name string, e api.Edit) (api.Model, error) {
	f.edited = e
	return f.Model(context.Background(), name)
}
func (f *fakeMesh) Audit(_ context.Context, q client.AuditQuery, fn func(api.AuditEntry) bool) error {
	var log []api.AuditEntry
	for _, e := range []api.AuditEvent{
		{At: ago(time.Hour), TokenID: "token_anna", Name: "anna", Address: "192.0.2.7", Action: "submit-job", Object: "job/" + jobID, Result: "done"},
		{At: ago(time.Minute), Address: "192.0.2.66", Action: "list-tokens", Result: "wrong token", Count: 7},
		{At: ago(time.Second), TokenID: "token_bert", Name: "bert", Address: "192.0.2.8", Action: "delete-dataset", Object: "dataset/ds_3f2a9c41d07b8e65", Result: "in use"},
	} {
		next := api.AuditEntry{Seq: uint64(len(log) + 1), Index: uint64(10 * len(log)), AuditEvent: e}
		if len(log) > 0 {
			next.Previous = log[len(log)-1].Hash
		}
		next.Hash = next.Sum()
		log = append(log, next)
	}
	if !q.Oldest {
		slices.Reverse(log)
	}
	for _, e := range log {
		if !fn(e) {
			break
		}
	}
	return nil
}
func (f *fakeMesh) Storage(context.Context) ([]api.StorageUse, error) {
	return []api.StorageUse{{Kind: "datasets", Files: 2, Bytes: 3 << 20}, {Kind: "base_models", Files: 9, Bytes: 270 << 20}}, nil
}
func (f *fakeMesh) NodeAttempts(context.Context, string, int) ([]api.NodeAttempt, error) {
	return []api.NodeAttempt{
		{JobName: "support tickets", Attempt: api.Attempt{JobID: jobID, Stage: "training", State: api.AttemptRunning, PlacedAt: ago(time.Minute), StartedAt: agoP(time.Minute)}},
		{Attempt: api.Attempt{JobID: jobID, Stage: "validation", State: api.AttemptFailed, PlacedAt: ago(time.Hour), StartedAt: agoP(time.Hour), FinishedAt: agoP(59 * time.Minute), Error: &api.StageError{Message: "all rows have the same label"}}},
	}, nil
}
func (f *fakeMesh) NodeLoad(context.Context, string, int) ([]api.LoadSample, error) {
	var out []api.LoadSample
	for i := range 30 {
		out = append(out, api.LoadSample{At: ago(time.Duration(30-i) * time.Minute), CPUPercent: float64(i * 3), MemoryFreeBytes: int64(40-i) << 30, GPUPercent: p(float64(i))})
	}
	return out, nil
}
func (f *fakeMesh) Failures(context.Context) ([]api.FailureGroup, error) {
	return []api.FailureGroup{{Code: "ONE_CLASS", Class: "bad_input", Kind: "validation", Message: "all rows have the same label", Hint: "add rows of other classes", Count: 12, LastAt: ago(time.Hour),
		Items: []api.FailedItem{{JobID: jobID, JobName: "support tickets", Stage: "validation"}}}}, nil
}
func (f *fakeMesh) deployment() api.Deployment {
	return api.Deployment{ID: "job_01JDCK5555555555555555DEP1", DeploymentSpec: api.DeploymentSpec{Model: jobID, WithBase: true, IdleMinutes: 15}, Models: []string{jobID, "tunemesh-mini"}, State: api.DeploymentReady, NodeID: "n-5f0c2b9a7e31", CreatedAt: ago(time.Minute)}
}
func (f *fakeMesh) CreateDeployment(context.Context, api.DeploymentSpec) (api.Deployment, error) {
	return f.deployment(), nil
}
func (f *fakeMesh) Deployments(context.Context) ([]api.Deployment, error) {
	return []api.Deployment{f.deployment()}, nil
}
func (f *fakeMesh) DeleteDeployment(context.Context, string) (api.Deployment, error) {
	d := f.deployment()
	d.State = api.DeploymentStopped
	return d, nil
}
func (f *fakeMesh) Chat(_ context.Context, _ string, r api.ChatRequest, piece func(string)) (api.ChatCompletion, error) {
	piece("bill")
	piece("ing")
	return api.ChatCompletion{Model: r.Model}, nil
}
func (f *fakeMesh) JobFile(_ context.Context, _, name string, w io.Writer) error {
	_, err := io.WriteString(w, f.bytes[name])
	return err
}
func (f *fakeMesh) Version(context.Context) (api.Version, error) {
	return api.Version{Version: "1.2.3", Go: "go1.26", Protocol: 1}, nil
}
func (f *fakeMesh) Ready(context.Context) error { return nil }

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
			s.StartedAt, s.FinishedAt, s.Attempt, s.NodeID = agoP(time.Duration(200-20*i)*time.Second), agoP(time.Duration(188-20*i)*time.Second), 1, "node_5f0c2b9a7e31"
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
	done := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: jobID, Name: "support tickets", DatasetID: "ds_3f2a9c41d07b8e65", Config: json.RawMessage(`{"training":{"rank":16}}`)}, State: api.JobSucceeded, Model: "tunemesh-mini", Owner: api.Owner{Name: "anna"}, CreatedAt: ago(4 * time.Minute), StartedAt: agoP(200 * time.Second), FinishedAt: agoP(88 * time.Second)}, Stages: chain(api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded, api.StageSucceeded)}
	done.Stages[2].Output = json.RawMessage(`{"preprocessing":{"rows":1240,"train":900,"validation":60,"test":180,"dropped":{"missing":40,"duplicate":60},"redacted":{"email":12}}}`)
	done.Stages[3].Metrics = map[string]float64{"train_loss": 0.41234, "tokens_per_second": 5120.3}
	done.Stages[3].Checkpoints = []api.Checkpoint{{Name: "epoch_1", CreatedAt: ago(3 * time.Minute), Files: []api.Artifact{{Name: "state.json", Size: 41_000}}}, {Name: "epoch_2", CreatedAt: ago(2 * time.Minute)}}
	done.Stages[4].Output = json.RawMessage(evaluation)
	running := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: "job_01JDCK9999999999999999RUN0", Name: "a job with a name that is much longer than anybody would want to read in a table of a hundred columns", DatasetID: "ds_3f2a9c41d07b8e65"}, State: api.JobRunning, Model: "tunemesh-mini", Owner: api.Owner{Name: "anna"}, CreatedAt: ago(2 * time.Minute), StartedAt: agoP(100 * time.Second)}, Stages: chain(api.StageSucceeded, api.StageSucceeded, api.StageReady)}
	running.Stages[2].WaitReason = "no node has a GPU with 8 GiB free; closest: ws-anna (CPU only)"
	failed := api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: "job_01JDCK8888888888888888FA10", DatasetID: "ds_3f2a9c41d07b8e65"}, State: api.JobFailed, Reason: "stage validation is a dead letter", CreatedAt: ago(26 * time.Hour), StartedAt: agoP(26 * time.Hour), FinishedAt: agoP(25 * time.Hour)}, Stages: chain(api.StageSucceeded, api.StageFailed)}
	failed.Stages[1].Tries = 1
	failed.Stages[1].Error = &api.StageError{Class: "bad_input", Code: "RAGGED_ROW", Message: "row has 3 fields, the header has 5", File: "tickets.csv", Row: 811, Column: "queue", Hint: "quote fields that hold commas or line breaks"}
	failedStage := failed.Stages[1]
	return &fakeMesh{
		jobs:     []api.JobDetail{running, done, failed},
		datasets: []api.Dataset{{ID: "ds_3f2a9c41d07b8e65", Name: "support-tickets-of-the-whole-year-2026-exported-by-the-help-desk-in-november-final-2.csv", Format: "csv", Size: 4_212_345, SHA256: strings.Repeat("3f2a9c41d07b8e65", 4), Key: "raw/ds_3f2a9c41d07b8e65.csv", Owner: api.Owner{Name: "anna"}, CreatedAt: ago(3 * time.Hour)}},
		nodes: []api.Node{
			{ID: "node_5f0c2b9a7e31", Name: "ws-anna", Status: api.NodeAlive, LastSeen: agoP(2 * time.Second), CreatedAt: ago(50 * time.Hour), Running: 1, Version: "0.1.0", Protocol: 1, Labels: map[string]string{"rack": "a", "owner": "anna"}, Capability: api.Capability{OS: "linux", Arch: "amd64", Hostname: "ws-anna.example.org", CPU: api.CPU{Model: "AMD EPYC 9R14", Cores: 2, Features: []string{"avx2", "avx512f", "avx512bw", "avx512vl", "avx512dq", "avx512vnni", "avx512bf16", "fma3", "f16c", "sse4.2"}}, MemoryBytes: 24 << 30, DiskBytes: 100 << 30, Engines: []api.Engine{{Name: "native", Available: true, Devices: []string{"cpu"}, Version: "0.1.0"}, {Name: "peft", Reason: "python3 is not installed"}}, Launchers: []string{"local"},
				Isolation: &api.Isolation{Level: api.IsolationFull, Detail: "each stage runs as its own user and can open only its own files"}}},
			{ID: "node_aaaaaaaaaaaa", Name: "gpu-box", Status: api.NodeDisconnected, LastSeen: agoP(3 * time.Minute), Drain: true, CreatedAt: ago(time.Hour), Capability: api.Capability{OS: "linux", Arch: "amd64", CPU: api.CPU{Cores: 64}, MemoryBytes: 512 << 30, GPUs: []api.GPU{{Index: 0, Kind: "cuda", Name: "NVIDIA H100 80GB HBM3", MemoryBytes: 80 << 30, MemoryFreeBytes: 78 << 30, Driver: "550.54", ComputeCapability: "9.0"}, {Index: 1, Kind: "cuda", Name: "NVIDIA H100 80GB HBM3", MemoryBytes: 80 << 30}}, Engines: []api.Engine{{Name: "native", Available: true}, {Name: "peft", Available: true}}}},
		},
		models:    []api.Model{{Name: "tunemesh-mini", Architecture: "LlamaForCausalLM", Parameters: 3_412_000, License: "Apache-2.0", SHA256: strings.Repeat("ab", 32), CreatedAt: ago(72 * time.Hour), Files: []api.Artifact{{Name: "model.safetensors", Bucket: "models", Key: "base/tunemesh-mini/model.safetensors", Size: 6_824_000}, {Name: "config.json", Bucket: "models", Key: "base/tunemesh-mini/config.json", Size: 712}}}},
		artifacts: []api.StageArtifact{art("training", "adapter/adapter_config.json", "models", 612), art("training", "adapter/adapter_model.safetensors", "models", 120_000), art("evaluation", "metrics.json", "artifacts", 4100), art("export", "model-f16.gguf", "models", 6_900_000)},
		letters:   []api.DeadLetter{{JobID: failed.ID, Stage: "validation", Fence: 41, Tries: 1, NodeID: "node_5f0c2b9a7e31", Error: *failedStage.Error, CreatedAt: ago(25 * time.Hour), Events: []api.Event{{Seq: 8, Timestamp: ago(25 * time.Hour), Level: api.LevelInfo, Stage: "validation", Message: "reads tickets.csv"}, {Seq: 9, Timestamp: ago(25 * time.Hour), Level: api.LevelError, Stage: "validation", ErrorCode: "RAGGED_ROW", Message: "row has 3 fields, the header has 5"}}}},
		events:    demoEvents(),
		garbage: api.Garbage{Files: 63, Bytes: 2_100_000_000, UnknownFiles: 3, UnknownBytes: 4000, Items: []api.GarbageItem{
			{Kind: "checkpoints", ID: jobID, Reason: "the job has succeeded", Files: 60, Bytes: 2_000_000_000},
			{Kind: "model files", Reason: "no base model needs them", Files: 3, Bytes: 100_000_000}}},
		bytes: map[string]string{"metrics.json": `{"accuracy":0.913}`, "adapter/adapter_config.json": "{}", "adapter/adapter_model.safetensors": "weights"},
	}
}

func art(stage, name, bucket string, size int64) api.StageArtifact {
	return api.StageArtifact{Stage: stage, Artifact: api.Artifact{Name: name, Bucket: bucket, Key: "jobs/" + jobID + "/41/" + name, Size: size, SHA256: strings.Repeat("cd", 32)}}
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
	add(time.Second, api.Event{Type: api.EventState, Level: api.LevelInfo, Stage: "training", Attempt: 1, NodeID: "node_5f0c2b9a7e31", From: "ready", To: "running", Message: "stage training is placed on node_5f0c2b9a7e31 (attempt 1)"})
	add(time.Second, api.Event{Level: api.LevelInfo, Stage: "training", Attempt: 1, Message: "rank 8 on 7 kinds of layers"})
	for i := int64(1); i <= 12; i++ {
		add(time.Second, api.Event{Type: api.EventMetric, Level: api.LevelInfo, Stage: "training", Attempt: 1, Step: p(i * 10), Loss: p(3 / float64(i)), SamplesPerSec: p(311.4), Progress: &api.Progress{Done: i * 10, Total: 120, Unit: "steps", ETASeconds: float64(12 - i)}})
	}
	add(time.Second, api.Event{Level: api.LevelWarn, Stage: "training", Attempt: 1, ErrorCode: "SLOW_DISK", Message: "a checkpoint took 4 s", Fields: json.RawMessage(`{"seconds":4}`)})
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
	mesh   app.Mesh // nil: the real client
	env    map[string]string
	screen app.Screen
	stdin  io.Reader
	ctx    context.Context
	// connect replaces mesh if each server answers differently.
	connect func(app.Context) (app.Mesh, error)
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
		Import: fakeImport, Preview: fakePreview, Names: fakeNames, Load: fakeLoad,
	}
	o.Open = l.connect
	if l.mesh != nil {
		o.Open = func(app.Context) (app.Mesh, error) { return l.mesh, nil }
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
	root := l.root(&out, &errOut)
	ctx := l.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	code := app.Run(ctx, root, args, &errOut)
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
