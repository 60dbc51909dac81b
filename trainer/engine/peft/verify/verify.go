package verify

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/native"
	"github.com/tunemesh/tunemesh/trainer/engine/peft"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Options of Run.
type Options struct {
	Engine   contract.EngineManifest
	Devices  []string // empty: all devices of the engine
	Shape    string   // model for the speed test: a key of Shapes, or none
	Scratch  string   // folder for models; the caller deletes it
	Progress func(line string)
}

// Numbers of steps: to compare the losses, to warm up, and to time.
const agreeSteps, warmSteps, speedSteps = 20, 2, 5

// Run tests the engine. The report contains the failures of the devices; an error means that
// the test itself could not run.
func Run(ctx context.Context, o Options) (Report, error) {
	r := Report{Packages: o.Engine.Packages}
	kinds := o.Devices
	if len(kinds) == 0 {
		kinds = o.Engine.Devices
	}
	small := filepath.Join(o.Scratch, "small")
	if err := WriteModel(small, Tiny()); err != nil {
		return r, err
	}
	o.Progress("native: 20 steps with base_precision f32")
	want, _, err := losses(ctx, native.Open, spec(o, "cpu", small, Tiny(), "f32"), agreeSteps)
	if err != nil {
		return r, fmt.Errorf("engine verify: native: %w", err)
	}
	big := filepath.Join(o.Scratch, "big")
	if o.Shape != "none" {
		o.Progress("writing random weights in the shape of " + Shapes[o.Shape].name)
		if err := WriteModel(big, Shapes[o.Shape].config()); err != nil {
			return r, err
		}
	}
	for _, kind := range kinds {
		if !slices.Contains(o.Engine.Devices, kind) {
			return r, fmt.Errorf("engine verify: no %s device was found when the engine was installed (only %s): run tunemesh engine install peft again", kind, strings.Join(o.Engine.Devices, ", "))
		}
		d := Device{Kind: kind, Name: kind}
		for _, p := range precisions(kind) {
			if ctx.Err() != nil {
				return r, ctx.Err()
			}
			o.Progress(fmt.Sprintf("%s: 20 steps with base_precision %s", kind, p))
			d.Checks = append(d.Checks, check(ctx, o, &d, small, p, want))
		}
		for _, p := range speeds(kind) {
			if o.Shape == "none" || ctx.Err() != nil {
				continue
			}
			o.Progress(fmt.Sprintf("%s: speed of %s with base_precision %s", kind, Shapes[o.Shape].name, p))
			d.Speed = append(d.Speed, measure(ctx, o, kind, big, p))
		}
		r.Devices = append(r.Devices, d)
	}
	return r, ctx.Err()
}

// precisions returns the values of training.base_precision to test. On the CPU and on MPS,
// auto is the same as f32.
func precisions(kind string) []string {
	if kind == "cuda" {
		return []string{"f32", "auto", "bf16", "int8", "int4"}
	}
	return []string{"f32", "bf16", "int8", "int4"}
}

// speeds returns the precisions to measure.
func speeds(kind string) []string {
	if kind == "cuda" {
		return []string{"auto", "int8", "int4"}
	}
	return []string{"f32", "int4"}
}

// tolerance returns how much a loss may differ within 20 steps, in nats. On the CPU, the two
// engines differ only in the order of sums; a GPU also computes functions differently.
func tolerance(kind, precision string) float64 {
	switch {
	case precision == "f32" && kind == "cpu":
		return 2e-5
	case precision == "f32":
		return 1e-3
	case precision == "int4":
		return 0.1
	case precision == "int8":
		return 0.05
	}
	return 0.03
}

func check(ctx context.Context, o Options, d *Device, dir, precision string, want []float64) Check {
	c := Check{Precision: precision, Tolerance: tolerance(d.Kind, precision)}
	got, info, err := losses(ctx, open(o, d.Kind), spec(o, d.Kind, dir, Tiny(), precision), len(want))
	if err != nil {
		c.Fault = message(err)
		return c
	}
	d.Name, c.Arithmetic = info.Device, info.Arithmetic
	for i := range want {
		if math.IsNaN(got[i]) || math.IsInf(got[i], 0) { // JSON cannot represent these
			c.Fault = fmt.Sprintf("the loss of step %d is %v", i+1, got[i])
			return c
		}
		c.Worst = max(c.Worst, math.Abs(got[i]-want[i]))
	}
	c.FirstLoss, c.LastLoss = got[0], got[len(got)-1]
	switch {
	case c.Worst > c.Tolerance:
		c.Fault = fmt.Sprintf("the losses differ from native's by %.3g nats, more than %.3g", c.Worst, c.Tolerance)
	case !(c.LastLoss < c.FirstLoss):
		c.Fault = "the loss does not fall"
	}
	return c
}

// open returns a function that opens the engine peft on one kind of device.
func open(o Options, kind string) engine.Open {
	env := o.Engine
	env.Devices = []string{kind}
	return func(ctx context.Context, s engine.Spec) (engine.Engine, error) { return peft.OpenWith(ctx, s, env) }
}

func spec(o Options, kind, dir string, shape model.Config, precision string) engine.Spec {
	c := contract.Config{}.WithDefaults().Training
	c.Method, c.Rank, c.Alpha, c.TargetModules, c.BasePrecision = "lora", 16, 32, []string{"all-linear"}, precision
	s := engine.Spec{ModelName: "verify", ModelDir: dir, Shape: shape, Training: c, Seed: 1, ScratchDir: o.Scratch, MaxTokens: 4 * 128}
	if kind != "cpu" {
		s.Devices.GPUs = []int{0}
	}
	return s
}

// losses trains for a number of steps and returns the mean loss of each.
func losses(ctx context.Context, open engine.Open, s engine.Spec, steps int) (list []float64, d engine.Description, err error) {
	e, err := open(ctx, s)
	if err != nil {
		return nil, d, err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	for i := range steps {
		if ctx.Err() != nil {
			return nil, d, ctx.Err()
		}
		step := engine.Step{FirstMicro: uint64(2 * i), Rate: 0.005, MaxNorm: 1}
		for m := range uint64(2) {
			step.Micro = append(step.Micro, rows(4, 16, s.Shape.VocabSize, uint64(2*i)+m))
		}
		u, err := e.Step(step)
		if err != nil {
			return nil, d, err
		}
		list = append(list, u.LossSum/float64(u.Targets))
	}
	return list, e.Describe(), nil
}

// measure measures the speed and memory of one precision.
func measure(ctx context.Context, o Options, kind, dir, precision string) Speed {
	s := Speed{Shape: Shapes[o.Shape].name, Precision: precision}
	err := func() (err error) {
		shape := Shapes[o.Shape].config()
		e, err := open(o, kind)(ctx, spec(o, kind, dir, shape, precision))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, e.Close()) }()
		var seconds []float64
		for i := range warmSteps + speedSteps {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			began := time.Now()
			if _, err := e.Step(engine.Step{Micro: [][]model.Sequence{rows(4, 128, shape.VocabSize, uint64(i))},
				FirstMicro: uint64(i), Rate: 1e-4, MaxNorm: 1}); err != nil {
				return err
			}
			if i >= warmSteps {
				seconds = append(seconds, time.Since(began).Seconds())
			}
		}
		slices.Sort(seconds)
		s.TokensPerS, s.BaseBytes = 4*128/seconds[len(seconds)/2], e.Describe().BaseBytes
		if m, ok := e.(engine.Measurer); ok {
			s.PeakBytes, err = m.PeakBytes()
		}
		return err
	}()
	if err != nil {
		s.Fault = message(err)
	}
	return s
}

// message returns the text of an error with its hint.
func message(err error) string {
	var e *contract.Error
	if errors.As(err, &e) && e.Hint != "" {
		return e.Message + ": " + e.Hint
	}
	return err.Error()
}

// Scratch creates a temporary folder for Options.Scratch.
func Scratch() (string, error) { return os.MkdirTemp("", "tunemesh-verify-") }
