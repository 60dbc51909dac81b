package client

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
)

// SubmitJob submits a job. If the spec has no id, it chooses one, so that retries cannot create
// a second job.
func (c *Client) SubmitJob(ctx context.Context, spec api.JobSpec) (api.JobDetail, error) {
	if spec.ID == "" {
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	spec.Workspace = cmp.Or(spec.Workspace, c.workspace)
	return post[api.JobDetail](ctx, c, "/api/v1/jobs", spec)
}

// Jobs lists all jobs, newest first.
func (c *Client) Jobs(ctx context.Context) ([]api.JobSummary, error) {
	return list[api.JobSummary](ctx, c, "/api/v1/jobs", params("workspace", c.workspace, "limit", 1000))
}

// Job returns a job with its stages.
func (c *Client) Job(ctx context.Context, id string) (api.JobDetail, error) {
	return get[api.JobDetail](ctx, c, "/api/v1/jobs/"+esc(id))
}

// CancelJob cancels a job. Canceling a finished job is a conflict.
func (c *Client) CancelJob(ctx context.Context, id, reason string) (api.JobDetail, error) {
	return post[api.JobDetail](ctx, c, "/api/v1/jobs/"+esc(id)+"/cancel", struct {
		Reason string `json:"reason,omitempty"`
	}{reason})
}

// ResumeJob resumes a failed or cancelled job after its last successful stage. It does not
// retry if the outcome is unknown: check the job's state instead.
func (c *Client) ResumeJob(ctx context.Context, id string) (api.JobDetail, error) {
	return fetch[api.JobDetail](ctx, c, call{method: http.MethodPost, path: "/api/v1/jobs/" + esc(id) + "/resume", once: true})
}

// Attempts lists a job's attempts, oldest first.
func (c *Client) Attempts(ctx context.Context, jobID string) ([]api.Attempt, error) {
	return list[api.Attempt](ctx, c, "/api/v1/jobs/"+esc(jobID)+"/attempts", nil)
}

// Artifacts lists the artifacts of a job, with presigned URLs.
func (c *Client) Artifacts(ctx context.Context, jobID string) ([]api.StageArtifact, error) {
	out, err := list[api.StageArtifact](ctx, c, "/api/v1/jobs/"+esc(jobID)+"/artifacts", nil)
	for _, a := range out {
		c.links.remember(a.Artifact, func(ctx context.Context) ([]api.Artifact, error) {
			again, err := c.Artifacts(ctx, jobID)
			files := make([]api.Artifact, len(again))
			for i, a := range again {
				files[i] = a.Artifact
			}
			return files, err
		})
	}
	return out, err
}

// DeadLetters lists the dead letters of a job, or of all jobs if jobID is empty.
func (c *Client) DeadLetters(ctx context.Context, jobID string) ([]api.DeadLetter, error) {
	if jobID == "" {
		return list[api.DeadLetter](ctx, c, "/api/v1/dead-letters", nil)
	}
	return list[api.DeadLetter](ctx, c, "/api/v1/jobs/"+esc(jobID)+"/dead-letters", nil)
}

// PlanJob returns what a job would do if it were submitted. It fails for the same reasons as
// SubmitJob, except that the job needs no dataset.
func (c *Client) PlanJob(ctx context.Context, r api.PlanRequest) (api.JobPlan, error) {
	r.Workspace = cmp.Or(r.Workspace, c.workspace)
	return post[api.JobPlan](ctx, c, "/api/v1/plans", r)
}

// Metrics returns the curves of jobs for these metrics, or their losses if names is empty. Each has
// at most that many points.
func (c *Client) Metrics(ctx context.Context, jobs, names []string, points int) ([]api.Curve, error) {
	query := params("job", strings.Join(jobs, ","), "points", points, "name", strings.Join(names, ","))
	return list[api.Curve](ctx, c, "/api/v1/metrics", query)
}

// Compare compares two or more jobs.
func (c *Client) Compare(ctx context.Context, jobs []string) (api.Comparison, error) {
	return fetch[api.Comparison](ctx, c,
		call{method: http.MethodGet, path: "/api/v1/comparisons", query: params("job", strings.Join(jobs, ","))})
}

// JobFile writes a file of a job to w. The bytes come from the server, not from the object store.
func (c *Client) JobFile(ctx context.Context, job, name string, w io.Writer) error {
	return c.download(ctx, "/api/v1/jobs/"+esc(job)+"/files/"+strings.ReplaceAll(esc(name), "%2F", "/"), nil, w)
}
