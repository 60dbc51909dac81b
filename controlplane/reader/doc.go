// Package reader reads people's files for a server: datasets, tokenizers, chat templates and the
// configs of models and adapters.
//
// A small file can make a parser use any amount of memory or time, and a Go program can neither
// recover from running out of memory nor stop a goroutine. So each request gets a child process of its
// own, a reader, with limits (limits.go) and without the server's environment. A Pool starts the readers
// and shares its places fairly between workspaces and people (queue.go). Main is the reader's side.
//
// work.go is the only file of the control plane that may call a parser; test/rules checks that.
package reader
