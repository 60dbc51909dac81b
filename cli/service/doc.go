// Package service has the commands that run servers and agents on this machine: controlplane, nodeagent, worker, dev
// and demo, and those that look after them. It turns flags into their configs, and knows nothing about how they work.
//
// Its tests are in cmd/tunemesh, because a server needs the child processes of the whole program.
package service
