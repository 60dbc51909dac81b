package rest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/attempts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/secrets"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func (s *Server) detail(ctx context.Context, id string) (api.JobDetail, error) {
	return catalog.Job(s.view(ctx), s.Dispatch, id)
}

type getJobIn struct {
	ReadParams
	ID   string `path:"id" maxLength:"256"`
	Wait string `query:"wait" doc:"wait until the job has ended, at most this long (1m or less), and return it as it is then" example:"60s" maxLength:"32"`
}

func (s *Server) getJob(ctx context.Context, in *getJobIn) (*one[api.JobDetail], error) {
	wait := time.Duration(0)
	if in.Wait != "" {
		var err error
		if wait, err = time.ParseDuration(in.Wait); err != nil || wait < 0 || wait > maxWait {
			return nil, problem.Field("wait", "is %.100q, want a duration of at most 1m, such as 60s; repeat the request to wait longer", in.Wait)
		}
	}
	if err := s.awaitEnd(ctx, in.ID, wait); err != nil {
		return nil, err
	}
	d, err := s.detail(ctx, in.ID)
	s.hideData(ctx, in.ID, d.Stages)
	return &one[api.JobDetail]{d}, err
}

// hideData removes what the caller may not read from the outputs of stages.
func (s *Server) hideData(ctx context.Context, job string, stages []api.Stage) {
	if s.readsData(ctx, job) {
		return
	}
	for i := range stages {
		stages[i].Output = catalog.WithoutData(stages[i].Output)
	}
}

// awaitEnd returns once a job has ended, or after the wait.
func (s *Server) awaitEnd(ctx context.Context, id string, wait time.Duration) error {
	ctx, stop := s.whileLeading(ctx)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		changed := s.watchJob(id)
		job, err := s.view(ctx).Job(id)
		if err != nil || wait == 0 || job.State.Terminal() {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return nil
			}
			return problem.NotLeader() // another server leads now, or this one stops
		}
	}
}

var jobOrder = order[api.Job]{id: func(j api.Job) string { return j.ID }, usual: "-created_at", by: map[string]func(api.Job) string{
	"created_at": func(j api.Job) string { return when(j.CreatedAt) },
	"name":       func(j api.Job) string { return word(j.Name) },
	"state":      func(j api.Job) string { return word(j.State) },
	"priority":   func(j api.Job) string { return number(int64(j.Priority) + 100) },
}}

type listJobsIn struct {
	ListParams
	State     []string `query:"state" enum:"pending,running,succeeded,failed,cancelled" doc:"only jobs in one of these states, separated by commas"`
	Name      string   `query:"name" doc:"only jobs whose name contains this"`
	Label     []string `query:"label" doc:"only jobs with all of these labels, separated by commas: KEY=VALUE, or KEY for any value" example:"team=support"`
	Workspace string   `query:"workspace" doc:"only jobs of this workspace"`
	Owner     string   `query:"owner" doc:"only jobs of this owner, by id or name"`
	DatasetID string   `query:"dataset_id" doc:"only jobs on this dataset"`
	Model     string   `query:"model" doc:"only jobs with this base model"`
}

func (s *Server) listJobs(ctx context.Context, in *listJobsIn) (*listOut[api.JobSummary], error) {
	found, err := s.findJobs(ctx, in)
	if err != nil {
		return nil, err
	}
	view := s.view(ctx)
	items := make([]api.JobSummary, len(found.Body.Items))
	for i, job := range found.Body.Items {
		items[i] = s.live.Summary(ctx, view, job)
	}
	out := listed(items)
	out.Body.Next = found.Body.Next
	return out, nil
}

func (s *Server) findJobs(ctx context.Context, in *listJobsIn) (*listOut[api.Job], error) {
	filter := state.JobFilter{Workspace: in.Workspace, Owner: in.Owner, DatasetID: in.DatasetID, Model: in.Model, Name: in.Name}
	for _, name := range in.State {
		filter.States = append(filter.States, api.JobState(name))
	}
	for _, label := range in.Label {
		key, value, _ := strings.Cut(label, "=")
		filter.Labels = append(filter.Labels, [2]string{key, value})
	}
	if in.Sort != "" && in.Sort != jobOrder.usual {
		jobs, err := s.view(ctx).Jobs(filter, 0)
		if err != nil {
			return nil, err
		}
		return jobOrder.page(jobs, in.ListParams)
	}
	// The state has an index for the usual order, so it need not read all jobs for each page.
	if in.Cursor != "" {
		place, err := openCursor(in.Cursor, jobOrder.usual)
		if err != nil {
			return nil, err
		}
		at, id, _ := strings.Cut(place, "\x00")
		if filter.BeforeAt, err = time.Parse(sortableTime, at); err != nil || id == "" {
			return nil, problem.Field("cursor", "is not from this list")
		}
		filter.BeforeID = id
	}
	jobs, err := s.view(ctx).Jobs(filter, in.Limit+1)
	if err != nil {
		return nil, err
	}
	in.Cursor = ""
	return jobOrder.page(jobs, in.ListParams)
}

type cancelIn struct {
	IfMatch
	ID   string `path:"id" maxLength:"256"`
	Body *struct {
		Reason string `json:"reason,omitempty" maxLength:"1024"`
	}
}

func (s *Server) cancelJob(ctx context.Context, in *cancelIn) (*one[api.JobDetail], error) {
	command := state.CancelJob{JobID: in.ID, By: auth.Caller(ctx).Name, At: s.Clock().UTC()}
	if in.Body != nil {
		command.Reason = in.Body.Reason
	}
	return s.change(ctx, in.ID, in.guard(state.KindJob, in.ID, command))
}

type idIn struct {
	ID string `path:"id" maxLength:"256"`
}

type resumeIn struct {
	IfMatch
	ID string `path:"id" maxLength:"256"`
}

func (s *Server) resumeJob(ctx context.Context, in *resumeIn) (*one[api.JobDetail], error) {
	view := s.view(ctx)
	if j, err := view.Job(in.ID); err == nil {
		home := state.HomeOf(j.Workspace)
		stages, _ := view.Stages(in.ID)
		onGPU := slices.ContainsFunc(stages, func(st api.Stage) bool { return !st.State.Done() && st.Requires.GPUCount() > 0 })
		if err := s.quotas.CheckJob(view, home, onGPU); err != nil {
			return nil, err
		}
	}
	return s.change(ctx, in.ID, in.guard(state.KindJob, in.ID, state.ResumeJob{JobID: in.ID, By: auth.Caller(ctx).Name, At: s.Clock().UTC()}))
}

func (s *Server) change(ctx context.Context, id string, c state.Command) (*one[api.JobDetail], error) {
	if _, err := s.Raft.Apply(ctx, c); err != nil {
		return nil, err
	}
	return respond(s.detail(ctx, id))
}

var stageOrder = order[api.Stage]{id: func(st api.Stage) string { return st.Name }, by: map[string]func(api.Stage) string{
	"name":  func(st api.Stage) string { return st.Name },
	"state": func(st api.Stage) string { return word(st.State) },
}}

type listStagesIn struct {
	ListParams
	ID    string `path:"id" maxLength:"256"`
	State string `query:"state" enum:"pending,ready,running,succeeded,failed,cancelled,skipped" doc:"only stages in this state"`
}

func (s *Server) listStages(ctx context.Context, in *listStagesIn) (*listOut[api.Stage], error) {
	d, err := s.detail(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	s.hideData(ctx, in.ID, d.Stages)
	return stageOrder.page(only(d.Stages, func(st api.Stage) bool { return in.State == "" || string(st.State) == in.State }), in.ListParams)
}

var attemptOrder = order[api.Attempt]{id: func(a api.Attempt) string { return number(int64(a.Fence)) },
	by: map[string]func(api.Attempt) string{
		"placed_at": func(a api.Attempt) string { return when(a.PlacedAt) },
		"stage":     func(a api.Attempt) string { return a.Stage },
	}}

// inJobIn are the parameters of a list of what belongs to a job's stages.
type inJobIn struct {
	ListParams
	ID    string `path:"id" maxLength:"256"`
	Stage string `query:"stage" doc:"only those of this stage"`
}

func (s *Server) listAttempts(ctx context.Context, in *inJobIn) (*listOut[api.Attempt], error) {
	view := s.view(ctx)
	if _, err := view.Job(in.ID); err != nil {
		return nil, err
	}
	return attemptOrder.page(only(view.Attempts(in.ID), func(a api.Attempt) bool {
		return in.Stage == "" || a.Stage == in.Stage
	}), in.ListParams)
}

var artifactOrder = order[api.StageArtifact]{id: func(a api.StageArtifact) string { return a.Stage + "/" + a.Name },
	by: map[string]func(api.StageArtifact) string{
		"name": func(a api.StageArtifact) string { return a.Name },
		"size": func(a api.StageArtifact) string { return number(a.Size) },
	}}

func (s *Server) listArtifacts(ctx context.Context, in *inJobIn) (*listOut[api.StageArtifact], error) {
	stages, err := s.view(ctx).Stages(in.ID)
	if err != nil {
		return nil, err
	}
	var out []api.StageArtifact
	for _, st := range stages {
		if in.Stage != "" && st.Name != in.Stage {
			continue
		}
		for _, a := range st.Artifacts {
			if s.mayRead(ctx, in.ID, a) {
				if a, err = s.withURL(ctx, a); err != nil {
					return nil, err
				}
			}
			out = append(out, api.StageArtifact{Stage: st.Name, Artifact: a})
		}
	}
	return artifactOrder.page(out, in.ListParams)
}

// withURL returns an artifact with a presigned URL to read it.
func (s *Server) withURL(ctx context.Context, a api.Artifact) (api.Artifact, error) {
	var err error
	a.URL, err = s.Objects.PresignGet(ctx, a.Bucket, a.Key)
	return a, err
}

var deadLetterOrder = order[api.DeadLetter]{id: func(l api.DeadLetter) string { return number(int64(l.Fence)) },
	by: map[string]func(api.DeadLetter) string{
		"created_at": func(l api.DeadLetter) string { return when(l.CreatedAt) },
		"stage":      func(l api.DeadLetter) string { return l.Stage },
	}}

func ofStage(stage string) func(api.DeadLetter) bool {
	return func(l api.DeadLetter) bool { return stage == "" || l.Stage == stage }
}

func (s *Server) listJobDeadLetters(ctx context.Context, in *inJobIn) (*listOut[api.DeadLetter], error) {
	view := s.view(ctx)
	if _, err := view.Job(in.ID); err != nil {
		return nil, err
	}
	return deadLetterOrder.page(s.withInput(ctx, view, only(view.DeadLetters(in.ID), ofStage(in.Stage))), in.ListParams)
}

type deadLettersIn struct {
	ListParams
	Stage string `query:"stage" doc:"only those of this stage"`
}

func (s *Server) listDeadLetters(ctx context.Context, in *deadLettersIn) (*listOut[api.DeadLetter], error) {
	view := s.view(ctx)
	return deadLetterOrder.page(s.withInput(ctx, view, only(view.DeadLetters(""), ofStage(in.Stage))), in.ListParams)
}

// withInput adds the input of the last attempt to each dead letter, so that a user can
// reproduce it.
func (s *Server) withInput(ctx context.Context, view state.View, letters []api.DeadLetter) []api.DeadLetter {
	out := make([]api.DeadLetter, 0, len(letters))
	for _, l := range letters {
		if a, err := view.Attempt(l.Fence); err == nil {
			if input, _, err := attempts.Input(view, a); err == nil {
				input.Config, input.Stage.Config = secrets.Hide(input.Config), secrets.Hide(input.Stage.Config)
				if !s.readsData(ctx, l.JobID) {
					for stage, output := range input.PreviousOutput {
						input.PreviousOutput[stage] = catalog.WithoutData(output)
					}
				}
				l.Input = &input
			}
		}
		out = append(out, l)
	}
	return out
}
