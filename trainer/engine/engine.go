package engine

import (
	"context"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Names of the engines. Auto chooses one for the reserved devices.
const (
	Auto   = "auto"
	Native = "native"
	PEFT   = "peft"
)

// OptimizerFile is the file of a checkpoint that holds AdamW's moments: flat F32 tensors
// named exp_avg/TENSOR and exp_avg_sq/TENSOR. The trained tensors are in the same folder, also
// in F32: adapter_model.safetensors in PEFT's layout for an adapter, model.safetensors with
// all weights for full fine-tuning.
const OptimizerFile = "optimizer.safetensors"

// PassTokensFigure is the figure of an error of ClassResources that tells the next attempt which
// Spec.PassTokens to use.
const PassTokensFigure = "pass_tokens"

// Engine trains one model. The caller makes one call at a time and interrupts none. A stage
// that has to stop gives up the step at the next Step.Between, or lets it finish, then saves.
type Engine interface {
	// Describe describes the model and device in use.
	Describe() Description
	// Step runs one optimizer step on all micro-batches. If the loss or the gradient norm is
	// not finite, it returns them and leaves the weights unchanged.
	Step(s Step) (Update, error)
	// Loss returns the loss summed over all targets of a batch, in nats, without a gradient.
	Loss(batch []model.Sequence) (sum float64, targets int, err error)
	// Losses returns the loss of each sequence of a batch, summed over its targets, in nats, without a
	// gradient. Weights only tell which tokens are targets.
	Losses(batch []model.Sequence) ([]float64, error)
	// SaveState writes the trained tensors and OptimizerFile to dir as they are now, so that a training run
	// run continued from them gives the same bits. An engine may finish the files in the background:
	// written waits for them. It must return before the next SaveState, LoadState or Close.
	SaveState(dir string) (written func() error, err error)
	// LoadState loads a state that any engine saved after this number of updates.
	LoadState(dir string, updates int64) error
	// Export writes the result of the training: an adapter folder, or all weights in the base
	// model's dtype.
	Export(dir string) error
	// Close frees all resources. It may be called at any time.
	Close() error
}

// Spec is what an engine opens.
type Spec struct {
	ModelName string // in the mesh; written to adapter_config.json
	ModelDir  string // with config.json and safetensors
	Shape     model.Config
	Training  contract.TrainingConfig // every setting has a value, none is auto-chosen later
	Seed      uint64                  // for the adapter's initial values and dropout
	Initial   []adapter.Tensor        // all tensors of the adapter to continue from, if any
	Origin    adapter.Origin          // stored with the adapter
	Recompute bool                    // recompute activations in the backward pass instead of storing them
	MaxTokens int                     // of the largest micro-batch
	// PassTokens is the most tokens that a worker may compute at once, because an earlier attempt ran out
	// of memory; 0 means a whole micro-batch. See PassTokensFigure.
	PassTokens int
	// Evaluate means that the model will not be trained, which needs less memory. See peft.Evaluator.
	Evaluate bool
	Devices  contract.Devices
	// ScratchDir is deleted when the attempt ends.
	ScratchDir string
	// Emit receives the engine's log lines.
	Emit *contract.Emitter
}

// Open starts an engine and loads the model. If this node cannot run the engine, the error is
// a *contract.Error with a hint.
type Open func(ctx context.Context, s Spec) (Engine, error)

// Description is what the stage reports about an engine.
type Description struct {
	Engine     string // native, peft
	Version    string // "torch 2.9.0, peft 0.18.0"; empty for native
	Device     string // cpu, cuda:0 (NVIDIA L4), mps
	Arithmetic string // "weights BF16 as stored, arithmetic in F32"
	// Bits names everything that the exact bits of the results depend on: engine, precision,
	// kernels, device. Two engines with the same Bits give the same results.
	Bits       string
	Threads    int
	Workers    int
	Trainable  int64 // parameters
	Parameters int64 // of the base model
	BaseBytes  int64 // memory of the base model's weights; 0 if unknown
}

// Measurer is an engine that can measure its memory.
type Measurer interface {
	// PeakBytes returns the peak memory since Open: GPU memory, or the resident memory of the
	// process on a CPU.
	PeakBytes() (int64, error)
}

// Step is the input of one optimizer step. The weights of targets can be any numbers, also negative
// ones, which make a target less likely.
type Step struct {
	Micro      [][]model.Sequence // micro-batches; their gradients are summed
	FirstMicro uint64             // number of the first micro-batch since the start; seeds dropout
	Rate       float64            // learning rate
	MaxNorm    float64            // maximum norm of the mean loss's gradient
	// Divisor makes a mean of the loss: the number of pairs in preference training. 0 means the
	// number of targets.
	Divisor int
	// Between is called between micro-batches with the number of finished ones; nil is
	// allowed. If it returns an error, Step returns it and leaves the weights as they were.
	// Engines that compute a step in one piece do not call it.
	Between func(done int) error
}

// Update is the result of one optimizer step.
type Update struct {
	LossSum float64 // over all targets, in nats, weighted
	Targets int
	Norm    float64 // of the mean loss's gradient, before clipping
	// Skipped means that half-precision gradients overflowed: the engine lowered its loss scale
	// and did not change the weights.
	Skipped bool
}
