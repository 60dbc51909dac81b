package view

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// State is the known state of a job.
type State struct {
	Job api.JobDetail
	// LastSeq is the sequence number of the latest applied event.
	LastSeq uint64
	// Trouble says why there are no updates; empty without problems.
	Trouble string

	nodes  []api.Node
	stages map[string]*stageView
	last   *api.Event // latest event with a text

	curves   map[string]*curve // by stage
	measured string            // the stage with the latest loss
}

// stageView holds the progress of a stage's current attempt, from its events.
type stageView struct {
	attempt  int
	progress *api.Progress
	loss     *float64
	rate     *float64
	measured time.Time // time of the latest progress
}

// SetJob updates the job's document. It ignores a document older than the current one.
func (s *State) SetJob(job api.JobDetail) {
	if job.Index >= s.Job.Index {
		s.Job = job
	}
}

// Apply applies an event. It ignores events that were already applied, so a stream can
// be replayed.
func (s *State) Apply(e api.Event) {
	if e.Seq != 0 && e.Seq <= s.LastSeq {
		return
	}
	s.LastSeq = max(s.LastSeq, e.Seq)
	if e.Stage != "" {
		s.stage(e.Stage).apply(e)
		if e.Loss != nil {
			s.addLoss(e)
		}
	}
	if Readable(e) {
		s.last = &e
	}
}

// Readable reports whether an event has a text besides metrics.
func Readable(e api.Event) bool {
	return (e.Type != api.EventMetric || e.Message != "") && text(e, false) != ""
}

func (s *State) stage(name string) *stageView {
	if s.stages == nil {
		s.stages = map[string]*stageView{}
	}
	if s.stages[name] == nil {
		s.stages[name] = &stageView{}
	}
	return s.stages[name]
}

func (v *stageView) apply(e api.Event) {
	if e.Attempt > v.attempt { // discard the progress of earlier attempts
		*v = stageView{attempt: e.Attempt}
	}
	if e.Attempt < v.attempt && e.Attempt != 0 {
		return
	}
	if e.Progress != nil {
		v.progress, v.measured = e.Progress, e.Timestamp
	}
	if e.Loss != nil {
		v.loss = e.Loss
	}
	if e.SamplesPerSec != nil {
		v.rate = e.SamplesPerSec
	}
}

// addLoss adds a measurement to the stage's curve.
func (s *State) addLoss(e api.Event) {
	if s.curves == nil {
		s.curves = map[string]*curve{}
	}
	if s.curves[e.Stage] == nil {
		s.curves[e.Stage] = &curve{}
	}
	step := int64(-1)
	if e.Step != nil {
		step = *e.Step
	}
	s.curves[e.Stage].add(step, *e.Loss)
	s.measured = e.Stage
}

// Losses returns the loss curve of the stage with the latest measurement.
func (s *State) Losses() []float64 {
	c := s.curves[s.measured]
	if c == nil {
		return nil
	}
	return c.values()
}

// Waiting describes why a stage is waiting, or returns "" if it is not.
func Waiting(job api.JobDetail, stage api.Stage, now time.Time) string {
	switch stage.State {
	case api.StagePending:
		var names []string
		for _, before := range stage.After {
			for _, other := range job.Stages {
				if other.Name == before && !other.State.Done() {
					names = append(names, before)
				}
			}
		}
		if len(names) == 0 {
			return ""
		}
		return "waiting for " + join(names)
	case api.StageReady:
		if stage.NotBefore != nil && stage.NotBefore.After(now) {
			return "retry in " + human.Duration(stage.NotBefore.Sub(now))
		}
		if stage.WaitReason != "" {
			return stage.WaitReason
		}
		return "waiting for a node"
	case api.StageRunning:
		return cmp.Or(silence(stage, now), stage.WaitReason)
	}
	return ""
}

// silence describes what happens to a stage whose node is disconnected.
func silence(stage api.Stage, now time.Time) string {
	if stage.SilentSince == nil || stage.MovesAt == nil {
		return ""
	}
	return fmt.Sprintf("%s has been silent for %s. If it does not return, the stage continues on another node in %s. To move it now: tunemesh node remove --force %s",
		stage.NodeID, human.Duration(now.Sub(*stage.SilentSince)), human.Duration(max(0, stage.MovesAt.Sub(now))), stage.NodeID)
}

func join(names []string) string {
	switch len(names) {
	case 1:
		return names[0]
	case 2:
		return names[0] + " and " + names[1]
	}
	return names[0] + ", " + join(names[1:])
}
