// Package peft is the engine that trains and evaluates with PyTorch, Transformers and PEFT, on CUDA,
// ROCm, MPS or the CPU.
//
// The Python part (folder python, embedded) computes and saves. It receives its requests over
// a pipe. As for every engine, trainer/stage/training decides what to train on and
// when. Package install creates the Python environment. This package does not place jobs and
// downloads nothing.
package peft
