package plan

import "github.com/tunemesh/tunemesh/api/contract"

// computeOf chooses the arithmetic for products with the frozen weights. The reason is
// empty if the config sets it. c must have its final base precision. Auto is f32 on every
// processor, so that a job gives the same result on every node.
func computeOf(c contract.TrainingConfig, m Machine) (compute, reason string) {
	switch {
	case c.Compute == "f32":
		return "f32", ""
	case c.Method == "full":
		return "f32", "full fine-tuning always uses f32"
	case c.Compute == "bf16" && c.BasePrecision == "bf16":
		return "bf16", slowBF16(m)
	case c.BasePrecision != "bf16":
		return "f32", "bf16 needs base weights in bf16, but they are in " + c.BasePrecision
	case m.BF16:
		return "f32", "most accurate; with AVX512_BF16, as on this processor, bf16 takes two thirds of the time but changes losses in the third digit"
	}
	return "f32", "most accurate"
}

// slowBF16 explains the cost of bf16 on a processor without AVX512_BF16. It returns "" for
// a processor that has it or is not known.
func slowBF16(m Machine) string {
	switch {
	case m.BF16 || m.Kernels == "":
		return ""
	case m.Kernels == PureGo:
		return "this processor has no AVX512_BF16: bf16 is slower than f32, and the last bits of results differ from processors that have it"
	}
	return "this processor has no AVX512_BF16: bf16 is slower than f32, but gives the same bits as on processors that have it"
}
