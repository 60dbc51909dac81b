package metrics

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// An alert about a slow training run used to last until the job had ended, even if it was fast
// again after a minute.
func TestAProblemOfATrainingRunEndsWhenTheStageSaysSo(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := NewEvents(nil, time.Now)
	registry.MustRegister(m.Collectors()...)
	for _, c := range []struct {
		level string
		want  float64
	}{{api.LevelWarn, 1}, {api.LevelInfo, 0}, {api.LevelWarn, 1}} {
		m.Observe([]api.Event{{JobID: "j", Level: c.level, ErrorCode: contract.CodeStepStalled}})
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "training_divergence" && f.GetMetric()[0].GetGauge().GetValue() != c.want {
				t.Errorf("after an event of level %s: %v, want %v", c.level, f.GetMetric(), c.want)
			}
		}
	}
}
