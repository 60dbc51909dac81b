package controlplane

import "time"

// CouldHavePromoted reports whether the leader has had a whole round to make another server a voter.
func (s *Server) CouldHavePromoted() bool {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	for id, p := range s.cluster.probes {
		if id != s.id && p.upToDate > probesToVote {
			return true
		}
	}
	return false
}

// ProlongSilence makes the servers that do not respond seem silent for longer. It returns how many other
// servers the leader still probes.
func (s *Server) ProlongSilence(by time.Duration) (others int) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	for id, p := range s.cluster.probes {
		if id != s.id {
			others++
		}
		if !p.reachable {
			p.at = p.at.Add(-by)
			s.cluster.probes[id] = p
		}
	}
	return others
}
