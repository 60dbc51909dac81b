// Package catalog has the rules for what a mesh keeps: how jobs, their files, models and deployments are
// shown, and how they and datasets are edited and deleted.
//
// It reads a view of the state, and returns commands instead of applying them. It knows neither routes nor
// tokens, has no clock, and does no I/O.
package catalog
