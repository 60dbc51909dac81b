// Package pretrain makes the bundled base model. It gathers text, trains a
// tokenizer, trains a small decoder from scratch with the engine `native` and
// writes it as a Hugging Face folder.
//
// The result depends only on the config, on the Go release that provides the text
// and on the tickets passed in: the same inputs give the same bytes on the same
// kind of processor. The text contains neither labels nor questions of the demo's
// task.
package pretrain
