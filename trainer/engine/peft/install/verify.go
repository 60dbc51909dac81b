package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/engine/peft"
	"github.com/tunemesh/tunemesh/trainer/engine/peft/verify"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// probe imports all packages and prints their versions and the devices that torch supports.
const probe = `import json, sys
import torch, transformers, peft, accelerate, safetensors
devices, fault = ["cpu"], ""
if torch.cuda.is_available():
    devices.append("cuda")
elif torch.version.cuda or torch.version.hip:
    try:
        torch.cuda.init()
    except Exception as e:
        fault = str(e).splitlines()[0]
else:
    fault = "torch " + torch.__version__ + " was built without CUDA"
if torch.backends.mps.is_available():
    devices.append("mps")
quantization = ""
try:
    import bitsandbytes
    unsupported = [d for d in devices if d not in getattr(bitsandbytes, "supported_torch_devices", {"cuda"})]
    if unsupported:
        quantization = bitsandbytes.__version__ + " does not support " + ", ".join(unsupported)
except Exception as e:
    quantization = str(e).splitlines()[0]
print(json.dumps({"devices": devices, "fault": fault, "quantization": quantization, "packages": {m.__name__: m.__version__ for m in (torch, transformers, peft, accelerate, safetensors)}}))`

// test writes the devices and package versions to m and trains for a few steps on each device.
func test(ctx context.Context, home string, m *contract.EngineManifest, o Options) error {
	o.Progress("testing: import torch, transformers, peft")
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, m.Python, "-c", probe)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		return fmt.Errorf("engine install: the environment does not work: %w: %s", err, lines[len(lines)-1])
	}
	var found struct {
		Devices             []string
		Fault, Quantization string
		Packages            map[string]string
	}
	if err := json.Unmarshal(out, &found); err != nil {
		return fmt.Errorf("engine install: the environment does not work: invalid output: %w", err)
	}
	m.Devices, m.Packages = found.Devices, found.Packages
	if found.Fault != "" && m.Accelerator != "cpu" && m.Accelerator != "mps" {
		m.Notes = append(m.Notes, "torch finds no CUDA device: "+found.Fault)
	}
	if found.Quantization != "" {
		m.Notes = append(m.Notes, "cannot quantize the base model: bitsandbytes: "+found.Quantization)
	}
	scratch, err := os.MkdirTemp(home, ".verify-")
	if err != nil {
		return fmt.Errorf("engine install: %w", err)
	}
	defer os.RemoveAll(scratch)
	for _, device := range m.Devices {
		o.Progress("testing: train on " + device)
		if err := train(ctx, scratch, *m, device); err != nil {
			return fmt.Errorf("engine install: test training on %s: %w", device, err)
		}
	}
	return nil
}

// train trains a tiny model for three steps and checks that the loss falls.
func train(ctx context.Context, scratch string, m contract.EngineManifest, device string) (err error) {
	shape, dir := verify.Tiny(), filepath.Join(scratch, "model-"+device)
	if err := verify.WriteModel(dir, shape); err != nil {
		return err
	}
	c := contract.Config{}.WithDefaults().Training
	c.Method, c.Rank, c.Alpha, c.TargetModules, c.LearningRate = "lora", 4, 8, []string{"all-linear"}, 0.01
	s := engine.Spec{ModelName: "verify", ModelDir: dir, Shape: shape, Training: c, Seed: 1, ScratchDir: scratch}
	if device != "cpu" {
		s.Devices.GPUs = []int{0}
	}
	e, err := peft.OpenWith(ctx, s, m)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	batch := []model.Sequence{{Tokens: []int32{1, 2, 3, 4, 5, 6, 7, 8}, Weights: []float32{0, 0, 1, 1, 1, 1, 1, 1}}}
	var losses []float64
	for i := range 3 {
		u, err := e.Step(engine.Step{Micro: [][]model.Sequence{batch}, FirstMicro: uint64(i), Rate: 0.01, MaxNorm: 1})
		if err != nil {
			return err
		}
		losses = append(losses, u.LossSum)
	}
	if last := losses[len(losses)-1]; math.IsNaN(last) || !(last < losses[0]) {
		return fmt.Errorf("the loss does not fall: %v", losses)
	}
	return nil
}
