package plan

import "github.com/tunemesh/tunemesh/api/contract"

// Assumptions of the estimate: the default sample length of the API, and the GPU memory
// that CUDA and PyTorch need besides the training run.
const (
	loraLength = 512
	gpuReserve = 2 << 30
)

// decoder returns the shape of a typical model of the given width. It interpolates
// between SmolLM2-135M and Llama-3.1-70B, with the vocabulary size of Qwen.
func decoder(width int) Shape {
	return Shape{Hidden: width, Intermediate: 3 * width, Layers: max(24, width/102), Heads: max(1, width/128),
		KVHeads: max(1, min(8, width/128)), HeadDim: 128, Vocab: 151_936, Context: 8192, Tied: width < 3072, DType: "BF16"}
}

// widest is the upper limit of the search, more than a trillion parameters.
const widest = 40_960

// LargestOnCPU returns the size of the largest typical model that the engine native can train with LoRA in so many
// bytes of memory, in billions of parameters. It uses the same rules as the planning of a job.
func LargestOnCPU(memory int64, precision string) float64 {
	return largest(memory, func(s Shape) bool {
		c := contract.Config{}.WithDefaults().Training
		c.BatchSize, c.BasePrecision = 0, precision // choose the batch size automatically
		_, err := ChooseSettings(c, s, Machine{Memory: memory}, Data{Length: loraLength})
		return err == nil
	})
}

// LargestOnGPU is like LargestOnCPU for the engine peft, with a batch size of 1 and gradient checkpointing.
func LargestOnGPU(memory int64, precision string) float64 {
	return largest(memory, func(s Shape) bool {
		c := contract.Config{}.WithDefaults().Training
		e := MemoryOf(s, Run{Rank: c.Rank, Targets: c.TargetModules, Batch: 1, Length: loraLength, Precision: precision, Recompute: true})
		return e.Total()+gpuReserve <= memory
	})
}

// largest returns the size of the largest decoder that fits, in billions of parameters.
func largest(memory int64, fits func(Shape) bool) float64 {
	if memory <= 0 {
		return 0 // unknown
	}
	low, high := 0, widest/128 // in units of one attention head
	for low < high {
		mid := (low + high + 1) / 2
		if fits(decoder(mid * 128)) {
			low = mid
		} else {
			high = mid - 1
		}
	}
	if low == 0 {
		return 0
	}
	return float64(decoder(low*128).Parameters()/1e8) / 10
}
