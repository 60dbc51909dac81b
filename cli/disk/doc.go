// Package disk reads the files that a user names, downloads files of the mesh, and keeps the cache of
// downloaded models. It defines no command and does not know what the files contain.
package disk
