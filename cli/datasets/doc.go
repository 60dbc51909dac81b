// Package datasets has the commands for datasets, and the check of a job's data before it is submitted. It
// does not know how a file is parsed: app.Previewer does that.
package datasets
