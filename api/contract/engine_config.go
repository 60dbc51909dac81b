package contract

import "slices"

// Engines are the values of training.engine.
var Engines = []string{"auto", "native", "peft"}

func (t *TrainingConfig) engineDefaults() {
	if t.Engine == "" {
		t.Engine = "auto"
	}
	if t.Workers == 0 {
		t.Workers = max(1, t.GPUs)
	}
	if t.Sharding == "" {
		t.Sharding = "none"
	}
}

// EngineFor resolves the engine auto, which is also the default: peft for a stage
// with reserved GPUs, since native cannot use them, and native otherwise.
func (t TrainingConfig) EngineFor(gpus int) string {
	switch {
	case slices.Contains(Engines[1:], t.Engine):
		return t.Engine
	case gpus > 0:
		return "peft"
	}
	return "native"
}

// engineFaults checks which of the engine's settings go together.
func (t TrainingConfig) engineFaults(fail func(field, format string, args ...any)) {
	if t.Engine == "native" && t.GPUs > 0 {
		fail("training.gpus", "is %d, but the engine native computes on the CPU: leave out training.engine, or use peft", t.GPUs)
	} else if t.Engine == "native" && t.Workers > 1 {
		fail("training.workers", "is %d, but the engine native runs as one process: use 1, or training.engine=peft", t.Workers)
	}
	if t.Sharding == "fsdp" && (t.BasePrecision == "int8" || t.BasePrecision == "int4") {
		fail("training.sharding", "is fsdp, but a base model in %s cannot be sharded: use none, so that each worker holds the whole model", t.BasePrecision)
	}
	if t.Sharding == "fsdp" && t.Workers < 2 {
		fail("training.sharding", "is fsdp, which needs training.workers of 2 or more")
	}
}
