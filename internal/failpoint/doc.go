// Package failpoint defines points between two steps at which a process may crash without losing
// anything, for example after an upload and before its report. Tests can make a process crash, fail
// or wait at one of them.
//
// In release builds At does nothing, and the binary contains no point names (test/chaos checks
// this). With the build tag chaos, At reads from a folder what to do; see on.go.
package failpoint
