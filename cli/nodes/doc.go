// Package nodes has the commands that list, approve and drain nodes. It talks to the control plane, never to
// a node agent.
package nodes
