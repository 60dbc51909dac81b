// Package model implements the CPU engine `native`: decoders of the families Llama,
// Mistral, Qwen2, Qwen3 and Gemma 3 (text) with LoRA adapters. It has a forward pass and
// a hand-written backward pass, and supports scoring and greedy generation.
//
// Weights come from a Source, and tokens are numbers. The package has no optimizer:
// callers read Params, divide the gradients by the number of targets and update Data in
// place. Every reduction runs in a fixed order on any number of processors, so equal
// inputs give equal bits.
package model
