package metrics

var (
	raftLeader    = desc("raft_leader", "1 on the server that leads, 0 on the others.")
	raftHasLeader = desc("raft_has_leader", "1 if this server knows a leader.")
	raftReady     = desc("raft_ready", "1 once this server leads and has applied everything that earlier leaders committed.")
	raftTerm      = desc("raft_term", "Raft term. It increases with each election.")
	raftLast      = desc("raft_last_index", "Index of the last entry in this server's log.")
	raftCommit    = desc("raft_commit_index", "Index of the last entry that is stored on a quorum.")
	raftApplied   = desc("raft_applied_index", "Index of the last entry applied to this server's state.")
	raftContact   = desc("raft_last_contact_seconds", "Time since this server last heard from the leader. 0 on the leader.")
	raftVoters    = desc("raft_voters", "Voting servers.")
	raftReplicas  = desc("raft_replicas", "Read replicas, which follow the servers and never vote.")
	gossipMembers = desc("gossip_members", "Servers and agents that this server sees by gossip, including itself.", "role")
)

// collectRaft reports this server's Raft and gossip metrics.
func (c Config) collectRaft(gauge gauge) {
	r := c.Raft()
	gauge(raftLeader, boolValue(r.Leader))
	gauge(raftHasLeader, boolValue(r.HasLeader))
	gauge(raftReady, boolValue(r.Ready))
	gauge(raftTerm, float64(r.Term))
	gauge(raftLast, float64(r.LastIndex))
	gauge(raftCommit, float64(r.Commit))
	gauge(raftApplied, float64(r.Applied))
	gauge(raftVoters, float64(r.Voters))
	gauge(raftReplicas, float64(r.Replicas))
	if c.Gossip != nil {
		for role, n := range c.Gossip() {
			gauge(gossipMembers, float64(n), role)
		}
	}
	switch {
	case r.Leader:
		gauge(raftContact, 0)
	case !r.Contact.IsZero():
		gauge(raftContact, max(0, c.Clock().Sub(r.Contact).Seconds()))
	}
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

var (
	objectStoreUp = desc("object_store_up", "1 if this server can use the object store.")
	diskFree      = desc("server_disk_free_bytes", "Free space on the disk with this server's data folder.")
	diskSize      = desc("server_disk_size_bytes", "Size of the disk with this server's data folder.")
	certificate   = desc("certificate_expiry_timestamp_seconds", "Unix time at which the certificate in this server's data folder expires.")
)

// collectHealth reports what this server needs to work: its object store, its disk and its certificate.
func (c Config) collectHealth(gauge gauge) {
	if c.ObjectStoreUp != nil {
		gauge(objectStoreUp, boolValue(c.ObjectStoreUp()))
	}
	if c.Disk != nil {
		if free, size, ok := c.Disk(); ok {
			gauge(diskFree, float64(free))
			gauge(diskSize, float64(size))
		}
	}
	if c.CertificateExpiry != nil {
		if at := c.CertificateExpiry(); !at.IsZero() {
			gauge(certificate, float64(at.Unix()))
		}
	}
}
