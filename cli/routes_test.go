package cli_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing/iotest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/results"
)

// routes returns the responses that many tests share. A request for any other path gets 404.
func (m *fakeMesh) routes() routes {
	all := routes{
		"GET /readyz":         struct{}{},
		"GET /api/v1/version": api.Version{Version: "1.2.3", Go: "go1.26", Protocol: 1},
		"GET /api/v1/status":  demoStatus(),
		"GET /api/v1/audit":   auditLog,
		"/api/v1/garbage":     m.garbage,
		"GET /api/v1/storage": []api.StorageUse{{Kind: "datasets", Files: 2, Bytes: 3 << 20}, {Kind: "base_models", Files: 9, Bytes: 270 << 20}},
		"GET /store": func(r *http.Request) any {
			name := r.FormValue("name")
			text, ok := m.bytes[name]
			switch {
			case name == m.full:
				return iotest.ErrReader(&fs.PathError{Op: "write", Path: "/out/.part-1", Err: syscall.ENOSPC})
			case !ok:
				return &api.Problem{Title: "Gone", Status: 410}
			}
			return strings.NewReader(text)
		},
		"PUT /store": func(r *http.Request) any {
			data, _ := io.ReadAll(r.Body)
			m.uploads = append(m.uploads, r.URL.Query().Get("name")+" "+string(data))
			return struct{}{}
		},
	}
	for _, more := range []routes{m.jobRoutes(), m.datasetRoutes(), m.modelRoutes(), m.nodeRoutes(), deploymentRoutes(), workspaceRoutes()} {
		maps.Copy(all, more)
	}
	return all
}

func sha(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// link adds the link to a file, and its true size and hash if the mesh has its bytes.
func (m *fakeMesh) link(r *http.Request, a api.Artifact) api.Artifact {
	a.URL = "http://" + r.Host + "/store?name=" + url.QueryEscape(a.Name)
	if text, ok := m.bytes[a.Name]; ok {
		a.Size, a.SHA256 = int64(len(text)), sha(text)
	}
	return a
}

// deletion returns a handler that deletes something that these jobs use.
func deletion(kind api.DeletionKind, jobs ...string) handler {
	return func(r *http.Request) any {
		id, cascade := r.PathValue("id"), r.FormValue("cascade") == "true"
		d := api.Deletion{Kind: kind, ID: id, DeletedAt: noon, Files: 12, Bytes: 1_204_000_000}
		switch {
		case r.FormValue("dry_run") == "true":
			d.DryRun, d.Files, d.Bytes = true, 1, 1_204_000
			d.Dependents = []api.Dependent{{JobID: jobID, Name: "support tickets", State: api.JobSucceeded}}
		case cascade:
			d.Jobs = jobs
		case len(jobs) > 0 && r.FormValue("force") != "true":
			detail := fmt.Sprintf("%s %q is used by job %s", kind, id, jobs[0])
			return &api.Problem{Type: api.ProblemConflict, Title: "Conflict", Status: 409, Detail: detail, Hint: "use --cascade or --force"}
		}
		return d
	}
}

func (m *fakeMesh) jobRoutes() routes {
	job := func(change func(*http.Request, *api.JobDetail) error) handler {
		return one(m.jobs, func(j api.JobDetail) string { return j.ID }, change)
	}
	var summaries []api.JobSummary
	for _, j := range m.jobs {
		summaries = append(summaries, api.JobSummary{
			ID: j.ID, Name: j.Name, State: j.State, DatasetID: j.DatasetID, DatasetName: "tickets.csv", Model: j.Model, Owner: j.Owner,
			CreatedAt: j.CreatedAt, StartedAt: j.StartedAt, FinishedAt: j.FinishedAt,
		})
	}
	return routes{
		"GET /api/v1/jobs": summaries,
		"POST /api/v1/jobs": func(r *http.Request) any {
			if m.submitted = append(m.submitted, body[api.JobSpec](r)); m.submitError != nil {
				return m.submitError
			}
			return api.JobDetail{Job: api.Job{JobSpec: api.JobSpec{ID: jobID}, State: api.JobPending}}
		},
		"POST /api/v1/plans": func(r *http.Request) any {
			m.planned = append(m.planned, body[api.PlanRequest](r).JobSpec)
			return cmp.Or(m.jobPlan, &api.JobPlan{Model: "tunemesh-mini", Stages: []api.StagePlan{{Stage: "training", MemoryBytes: 310 << 20,
				Memory:   []api.PlanPart{{Name: "activations", Bytes: 200 << 20}, {Name: "weights", Bytes: 110 << 20}},
				Settings: []api.PlanSetting{{Field: "training.batch_size", Value: "8", Reason: "batch 8 x 128 tokens: 310 MiB of 14.0 GiB"}}}}})
		},
		"GET /api/v1/jobs/{id}": job(func(_ *http.Request, j *api.JobDetail) error {
			if m.calls++; m.onJob == nil {
				return nil
			}
			return m.onJob(m.calls, j)
		}),
		"POST /api/v1/jobs/{id}/cancel": job(func(_ *http.Request, j *api.JobDetail) error {
			m.cancelled, j.State = j.ID, api.JobCancelled
			return nil
		}),
		"POST /api/v1/jobs/{id}/resume":        job(func(_ *http.Request, j *api.JobDetail) error { j.State = api.JobRunning; return nil }),
		"PATCH /api/v1/jobs/{id}":              job(nil),
		"DELETE /api/v1/jobs/{id}":             deletion(api.DeletionJob),
		"DELETE /api/v1/jobs/{id}/checkpoints": deletion(api.DeletionCheckpoints),
		"GET /api/v1/dead-letters":             m.letters,
		"GET /api/v1/jobs/{id}/events":         m.eventStream,
		"GET /api/v1/jobs/{id}/attempts": func(*http.Request) any {
			list := slices.Clone(m.attempts)
			for i := range m.attempts { // the node needs a moment
				m.attempts[i].StoppedAt = &noon
			}
			return list
		},
		"GET /api/v1/jobs/{id}/artifacts": func(r *http.Request) any {
			list := slices.Clone(m.artifacts)
			for i := range list {
				list[i].Artifact = m.link(r, list[i].Artifact)
			}
			return list
		},
		"GET /api/v1/metrics": func(r *http.Request) any {
			var out []api.Curve
			for id := range strings.SplitSeq(r.FormValue("job"), ",") {
				k := api.Curve{JobID: id, Name: "loss", Stage: "training", Attempt: 1}
				for _, e := range m.events {
					if e.Loss != nil {
						k.Steps, k.Values = append(k.Steps, *e.Step), append(k.Values, *e.Loss)
					}
				}
				out = append(out, k)
			}
			return out
		},
		"GET /api/v1/comparisons": func(r *http.Request) any {
			return results.Compare(slices.DeleteFunc(slices.Clone(m.jobs), func(j api.JobDetail) bool {
				return !strings.Contains(r.FormValue("job"), j.ID)
			}))
		},
		"GET /api/v1/failures": []api.FailureGroup{{
			Code: "ONE_CLASS", Class: "bad_input", Kind: "validation", Message: "all rows have the same label", Hint: "add rows of other classes",
			Count: 12, LastAt: ago(time.Hour), Items: []api.FailedItem{{JobID: jobID, JobName: "support tickets", Stage: "validation"}},
		}},
	}
}

func (m *fakeMesh) eventStream(r *http.Request) any {
	after, _ := strconv.ParseUint(r.Header.Get("Last-Event-ID"), 10, 64)
	var stream bytes.Buffer
	for _, e := range m.events[after:] {
		data, _ := json.Marshal(e)
		fmt.Fprintf(&stream, "id: %d\nevent: event\ndata: %s\n\n", e.Seq, data)
		if e.Seq == m.breakAfter {
			m.breakAfter = 0
			return &stream
		}
	}
	held := readerFunc(func([]byte) (int, error) {
		if m.hold != nil {
			select {
			case <-m.hold:
			case <-r.Context().Done():
			}
		}
		return 0, cmp.Or(r.Context().Err(), io.EOF)
	})
	return io.MultiReader(&stream, held, strings.NewReader("event: end\ndata: {}\n\n"))
}

func (m *fakeMesh) datasetRoutes() routes {
	return routes{
		"GET /api/v1/datasets":         m.datasets,
		"GET /api/v1/datasets/{id}":    one(m.datasets, func(d api.Dataset) string { return d.ID }, nil),
		"DELETE /api/v1/datasets/{id}": deletion(api.DeletionDataset, jobID),
		"POST /api/v1/datasets": func(r *http.Request) any {
			data, err := io.ReadAll(r.Body)
			if err != nil || r.ContentLength > 0 && int64(len(data)) != r.ContentLength {
				return &api.Problem{Title: "the size is wrong", Status: 400}
			}
			m.uploads = append(m.uploads, string(data))
			return api.Dataset{ID: "ds_00000000000000aa", Name: cmp.Or(m.knownAs, r.URL.Query().Get("name")), Size: int64(len(data))}
		},
		"GET /api/v1/datasets/{id}/file": func(r *http.Request) any {
			if m.bytes[r.PathValue("id")] == "" {
				return notFound
			}
			return m.link(r, api.Artifact{Name: r.PathValue("id")})
		},
		"POST /api/v1/datasets/{id}/checks": api.DatasetCheck{
			DatasetID: someDataset, OK: true, Task: "classification", TaskReason: "the column label has 3 different values",
			Rows: 120, Samples: 118, Next: "2", Items: []api.CheckedRow{
				{Row: 12, LeftOut: true, Input: "I was charged twice",
					Findings: []api.RowFinding{{Code: "duplicate", LeftOut: true, Message: "is a duplicate of row 3"}}},
				{Row: 40, Input: "mail me at anna@example.org",
					Findings: []api.RowFinding{{Code: "personal_data", Message: "contains personal data (1 email), which stays in the training data"}}},
			},
		},
	}
}

func (m *fakeMesh) modelRoutes() routes {
	objects := func(prefix string) handler {
		return func(r *http.Request) any {
			files, ok := m.objects[prefix+r.PathValue("id")]
			if !ok {
				return notFound
			}
			var out api.ModelObjects
			for _, f := range files {
				out.Files = append(out.Files, m.link(r, f))
			}
			return out
		}
	}
	return routes{
		"GET /api/v1/models": func(r *http.Request) any {
			if r.FormValue("kind") != api.ModelTuned {
				return m.models
			}
			return []api.Model{{Kind: api.ModelTuned, Name: jobID, CreatedAt: ago(time.Hour), Tuned: &api.TunedModel{
				JobID: jobID, JobName: "support tickets", Base: "tunemesh-mini", Formats: []string{"adapter", "gguf"}, Size: 5 << 20,
				Result: &api.JobResult{Outcome: "better", Title: "accuracy", Text: "91.3 %"},
			}}}
		},
		"GET /api/v1/models/{id}":         one(m.models, func(k api.Model) string { return k.Name }, nil),
		"DELETE /api/v1/models/{id}":      deletion(api.DeletionModel),
		"GET /api/v1/models/{id}/files":   objects("files of "),
		"GET /api/v1/models/{id}/objects": objects(""),
		"POST /api/v1/models/{id}/uploads": func(r *http.Request) any {
			var out api.UploadReply
			for _, f := range body[api.ModelUploads](r).Files {
				out.Files = append(out.Files, m.link(r, api.Artifact{Name: f.Name, Size: f.Size, SHA256: f.SHA256}))
				if slices.Contains(m.stored, f.SHA256) {
					out.Have = append(out.Have, f.Name)
				}
			}
			return out
		},
		"PUT /api/v1/models/{id}": func(r *http.Request) any {
			k := body[api.ModelManifest](r)
			if m.manifests = append(m.manifests, k); m.lost > 0 {
				m.lost--
				return &api.Problem{Type: api.ProblemNotStored, Status: 422, Title: "upload it again"}
			}
			return api.Model{Name: r.PathValue("id"), SHA256: api.ModelSHA256(k.Files)}
		},
	}
}

func (m *fakeMesh) nodeRoutes() routes {
	var load []api.LoadSample
	for i := range 30 {
		at := ago(time.Duration(30-i) * time.Minute)
		load = append(load, api.LoadSample{At: at, CPUPercent: float64(i * 3), MemoryFreeBytes: int64(40-i) << 30, GPUPercent: p(float64(i))})
	}
	return routes{
		"GET /api/v1/nodes":      m.nodes,
		"GET /api/v1/nodes/{id}": one(m.nodes, nodeID, nil),
		"PATCH /api/v1/nodes/{id}": one(m.nodes, nodeID, func(r *http.Request, n *api.Node) error {
			change := body[api.NodeChange](r)
			n.Drain, n.Workspaces = *cmp.Or(change.Drain, &n.Drain), *cmp.Or(change.Workspaces, &n.Workspaces)
			return nil
		}),
		"GET /api/v1/nodes/{id}/load": load,
		"GET /api/v1/nodes/{id}/attempts": []api.NodeAttempt{
			{JobName: "support tickets", Attempt: api.Attempt{
				JobID: jobID, Stage: "training", State: api.AttemptRunning, PlacedAt: ago(time.Minute), StartedAt: agoP(time.Minute),
			}},
			{Attempt: api.Attempt{
				JobID: jobID, Stage: "validation", State: api.AttemptFailed, PlacedAt: ago(time.Hour), StartedAt: agoP(time.Hour),
				FinishedAt: agoP(59 * time.Minute), Error: &api.StageError{Message: "all rows have the same label"},
			}},
		},
	}
}

func nodeID(n api.Node) string { return n.ID }

func deploymentRoutes() routes {
	d := api.Deployment{
		ID: "job_01JDCK5555555555555555DEP1", DeploymentSpec: api.DeploymentSpec{Model: jobID, WithBase: true, IdleMinutes: 15},
		Models: []string{jobID, "tunemesh-mini"}, State: api.DeploymentReady, CreatedAt: ago(time.Minute),
	}
	const piece = `data: {"choices":[{"delta":{"content":%q}}]}` + "\n\n"
	return routes{
		"GET /api/v1/deployments":                        []api.Deployment{d},
		"POST /api/v1/deployments":                       d,
		"POST /api/v1/deployments/{id}/chat/completions": strings.NewReader(fmt.Sprintf(piece+piece+"data: [DONE]\n\n", "bill", "ing")),
	}
}

func auditLog(r *http.Request) any {
	var log []api.AuditEntry
	previous := ""
	for i, e := range []api.AuditEvent{
		{At: ago(time.Hour), TokenID: "token_anna", Name: "anna", Address: "192.0.2.7",
			Action: "submit-job", Object: "job/" + jobID, Result: "done"},
		{At: ago(time.Minute), Address: "192.0.2.66", Action: "list-tokens", Result: "wrong token", Count: 7},
		{At: ago(time.Second), TokenID: "token_bert", Name: "bert", Address: "192.0.2.8", Action: "delete-dataset",
			Object: "dataset/" + someDataset, Result: "in use"},
	} {
		next := api.AuditEntry{Seq: uint64(i + 1), Index: uint64(10 * i), AuditEvent: e, Previous: previous}
		next.Hash = next.Sum()
		log, previous = append(log, next), next.Hash
	}
	if r.FormValue("sort") != "seq" {
		slices.Reverse(log)
	}
	return log
}
