// Package assistant holds the rules of an expert: which task some data are for, which settings fit, what the curve
// of a training run means, and why something failed. The tables of the rules are in the folder data.
//
// It is pure: the same facts always give the same findings, without a model, a clock or a network. It knows nothing
// of the mesh; controlplane/advice gathers the facts. It builds on the trainer, which must not import it.
//
// Each finding names its rule, cites what it rests on and says how sure it is. A language model may
// word the findings; Faithful then checks that it added nothing.
package assistant
