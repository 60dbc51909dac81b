// Package catalog has the rules for what a mesh keeps: how jobs, their files, datasets, models and deployments
// are shown, edited and deleted.
//
// It reads a view of the state, and returns commands instead of applying them. It knows neither routes nor
// tokens, has no clock, and does no I/O.
package catalog
