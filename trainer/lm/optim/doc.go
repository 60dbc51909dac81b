// Package optim provides the AdamW optimizer, gradient clipping by global norm, and
// learning-rate schedules with warm-up. It works on named, flat float32 slices.
//
// All arithmetic runs in a fixed order, so the same gradients give the same weights
// bit for bit. State and Restore cover the complete optimizer state, so a run resumed
// from a checkpoint gives the same result as an uninterrupted one.
package optim
