// Package metrics exports Prometheus metrics of the control plane: the queue, nodes and leases,
// scheduling, Raft, the event log and the object store. Only the leader exports metrics of the
// mesh as a whole, so that a sum over all servers counts nothing twice.
//
// Labels must have a small number of values: only Events has job ids, and it limits them.
// Package metrics does not serve HTTP and makes no decisions.
package metrics
