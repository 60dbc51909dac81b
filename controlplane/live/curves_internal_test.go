package live

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

func TestThinnedCurvesKeepTheirEndsAndExtremes(t *testing.T) {
	const n = 100_000
	var c api.Curve
	for i := range n {
		c.Steps, c.Times, c.Epochs = append(c.Steps, int64(i+1)), append(c.Times, float64(i)), append(c.Epochs, 0)
		c.Values = append(c.Values, 3*math.Exp(-float64(i)/n)+0.1*math.Sin(float64(i)))
	}
	c.Values[41_234], c.Values[77_777] = 50, -50 // a spike of one step each
	for _, points := range []int{4, 5, 500, 9999} {
		out := thin(c, points)
		if len(out.Values) > points || len(out.Values) < points/2 ||
			len(out.Steps) != len(out.Values) || len(out.Times) != len(out.Values) || len(out.Epochs) != len(out.Values) {
			t.Errorf("%d points, want at most %d", len(out.Values), points)
		}
		if !slices.IsSorted(out.Steps) || out.Steps[0] != 1 || out.Steps[len(out.Steps)-1] != n {
			t.Errorf("%d points: steps %d to %d", points, out.Steps[0], out.Steps[len(out.Steps)-1])
		}
		if slices.Max(out.Values) != 50 || slices.Min(out.Values) != -50 {
			t.Errorf("%d points: a spike is lost", points)
		}
	}
	if out := thin(c, n); len(out.Values) != n {
		t.Errorf("a short curve has %d points", len(out.Values))
	}
}

// The evaluation reports the loss of each whole model in the fields of an event. In the curve, those two
// points hid the training.
func TestAModelsLossIsNoPointOfTheTrainingCurve(t *testing.T) {
	j := jobCurves{byKey: map[curveKey]*api.Curve{}}
	loss, step := 2.5, int64(10)
	j.add(api.Event{Type: api.EventMetric, Stage: "training", Fence: 1, Step: &step, Loss: &loss})
	j.add(api.Event{Type: api.EventMetric, Stage: "evaluation", Fence: 2, Fields: []byte(`{"model":"base","loss":6.1,"perplexity":450}`)})
	var names []string
	for _, c := range j.curves {
		names = append(names, c.Stage+" "+c.Name)
	}
	if want := []string{"training loss", "evaluation perplexity"}; !slices.Equal(names, want) {
		t.Errorf("the curves are %q, want %q", names, want)
	}
}

func TestAFloodOfMetricsTakesLimitedMemory(t *testing.T) {
	t.Parallel()
	const events = 400_000
	j := jobCurves{byKey: map[curveKey]*api.Curve{}}
	for i := range events {
		v := 1.0
		if i == 1234 {
			v = 50
		}
		j.add(api.Event{Type: api.EventMetric, Loss: &v, EvalLoss: &v, LearningRate: &v, SamplesPerSec: &v, TokensPerSec: &v, GradNorm: &v})
	}
	kept := 0
	for _, c := range j.curves {
		kept += len(c.Values)
		if c.Total != events || c.Steps[0] != 1 || c.Steps[len(c.Steps)-1] != events || slices.Max(c.Values) != 50 {
			t.Errorf("%s has lost its total, an end or its spike", c.Name)
		}
	}
	if kept > maxCurvePoints {
		t.Errorf("one job keeps %d points, more than all together may have", kept)
	}
}

func TestAFloodOfLongTextsLeavesTheCurveCache(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 60_000)
	for name, event := range map[string]func(i int) api.Event{
		"warnings": func(int) api.Event { return api.Event{ErrorCode: "X", Message: long} },
		"names": func(i int) api.Event {
			return api.Event{Type: api.EventMetric, Fields: fmt.Appendf(nil, `{"%d%s":1}`, i, long)}
		},
	} {
		cache := newCurveCache()
		for job := range 10 { // 12 MB each
			j := cache.of(fmt.Sprint(job))
			j.byKey = map[curveKey]*api.Curve{}
			for i := range maxNotes {
				j.add(event(i))
			}
		}
		if len(cache.byJob) == 10 {
			t.Errorf("the cache keeps 120 MB of %s", name)
		}
	}
}
