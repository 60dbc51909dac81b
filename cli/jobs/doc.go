// Package jobs has the commands for jobs, their artifacts and their checkpoints. It leaves the config to
// package jobconfig and the data to package datasets.
package jobs
