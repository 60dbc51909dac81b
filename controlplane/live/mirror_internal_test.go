package live

import (
	"context"
	"log/slog"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

type remembers api.LeaderMemory

func (m remembers) Memory(context.Context) (api.LeaderMemory, error) { return api.LeaderMemory(m), nil }

// A read replica did not say why a stage waits in the queue of Nomad or Kubernetes.
func TestAReadReplicaKnowsWhyARunningStageWaits(t *testing.T) {
	leader := remembers{Stages: []api.StageMemory{{JobID: "j", Stage: "training", Fence: 7, WaitReason: "no free GPU"}}}
	m := &Mirror{Fetch: leader.Memory, Progress: &Progress{}, Log: slog.New(slog.DiscardHandler)}
	for fence, want := range map[uint64]string{7: "no free GPU", 8: ""} { // 8 is a newer attempt
		stage := api.Stage{JobID: "j", StageSpec: api.StageSpec{Name: "training"}, Fence: fence}
		if m.FillStage(&stage); stage.WaitReason != want {
			t.Errorf("attempt %d waits because of %q, want %q", fence, stage.WaitReason, want)
		}
	}
}
