package auth

// Len returns the number of callers that are remembered.
func (q *Rates) Len() int { return len(q.callers.of) }
