// Package watch follows a job until it ends and shows it: live in a terminal, as lines in a pipe, or as JSON.
// It knows nothing about flags and exit codes.
package watch
