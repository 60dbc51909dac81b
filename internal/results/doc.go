// Package results reads what the stages of a job found: its data, its training and its evaluation.
// It finds the outputs of the built-in stages by their keys, whatever the stages are named. Compare
// compares the results and settings of several jobs.
package results
