// Package trial trains the bundled model for one step, to find out whether a machine computes correctly, and how
// fast. It knows nothing about the mesh.
package trial

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/native"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Child is the argument with which Run starts this program. The program must then call Main.
const Child = "doctor-step"

// Size and time limit of the trial training step.
const (
	stepRows, stepLength = 8, 128
	stepTime             = 60 * time.Second
)

// Result describes a training step of the bundled model.
type Result struct {
	Model        string  `json:"model"`
	Device       string  `json:"device"`
	Arithmetic   string  `json:"arithmetic"`
	Tokens       int     `json:"tokens"`
	Seconds      float64 `json:"seconds"`
	TokensPerSec float64 `json:"tokens_per_sec"`
	// LossBefore and LossAfter are the losses on the same batch, in nats per token.
	LossBefore float64 `json:"loss_before"`
	LossAfter  float64 `json:"loss_after"`
}

// Run trains the bundled model in a child process. If the child runs out of
// memory or hits an illegal instruction, this program survives and can report it.
func Run(ctx context.Context) (Result, error) {
	var out Result
	self, err := os.Executable()
	if err != nil {
		return out, fmt.Errorf("find the path of this program: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, self, Child)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	data, err := cmd.Output()
	switch {
	case ctx.Err() != nil:
		return out, fmt.Errorf("the training step did not finish within %s: %w", stepTime, ctx.Err())
	case err != nil:
		last := strings.TrimSpace(stderr.String())
		if i := strings.LastIndexByte(last, '\n'); i >= 0 && !strings.HasPrefix(last, "fatal") {
			last = last[i+1:]
		}
		return out, fmt.Errorf("%w: %.300s", err, last)
	}
	if err := json.Unmarshal(data, &out); err != nil {
		return out, fmt.Errorf("invalid output of the training step: %w", err)
	}
	return out, nil
}

// Main is the main function of the child. It prints a Result.
func Main(w io.Writer) int {
	r, err := step(context.Background())
	if err == nil {
		err = json.NewEncoder(w).Encode(r)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// step trains two LoRA updates on one batch. The first one is a warm-up, the second one is
// measured. If the loss does not fall, the machine computes incorrectly.
func step(ctx context.Context) (out Result, err error) {
	dir, err := bundled.Unpack(true)
	if err != nil {
		return out, err
	}
	defer os.RemoveAll(dir)
	data, err := os.ReadFile(filepath.Join(dir, "config.json"))
	if err != nil {
		return out, err
	}
	shape, err := model.ParseConfig(data)
	if err != nil {
		return out, err
	}
	c := contract.Config{}.WithDefaults().Training
	c.Method, c.BasePrecision, c.LearningRate = "lora", "auto", 2e-3
	e, err := native.Open(ctx, engine.Spec{
		ModelName: bundled.MiniName, ModelDir: dir, Shape: shape, Training: c, Seed: 1, MaxTokens: stepRows * stepLength, ScratchDir: dir,
	})
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	batch := stepBatch(shape.VocabSize)
	mean := func(sum float64, targets int, err error) (float64, error) { return sum / float64(targets), err }
	before, err := mean(e.Loss(batch))
	if err != nil {
		return out, err
	}
	var took time.Duration
	for i := range 2 {
		started := time.Now()
		if _, err := e.Step(engine.Step{Micro: [][]model.Sequence{batch}, FirstMicro: uint64(i), Rate: c.LearningRate, MaxNorm: 1}); err != nil {
			return out, err
		}
		took = time.Since(started)
	}
	after, err := mean(e.Loss(batch))
	if err != nil {
		return out, err
	}
	if math.IsNaN(after) || math.IsInf(after, 0) || after >= before {
		return out, fmt.Errorf("the loss went from %.4f to %.4f instead of falling: this machine or this build computes incorrectly", before, after)
	}
	d := e.Describe()
	tokens := stepRows * stepLength
	return Result{Model: bundled.MiniName, Device: d.Device, Arithmetic: d.Arithmetic, Tokens: tokens,
		Seconds: took.Seconds(), TokensPerSec: float64(tokens) / took.Seconds(), LossBefore: before, LossAfter: after}, nil
}

// stepBatch returns repeating patterns of a few tokens, which a model learns quickly.
func stepBatch(vocabulary int) []model.Sequence {
	var batch []model.Sequence
	for row := range stepRows {
		s := model.Sequence{Tokens: make([]int32, stepLength), Weights: make([]float32, stepLength)}
		for i := range stepLength {
			s.Tokens[i], s.Weights[i] = int32((7*row+13*(i%8)+5)%vocabulary), 1
		}
		batch = append(batch, s)
	}
	return batch
}
