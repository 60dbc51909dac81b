package export

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/stage/training/history"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// OutputKey is the key of Summary in the stage's output.
const OutputKey = "export"

// Names of artifacts.
const (
	MergedFolder = "merged"
	CurveFile    = "training_curve.png"
)

// Summary is the stage's output under OutputKey.
type Summary struct {
	Files  []FileCard        `json:"files"`
	Bytes  int64             `json:"bytes"` // of all files
	Parity map[string]Parity `json:"parity,omitempty"`
	DType  string            `json:"dtype,omitempty"` // of the merged model's matrices
}

// Run runs the stage.
func Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	e, err := newExporter(in, emit)
	if err != nil {
		return contract.Result{}, err
	}
	if err := e.run(ctx); err != nil {
		return contract.Result{}, err
	}
	return e.result(), nil
}

func newExporter(in contract.Input, emit *contract.Emitter) (*exporter, error) {
	c, err := in.JobConfig()
	if err != nil {
		return nil, err
	}
	files, err := tuned.Find(in)
	if err != nil {
		return nil, err
	}
	cfg, err := tuned.Config(files.Base)
	if err != nil {
		return nil, err
	}
	source := files.Base
	if files.Full != "" {
		source = files.Full
	}
	l, err := plan(source, cfg)
	if err != nil {
		return nil, err
	}
	e := &exporter{in: in, config: c, files: files, shape: cfg, layout: l, emit: emit,
		artifacts: map[string]contract.Artifact{}, speeds: map[string]float64{}}
	var prepared sample.Summary
	if in.Previous(sample.OutputKey, &prepared) == nil && prepared.Template != "" {
		if e.template, err = template.Open(files.Base, prepared.Template); err != nil {
			return nil, tuned.Unusable(err)
		}
	}
	e.asking = template.AskingFor(prepared.Task, prepared.Instruction)
	e.report = progress.New(emit, "bytes", e.total(), time.Now)
	e.card, err = newCard(in, c, files.Base, cfg, l.dtype)
	return e, err
}

// total returns how many bytes of weights are read and written. They are read twice for the
// reference, and each exported model is written and read back.
func (e *exporter) total() int64 {
	passes := 2
	if !e.config.Export.SkipMerged {
		passes += 2 * (1 + len(e.config.Export.GGUF))
	}
	return int64(passes) * e.layout.bytes
}

// exporter holds the state of the stage.
type exporter struct {
	in       contract.Input
	config   contract.Config
	files    tuned.Files
	shape    model.Config
	layout   layout
	template *template.Template // chat template used in training; nil for plain texts
	asking   template.Asking    // what the training added to each question
	emit     *contract.Emitter
	report   *progress.Reporter
	card     Card

	artifacts map[string]contract.Artifact
	done      int64              // bytes, for the progress
	speeds    map[string]float64 // MB of weights per second, by format
	seconds   float64
}

func (e *exporter) run(ctx context.Context) error {
	defer e.report.Steady()()
	p, effect, err := e.prepare(ctx)
	if err != nil {
		return err
	}
	if !e.config.Export.SkipMerged {
		if err := e.merge(ctx, p, effect); err != nil {
			return err
		}
		for _, format := range e.config.Export.GGUF {
			if err := e.writeGGUF(ctx, format, p); err != nil {
				return err
			}
		}
	}
	if err := e.writeAdapter(ctx, p); err != nil {
		return err
	}
	if err := e.modelfile(p); err != nil {
		return err
	}
	if err := e.curve(); err != nil {
		return err
	}
	if err := e.describe(); err != nil {
		return err
	}
	e.seconds = e.report.End(e.total())
	return nil
}

// prepare returns the reference for all exported files, and the largest change of a logit by the
// training. Only one block of one model is in memory at a time.
func (e *exporter) prepare(ctx context.Context) (*reference, float64, error) {
	samples, err := someSamples(e.in)
	if err != nil {
		return nil, 0, err
	}
	list := probes(samples, e.shape)
	p := &reference{probes: list, bound: limits[e.layout.dtype], pass: e.pass}
	if p.tok, _, err = tuned.Tokenizer(e.files.Base); err != nil {
		return nil, 0, err
	}
	p.render()
	if err := e.askAsTrained(p, samples); err != nil {
		return nil, 0, err
	}
	before, err := e.compute(ctx, e.files.StreamBase, list)
	if err != nil {
		return nil, 0, err
	}
	if p.want, err = e.compute(ctx, e.files.StreamTuned, list); err != nil {
		return nil, 0, err
	}
	return p, compare(len(list), e.layout.dtype, p.bound, p.want, before).MaxDelta, nil
}

// compute opens a model, computes its logits and closes it.
func (e *exporter) compute(ctx context.Context, open func() (*tuned.Stream, error), list []model.Probe) ([][]float32, error) {
	s, err := open()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	s.Progress = e.pass()
	out, err := s.Logits(ctx, list)
	if err != nil {
		return nil, fmt.Errorf("export: parity: %w", err)
	}
	e.step(e.layout.bytes)
	return out, nil
}

// merge writes the merged model and checks that it matches the tuned model.
func (e *exporter) merge(ctx context.Context, p *reference, effect float64) error {
	dir := filepath.Join(e.in.OutputDir, MergedFolder)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	began := time.Now()
	if err := e.writeMerged(ctx, dir, p); err != nil {
		return err
	}
	e.speeds[MergedFolder] = float64(e.layout.bytes) / 1e6 / time.Since(began).Seconds()
	drift, err := p.checkFolder(ctx, dir, e.layout.dtype)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	drift.TrainedDelta = effect
	e.card.Parity[MergedFolder] = drift
	e.logParity(MergedFolder, drift)
	e.warnIfRounded(drift)
	e.step(e.layout.bytes)
	e.artifacts[MergedFolder] = contract.Artifact{Path: MergedFolder, Place: contract.PlaceMerged}
	return nil
}

// writeMerged writes the folder with the merged model.
func (e *exporter) writeMerged(ctx context.Context, dir string, p *reference) error {
	s, err := e.files.StreamTuned()
	if err != nil {
		return err
	}
	defer s.Close()
	before := e.done
	if err := e.layout.writeWeights(ctx, s, dir, func(n int64) { e.report.At(before + n) }); err != nil {
		return err
	}
	e.step(e.layout.bytes)
	var stop []string
	if e.template != nil {
		stop = e.template.Stop()
	}
	return writeFiles(e.files.Base, dir, p.jinja, stop, e.layout.dtype)
}

// pass returns a function that reports the progress of computing with a model, block by block.
func (e *exporter) pass() func() {
	before, blocks := e.done, int64(0)
	return func() {
		blocks++
		e.report.At(before + e.layout.bytes*blocks/int64(e.shape.NumLayers))
	}
}

// step advances the progress.
func (e *exporter) step(bytes int64) {
	e.done += bytes
	e.report.At(e.done)
}

// warnIfRounded warns if rounding to the number format loses much of the training's effect.
func (e *exporter) warnIfRounded(p Parity) {
	if p.MaxDelta > p.TrainedDelta/2 {
		e.emit.Warn("LOST_IN_ROUNDING", fmt.Sprintf("rounding to %s loses much of the training: the merged model's logits are off by up to %.3g, but the training changed them by only %.3g",
			weights.TorchNames[e.layout.dtype], p.MaxDelta, p.TrainedDelta),
			map[string]any{"hint": "use the base model with the adapter, which has full precision"})
	}
}

// logParity logs how closely an exported file matches the tuned model.
func (e *exporter) logParity(what string, p Parity) {
	words := fmt.Sprintf("%s matches the tuned model: same top token at %.1f %% of %d positions, logits differ by up to %.3g, KL divergence up to %.3g nats, mean %.3g",
		what, 100*p.SameTop, p.Positions, p.MaxDelta, p.MaxKL, p.MeanKL)
	fields := map[string]any{"file": what, "max_delta_logit": p.MaxDelta, "max_kl": p.MaxKL, "mean_kl": p.MeanKL, "same_top": p.SameTop}
	if p.Judge != nil {
		words += fmt.Sprintf("; checked with %s: mean KL divergence %.3g nats, same top token at %.1f %%",
			p.Judge.Program, p.Judge.MeanKL, 100*p.Judge.SameTop)
	}
	if note := otherBlocks(p); note != "" {
		words += "; " + note
		fields["types"] = p.Types
	}
	e.emit.Emit(contract.Event{Level: contract.LevelMetric, Message: words, Fields: fields})
}

// otherBlocks describes the matrices that have another format, because their rows are not a multiple of the block size.
func otherBlocks(p Parity) string {
	n, all := 0, 0
	for name, k := range p.Types {
		all += k
		if p.DType == "Q4_K_M" && name != "Q4_K" && name != "Q6_K" || p.DType == "Q8_0" && name != "Q8_0" {
			n += k
		}
	}
	if n == 0 {
		return ""
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(p.Types)) {
		list = append(list, fmt.Sprintf("%d %s", p.Types[name], name))
	}
	return fmt.Sprintf("%d of %d matrices have another format, as in llama.cpp, because their rows are not a multiple of the block size (%s)", n, all, strings.Join(list, ", "))
}

// curve draws the training curve, if the pipeline has a training log.
func (e *exporter) curve() error {
	f, err := e.in.FindName(history.FileName)
	if err != nil {
		e.emit.Warn("NO_TRAINING_LOG", "no training curve: no earlier stage made the artifact "+history.FileName, nil)
		return nil
	}
	log, err := history.Read(f.Path)
	if err != nil {
		return err
	}
	if err := Curve(log, "Training of "+e.in.RunID, filepath.Join(e.in.OutputDir, CurveFile)); err != nil {
		return fmt.Errorf("export: training curve: %w", err)
	}
	e.artifacts[CurveFile] = contract.Artifact{Path: CurveFile}
	return nil
}

// describe writes the README and then the card, which has the hashes of all other files.
func (e *exporter) describe() error {
	tuning := "LoRA"
	if e.files.Full != "" {
		tuning = "full fine-tuning"
	}
	name := ""
	if e.template != nil {
		name = e.template.Name()
	}
	if name == template.OwnName {
		name = "the base model's own"
	}
	text := []byte(e.card.readme(tuning, name))
	paths := []string{filepath.Join(e.in.OutputDir, ReadmeFile)}
	if _, ok := e.artifacts[MergedFolder]; ok {
		paths = append(paths, filepath.Join(e.in.OutputDir, MergedFolder, ReadmeFile))
	}
	for _, path := range paths {
		if err := os.WriteFile(path, text, 0o644); err != nil {
			return fmt.Errorf("export: %w", err)
		}
	}
	e.artifacts[ReadmeFile] = contract.Artifact{Path: ReadmeFile}
	names, err := copyLicense(e.files.Base, e.in.OutputDir)
	if err != nil {
		return err
	}
	for _, name := range names {
		e.artifacts[name] = contract.Artifact{Path: name}
	}
	if e.card.Files, err = hashFiles(e.in.OutputDir); err != nil {
		return err
	}
	if err := atomicfile.WriteJSON(filepath.Join(e.in.OutputDir, CardFile), e.card); err != nil {
		return fmt.Errorf("export: model card: %w", err)
	}
	e.artifacts[CardFile] = contract.Artifact{Path: CardFile}
	return nil
}

func (e *exporter) result() contract.Result {
	s := Summary{Files: e.card.Files, Parity: e.card.Parity, DType: weights.TorchNames[e.layout.dtype]}
	for _, f := range s.Files {
		s.Bytes += f.Size
	}
	metrics := map[string]float64{"bytes": float64(s.Bytes), "mb_per_second": float64(s.Bytes) / 1e6 / e.seconds}
	for form, speed := range e.speeds {
		metrics[form+"_mb_per_second"] = speed
	}
	if p, ok := s.Parity[MergedFolder]; ok {
		metrics["max_delta_logit"], metrics["max_kl"] = p.MaxDelta, p.MaxKL
	}
	for _, format := range e.config.Export.GGUF {
		if p, ok := s.Parity[e.ggufName(format)]; ok {
			metrics[format+"_mean_kl"], metrics[format+"_same_top"] = p.MeanKL, p.SameTop
		}
	}
	output := map[string]any{OutputKey: s}
	return contract.Result{Output: output, Artifacts: e.artifacts, Metrics: metrics}
}
