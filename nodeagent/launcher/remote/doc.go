// Package remote runs stages on the machines of a cluster, such as Nomad or Kubernetes. The cluster
// starts the program "tunemesh worker" (package nodeagent/worker), which has no credentials of the
// mesh: only the address of this agent and a key for one attempt. It gets the attempt's files from
// the agent, runs the command, and sends its output and files back.
//
//	agent: Launcher --Submit, Await, Stop--> Backend --> cluster --> tunemesh worker
//	            ^                                                          |
//	            +--------- HTTPS: files, output, signs of life ------------+
//
// Everything that a restarted agent has to know lies in the folder of the start (Spec.Dir):
//
//	task.json       the Spec, the task's name and key
//	submitted.json  exists once the cluster has accepted the task
//	worker.json     the worker that runs the command, or a tombstone; created once
//	running.json    exists once the command runs
//	stop.json       since when the command should stop, and with how much grace
//	exit.json       how it ended
//
// A Backend only has to start, watch and stop one program per attempt. To add one, implement
// Backend and name it in cli/service/launchers.go.
package remote
