// Package release reads a published release and installs it. It checks the signature of the list of files, and each
// file against the list. It knows nothing about the mesh. tools/dist writes releases.
package release
