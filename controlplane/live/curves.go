package live

import (
	lru "container/list"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// maxCurvePoints limits the number of points of all cached jobs: about 80 MB.
	maxCurvePoints = 2_000_000
	// maxJobPoints limits those of one job, and those of one response. A stage can report any number.
	maxJobPoints = maxCurvePoints / 2
	// pointBytes is the memory of a point.
	pointBytes = 40
	// maxCurves limits the number of metrics and attempts of a job.
	maxCurves = 1000
	// maxNotes limits the number of warnings and errors that are kept of a job.
	maxNotes = 200
)

// curveCache keeps the metrics of the jobs that were requested last, so that only new events are
// read for the next request.
type curveCache struct {
	mu     sync.Mutex
	byJob  map[string]*lru.Element // values are *jobCurves
	recent *lru.List               // most recently used first
}

func newCurveCache() *curveCache {
	return &curveCache{byJob: map[string]*lru.Element{}, recent: lru.New()}
}

// jobCurves has the metrics of a job up to an event.
type jobCurves struct {
	job string

	mu         sync.Mutex
	generation string // of the event stream
	after      uint64
	curves     []*api.Curve
	notes      []api.Event // with an error code
	byKey      map[curveKey]*api.Curve
	points     int
	textBytes  int // of notes and names
}

type curveKey struct {
	fence uint64
	name  string
}

// of returns a job's entry, which is empty if it is new, and drops others that take too much memory.
func (c *curveCache) of(job string) *jobCurves {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byJob[job]
	if e == nil {
		e = c.recent.PushFront(&jobCurves{job: job})
		c.byJob[job] = e
	}
	c.recent.MoveToFront(e)
	total := 0
	for at := c.recent.Front(); at != nil; {
		next := at.Next()
		j := at.Value.(*jobCurves)
		if j.mu.TryLock() { // otherwise it is being read
			total += j.points + j.textBytes/pointBytes + 100
			j.mu.Unlock()
		}
		if total > maxCurvePoints && at != e {
			c.recent.Remove(at)
			delete(c.byJob, j.job)
		}
		at = next
	}
	return e.Value.(*jobCurves)
}

// Curves returns the named curves of some jobs, by default the losses. Each has at most the given number of
// points, or fewer if the response would be too large. It fails if a job is not in the view.
func (h *Hub) Curves(ctx context.Context, view state.View, jobs, names []string, points int) (out []api.Curve, err error) {
	if jobs, names = distinct(jobs), distinct(names); len(names) == 0 {
		names = []string{"loss", "eval_loss"}
	}
	for _, job := range jobs {
		if _, err := view.Job(job); err != nil {
			return nil, err
		}
		list, _, err := h.CurvesAndNotes(ctx, job, names, points)
		if err != nil {
			return nil, err
		}
		for _, c := range list {
			out = append(out, thin(c, max(4, maxJobPoints/len(jobs)/len(list))))
		}
	}
	return out, nil
}

// distinct returns a short list without its repetitions, each of which would make the response larger.
func distinct(list []string) (out []string) {
	for _, item := range list {
		if !slices.Contains(out, item) {
			out = append(out, item)
		}
	}
	return out
}

// CurvesAndNotes returns the thinned curves of one job, and its warnings and errors that have a code. The
// caller checks who may see them.
func (h *Hub) CurvesAndNotes(ctx context.Context, job string, names []string, points int) ([]api.Curve, []api.Event, error) {
	j := h.curves.of(job)
	j.mu.Lock()
	defer j.mu.Unlock()
	for {
		generation, err := h.c.Events.Generation(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		if generation != j.generation || j.byKey == nil { // events may have other numbers
			j.generation, j.after, j.curves, j.notes, j.byKey = generation, 0, nil, nil, map[curveKey]*api.Curve{}
			j.points, j.textBytes = 0, 0
		}
		list, err := h.c.Events.Read(ctx, job, j.after, 4*batchSize)
		if err != nil {
			return nil, nil, err
		}
		if len(list) == 0 {
			break
		}
		for _, e := range list {
			j.add(e)
		}
		j.after = list[len(list)-1].Seq
	}
	out := []api.Curve{}
	for _, name := range names {
		for _, c := range j.curves {
			if c.Name == name {
				out = append(out, thin(*c, points))
			}
		}
	}
	return out, slices.Clone(j.notes), nil
}

// add records the metrics of an event. Those of other programs are numbers in its fields. A field that
// has the name of a training figure is something else: the evaluation reports the loss of a whole model
// there, which is no point of the training run's curve.
func (j *jobCurves) add(e api.Event) {
	if e.ErrorCode != "" && len(j.notes) < maxNotes {
		j.notes = append(j.notes, e)
		text, _ := json.Marshal(e) // it was read from JSON
		j.textBytes += len(text)
	}
	figures := map[string]*float64{
		"loss": e.Loss, "eval_loss": e.EvalLoss, "learning_rate": e.LearningRate,
		"samples_per_sec": e.SamplesPerSec, "tokens_per_sec": e.TokensPerSec, "grad_norm": e.GradNorm,
	}
	for name, v := range figures {
		if v != nil {
			j.point(e, name, *v)
		}
	}
	if e.Type != api.EventMetric || len(e.Fields) == 0 {
		return
	}
	var fields map[string]any
	if json.Unmarshal(e.Fields, &fields) != nil {
		return
	}
	for name, v := range fields {
		if _, figure := figures[name]; figure {
			continue
		}
		if v, ok := v.(float64); ok {
			j.point(e, name, v)
		}
	}
}

func (j *jobCurves) point(e api.Event, name string, v float64) {
	key := curveKey{e.Fence, name}
	c := j.byKey[key]
	if c == nil {
		if len(j.curves) == maxCurves {
			return
		}
		c = &api.Curve{JobID: j.job, Name: strings.Clone(name), Stage: e.Stage, Attempt: e.Attempt, Fence: e.Fence, NodeID: e.NodeID}
		j.byKey[key] = c
		j.textBytes += 2 * len(name)
		j.curves = append(j.curves, c)
	}
	step, epoch := int64(c.Total+1), 0.0
	if e.Step != nil {
		step = *e.Step
	}
	if e.Epoch != nil {
		epoch = *e.Epoch
	}
	c.Total++
	j.points++
	c.Steps, c.Times = append(c.Steps, step), append(c.Times, float64(e.Timestamp.UnixMilli())/1000)
	c.Epochs, c.Values, c.Events = append(c.Epochs, epoch), append(c.Values, v), append(c.Events, e.Seq)
	if j.points > maxJobPoints {
		j.halve()
	}
}

// halve drops about half of the points of the long curves. Short ones stay as they are.
func (j *jobCurves) halve() {
	average := j.points / len(j.curves)
	j.points = 0
	for _, c := range j.curves {
		*c = thin(*c, max(len(c.Values), average)/2)
		j.points += len(c.Values)
	}
}

// thin returns a curve with at most that many points. It divides the curve into equal parts and keeps
// the lowest and the highest point of each, and both ends, so that no spike gets lost. This is M4
// (Jugel et al. 2014, "M4: A Visualization-Oriented Time Series Data Aggregation") without the first
// and last point of each part.
func thin(c api.Curve, points int) api.Curve {
	n := len(c.Values)
	if n <= points {
		c.Steps, c.Times, c.Epochs = slices.Clone(c.Steps), slices.Clone(c.Times), slices.Clone(c.Epochs)
		c.Values, c.Events = slices.Clone(c.Values), slices.Clone(c.Events)
		return c
	}
	keep := []int{0}
	parts := max((points-2)/2, 1)
	for i := range parts {
		from, to := 1+i*(n-2)/parts, 1+(i+1)*(n-2)/parts
		low, high := from, from
		for k := from; k < to; k++ {
			if c.Values[k] < c.Values[low] || math.IsNaN(c.Values[low]) {
				low = k
			}
			if c.Values[k] > c.Values[high] || math.IsNaN(c.Values[high]) {
				high = k
			}
		}
		if keep = append(keep, min(low, high)); low != high {
			keep = append(keep, max(low, high))
		}
	}
	keep = append(keep, n-1)
	out := c
	out.Steps, out.Times, out.Epochs, out.Values = pick(c.Steps, keep), pick(c.Times, keep), pick(c.Epochs, keep), pick(c.Values, keep)
	if len(c.Events) == n {
		out.Events = pick(c.Events, keep)
	}
	return out
}

func pick[T any](list []T, keep []int) []T {
	out := make([]T, len(keep))
	for i, k := range keep {
		out[i] = list[k]
	}
	return out
}
