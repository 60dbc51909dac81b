package attempts

import "sync"

// seals remembers for which content the server has signed links to upload an attempt's artifacts.
// A link accepts one content only and cannot be revoked. If a node got links to the same file for
// two contents, it could report one, and put the other in its place after the report was accepted.
//
// A new leader starts without memory. That is enough, since a node cannot choose when it comes.
type seals struct {
	mu      sync.Mutex
	byFence map[uint64]map[string]string // SHA-256 by bucket and key
	limit   int                          // number of attempts at which to forget those that have ended
}

// seal reports whether a link for this content may be signed. ended tells which attempts cannot
// upload any more.
func (s *seals) seal(fence uint64, key, sum string, ended func(fence uint64) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	files := s.byFence[fence]
	if files == nil {
		if len(s.byFence) >= s.limit {
			for f := range s.byFence {
				if ended(f) {
					delete(s.byFence, f)
				}
			}
			s.limit = max(100, 2*len(s.byFence))
		}
		files = map[string]string{}
		s.byFence[fence] = files
	}
	if have, ok := files[key]; ok {
		return have == sum
	}
	files[key] = sum
	return true
}
