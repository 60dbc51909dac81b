package catalog

import (
	"cmp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/secrets"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/results"
)

// Leader has what is not in the replicated state.
type Leader interface {
	// WaitReason says why a stage that is ready has no node yet.
	WaitReason(job, stage string) string
	// FillStage says of a running stage whether its node is disconnected.
	FillStage(*api.Stage)
}

// stagesOf returns the stages of a job with what only the leader knows.
func stagesOf(view state.View, leader Leader, job string) ([]api.Stage, error) {
	stages, err := view.Stages(job)
	for i := range stages {
		switch st := &stages[i]; st.State {
		case api.StageReady:
			st.WaitReason = leader.WaitReason(job, st.Name)
		case api.StageRunning:
			leader.FillStage(st)
		}
	}
	return stages, err
}

// Job returns a job and its stages, without the secrets in their configs.
func Job(view state.View, leader Leader, id string) (api.JobDetail, error) {
	job, err := view.Job(id)
	if err != nil {
		return api.JobDetail{}, err
	}
	stages, err := stagesOf(view, leader, id)
	for i := range stages {
		stages[i].Config = secrets.Hide(stages[i].Config)
	}
	return api.JobDetail{Job: secrets.HideInJob(job), Stages: stages}, err
}

// Summary returns what a list shows of a job. progress returns that of a running stage, or nil.
func Summary(view state.View, leader Leader, j api.Job, progress func(*api.Stage) *api.JobProgress) api.JobSummary {
	dataset, _ := view.Dataset(j.DatasetID)   // it may be deleted
	stages, _ := stagesOf(view, leader, j.ID) // and so may the job, since it was listed
	out := api.JobSummary{
		ID: j.ID, Workspace: j.Workspace, Name: j.Name, Labels: j.Labels, Deployment: j.Serves(), State: j.State, Reason: j.Reason,
		Priority: j.Priority, DatasetID: j.DatasetID, DatasetName: dataset.Name, Model: j.Model, Owner: j.Owner, Index: j.Index,
		CreatedAt: j.CreatedAt, StartedAt: j.StartedAt, FinishedAt: j.FinishedAt, Stages: []api.StageSummary{}, Result: resultOf(stages),
	}
	for _, st := range stages {
		node, _ := view.Node(st.NodeID)
		short := api.StageSummary{Name: st.Name, Kind: st.Kind, State: st.State, Attempt: st.Attempt, NodeID: st.NodeID,
			NodeName: node.Name, StartedAt: st.StartedAt, FinishedAt: st.FinishedAt, MovesAt: st.MovesAt, WaitReason: st.WaitReason}
		if st.Error != nil {
			short.Error = st.Error.Message
		}
		if st.State == api.StageRunning {
			if p := progress(&st); p != nil && (out.Progress == nil || p.UpdatedAt.After(out.Progress.UpdatedAt)) {
				out.Progress = p
			}
		}
		out.Stages = append(out.Stages, short)
	}
	return out
}

// resultOf returns the verdict and the first score of a job's evaluation, or nil if there is none.
func resultOf(stages []api.Stage) *api.JobResult {
	e, ok := results.EvaluationOf(stages)
	if !ok {
		return nil
	}
	out := &api.JobResult{Outcome: string(e.Verdict.Outcome), Verdict: e.Verdict.Text}
	if list := e.Scores(); len(list) > 0 {
		first := list[0]
		out.Metric, out.Title, out.Tuned, out.Text = first.Key, first.Title, first.Value, first.Text()
		out.Base = e.Base[first.Key]
		if len(e.Comparisons) > 0 {
			out.Base = e.Comparisons[0].Base
		}
	}
	return out
}

// Compare returns the settings, data and scores in which jobs differ.
func Compare(view state.View, ids []string) (api.Comparison, error) {
	var jobs []api.JobDetail
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return api.Comparison{}, problem.Field("job", "names %s twice", id)
		}
		j, err := view.Job(id)
		if err != nil {
			return api.Comparison{}, err
		}
		stages, _ := view.Stages(id) // the job exists
		jobs = append(jobs, api.JobDetail{Job: secrets.HideInJob(j), Stages: stages})
	}
	return results.Compare(jobs), nil
}

// failedItems limits the number of failures that a group lists.
const failedItems = 100

// Failures returns the dead letters grouped by cause, the most frequent first.
func Failures(view state.View) (out []api.FailureGroup) {
	letters := view.DeadLetters("")
	slices.SortFunc(letters, func(a, b api.DeadLetter) int { return b.CreatedAt.Compare(a.CreatedAt) })
	type cause struct{ code, class, kind string }
	at := map[cause]int{}
	for _, d := range letters {
		job, _ := view.Job(d.JobID)
		stage, _ := view.Stage(d.JobID, d.Stage)
		node, _ := view.Node(d.NodeID)
		c := cause{d.Error.Code, d.Error.Class, stage.Kind}
		if _, known := at[c]; !known {
			at[c] = len(out)
			out = append(out, api.FailureGroup{Code: c.code, Class: c.class, Kind: c.kind,
				Message: d.Error.Message, Hint: d.Error.Hint, LastAt: d.CreatedAt})
		}
		g := &out[at[c]]
		g.Count, g.FirstAt = g.Count+1, d.CreatedAt
		if len(g.Items) < failedItems {
			g.Items = append(g.Items, api.FailedItem{JobID: d.JobID, JobName: job.Name, Stage: d.Stage, NodeID: d.NodeID,
				NodeName: node.Name, Message: d.Error.Message, At: d.CreatedAt})
		}
	}
	slices.SortStableFunc(out, func(a, b api.FailureGroup) int { return cmp.Compare(b.Count, a.Count) })
	return out
}
