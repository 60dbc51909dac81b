// Package cluster has the commands about the mesh as a whole: servers, settings, status, storage, changes and
// the audit log. It knows the control plane only through its API.
package cluster
