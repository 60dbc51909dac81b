package evaluation

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Run runs the stage.
func Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	c, err := in.JobConfig()
	if err != nil {
		return contract.Result{}, err
	}
	files, err := tuned.Find(in)
	if err != nil {
		return contract.Result{}, err
	}
	m, err := readInputs(in, c, files, emit)
	if err != nil {
		return contract.Result{}, err
	}
	if err := m.relate(ctx, in); err != nil {
		return contract.Result{}, err
	}
	answered, shown := m.choose()
	work := int64(2 * (len(m.samples) + len(answered)))
	var t training.Summary
	_ = in.Previous(training.OutputKey, &t) // another stage may have made the model
	e := &evaluation{m: m, answered: answered, emit: emit, report: progress.New(emit, "samples", work, time.Now)}
	if e.models, err = m.models(in, files, t, emit); err != nil {
		return contract.Result{}, err
	}
	defer e.models.close()
	emit.Info(fmt.Sprintf("evaluating both models on %d samples from %s", len(m.samples), m.split), nil)

	base, err := e.measure(ctx, baseModel)
	if err != nil {
		return contract.Result{}, err
	}
	tunedResult, err := e.measure(ctx, tunedModel)
	if err != nil {
		return contract.Result{}, err
	}
	r := m.conclude(base, tunedResult, t, answered, shown)
	if r.Verdict.Outcome == contract.OutcomeCollapsed {
		e.emit.Warn(contract.CodeModelCollapsed, r.Verdict.Text, nil)
	} else {
		e.emit.Info(r.Verdict.Text, map[string]any{"outcome": r.Verdict.Outcome})
	}
	if err := writeExtremes(filepath.Join(in.OutputDir, SamplesFile), r.Extremes); err != nil {
		return contract.Result{}, err
	}
	seconds := e.report.End(work)
	if err := atomicfile.WriteJSON(filepath.Join(in.OutputDir, MetricsFile), r); err != nil {
		return contract.Result{}, fmt.Errorf("write metrics: %w", err)
	}
	metrics := map[string]float64{
		"base_loss": r.Base.Loss, "tuned_loss": r.Tuned.Loss, "samples_per_second": float64(2*len(m.samples)) / seconds,
	}
	for name, s := range map[string]Scores{"base": r.Base, "tuned": r.Tuned} {
		if s.Classification != nil {
			metrics[name+"_accuracy"], metrics[name+"_macro_f1"] = s.Accuracy, s.MacroF1
		}
		if s.Generation != nil {
			g := s.Generation
			metrics[name+"_exact_match"], metrics[name+"_token_f1"], metrics[name+"_bleu"] = g.ExactMatch, g.TokenF1, g.BLEU
			metrics[name+"_rouge_1"], metrics[name+"_rouge_2"], metrics[name+"_rouge_l"] = g.Rouge1, g.Rouge2, g.RougeL
		}
	}
	for _, c := range r.Comparisons {
		if strings.HasPrefix(c.Metric, "reward_") {
			metrics[c.Metric] = c.Tuned
		}
	}
	return contract.Result{
		Output:    map[string]any{OutputKey: r.brief()},
		Artifacts: map[string]contract.Artifact{MetricsFile: {Path: MetricsFile}, SamplesFile: {Path: SamplesFile}},
		Metrics:   metrics,
	}, nil
}

// evaluation holds the state of the stage.
type evaluation struct {
	m        *inputs
	models   models
	answered []int
	emit     *contract.Emitter
	report   *progress.Reporter
	done     int64
}

// measured holds the results of a model.
type measured struct {
	scores    Scores
	predicted []int          // labels, classification only
	logprobs  [][]float64    // of every label, by sample; classification only
	answers   map[int]string // by sample
	perSample *perSample
	answered  *answerScores // only for tasks that are scored by answers
	preferred *preferred    // only for preference data

	calibrated bool    // predicted is from calibrated
	plain      float64 // accuracy without that
}

// measure opens a model and scores it.
func (e *evaluation) measure(ctx context.Context, name string) (measured, error) {
	mod, err := e.models.open(ctx, name)
	if err != nil {
		return measured{}, err
	}
	defer e.report.Steady()()
	at := func(n int) {
		e.done += int64(n)
		e.report.At(e.done)
	}
	out, err := e.m.score(ctx, mod, at)
	if err != nil {
		return measured{}, err
	}
	if name == baseModel {
		if err := e.m.calibrate(&out); err != nil {
			return measured{}, err
		}
	}
	if out.answers, err = e.m.generate(ctx, mod, e.answered, at); err != nil {
		return measured{}, err
	}
	fields := map[string]any{"model": name, "loss": out.scores.Loss, "perplexity": out.scores.Perplexity}
	words := fmt.Sprintf("%s model: loss %.4f", name, out.scores.Loss)
	if c := out.scores.Classification; c != nil {
		words += fmt.Sprintf(", accuracy %.1f %%, macro F1 %.3f", 100*c.Accuracy, c.MacroF1)
		fields["accuracy"], fields["macro_f1"] = c.Accuracy, c.MacroF1
	} else if len(out.answers) > 0 {
		out.answered = e.m.compare(out.answers)
		g := out.answered.generation()
		out.scores.Generation = g
		out.rank(len(e.m.samples))
		words += fmt.Sprintf(", exact match %.1f %%, token F1 %.3f, ROUGE-L %.3f, BLEU %.1f", 100*g.ExactMatch, g.TokenF1, g.RougeL, g.BLEU)
		fields["exact_match"], fields["token_f1"], fields["rouge_l"], fields["bleu"] = g.ExactMatch, g.TokenF1, g.RougeL, g.BLEU
	}
	e.emit.Emit(contract.Event{Level: contract.LevelMetric, Message: words, Fields: fields})
	return out, nil
}

// conclude builds the report from the results of both models.
func (m *inputs) conclude(base, tuned measured, t training.Summary, answered, shown []int) Report {
	r := Report{Task: m.summary.Task, LeftOut: m.leftOut, Answers: []Answer{}}
	r.Base, r.Tuned = base.scores, tuned.scores
	if base.calibrated {
		r.Notes = append(r.Notes, fmt.Sprintf("The base model does not know the labels and prefers short and common ones. Its results are corrected for that, which raises its accuracy from %.1f %% to %.1f %%.", 100*base.plain, 100*r.Base.Accuracy))
	}
	b := m.baseline(answered)
	r.TestSamples, r.Split, r.Baseline, r.Comparisons = len(m.samples), m.split, b.text, m.comparisons(base, tuned, b, false)
	r.Verdict = m.verdict(r.Comparisons, base, tuned, b, t)
	if n := m.knows(); n > 0 {
		r.Notes = append(r.Notes,
			fmt.Sprintf("%s nearly the same as a training sample. A model can remember them, so the verdict must also hold for the others.", human.Many(int64(n), "test sample is", "test samples are")))
	}
	r.Extremes = m.extremes(base, tuned)
	for _, i := range shown {
		s := &m.samples[i]
		a := Answer{Row: s.Row, Input: s.Input, Target: m.want(s), Base: base.answers[i], Tuned: tuned.answers[i]}
		if m.labels != nil {
			a.BaseLabel, a.TunedLabel = m.summary.Labels[base.predicted[i]], m.summary.Labels[tuned.predicted[i]]
		}
		r.Answers = append(r.Answers, a)
	}
	return r
}
