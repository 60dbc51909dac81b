// Package cli assembles the client commands of tunemesh. Each subject, such as jobs or datasets, is a
// package below it, and package app is the core that they share.
//
// Commands print text for people by default. With --json they print the API's
// documents unchanged, so that the output is as stable as the API: a list is a JSON
// array, a single resource a JSON object, and a stream (job watch, job logs --follow)
// one JSON object per line. Results go to standard output, progress and errors to
// standard error. Package app lists the exit codes.
//
// The commands talk to the control plane only through api/client.
package cli
