// Package plan plans a training run before it starts. It chooses the settings that the
// config leaves open and explains each choice, estimates the memory part by part,
// and, if the run does not fit, suggests the closest settings that do.
//
// The package is pure: it computes only from the sizes of the model, the hardware and
// the data. So the API plans a job by the same rules that the training stage follows.
// It does not read files, know about the mesh or start an engine.
package plan
