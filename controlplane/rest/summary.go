package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/results"
)

// summarize returns what a list shows of a job. It includes what only the leader knows.
func (s *Server) summarize(ctx context.Context, view state.View, j api.Job) api.JobSummary {
	out := api.JobSummary{
		ID: j.ID, Workspace: j.Workspace, Name: j.Name, Labels: j.Labels, Deployment: j.Serves(), State: j.State, Reason: j.Reason, Priority: j.Priority, DatasetID: j.DatasetID, Model: j.Model,
		Owner: j.Owner, CreatedAt: j.CreatedAt, StartedAt: j.StartedAt, FinishedAt: j.FinishedAt, Stages: []api.StageSummary{}, Index: j.Index,
	}
	if d, err := view.Dataset(j.DatasetID); err == nil {
		out.DatasetName = d.Name
	}
	stages, err := view.Stages(j.ID)
	if err != nil {
		return out
	}
	for i := range stages {
		st := &stages[i]
		short := api.StageSummary{Name: st.Name, Kind: st.Kind, State: st.State, Attempt: st.Attempt, NodeID: st.NodeID, StartedAt: st.StartedAt, FinishedAt: st.FinishedAt}
		if n, err := view.Node(st.NodeID); err == nil {
			short.NodeName = n.Name
		}
		if st.Error != nil {
			short.Error = st.Error.Message
		}
		switch st.State {
		case api.StageReady:
			short.WaitReason = s.Dispatch.WaitReason(j.ID, st.Name)
		case api.StageRunning:
			s.Dispatch.FillStage(st)
			short.MovesAt, short.WaitReason = st.MovesAt, st.WaitReason
			if p := s.running.of(ctx, s.Events, st); p != nil && (out.Progress == nil || p.UpdatedAt.After(out.Progress.UpdatedAt)) {
				out.Progress = p
			}
		}
		out.Stages = append(out.Stages, short)
	}
	if e, ok := results.EvaluationOf(stages); ok {
		out.Result = resultOf(e)
	}
	return out
}

func resultOf(e results.Evaluation) *api.JobResult {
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
