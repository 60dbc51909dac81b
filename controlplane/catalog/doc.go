// Package catalog has the rules for what a mesh keeps: datasets, base models, tuned models and their
// deployments, and how they are edited and deleted.
//
// It reads a view of the state, and returns commands instead of applying them. It knows neither routes nor
// tokens: the caller decides who may do what.
package catalog
