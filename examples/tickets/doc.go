// Package tickets generates support tickets of a fictional maker of smart lamps from
// hand-written fragments: a labeled dataset with the flaws of real data, and similar
// unlabeled text for pretraining a small model.
//
// The same seed produces the same bytes on every machine. Email addresses and phone
// numbers are in ranges reserved for examples (RFC 2606, 555-01xx).
package tickets
