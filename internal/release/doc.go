// Package release reads a published release: it checks the signature of the list of files, and each
// file against the list. `make dist` writes releases, with the program in the folder dist.
package release
