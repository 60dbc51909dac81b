package auth

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/time/rate"
)

// Rate is how much each caller may send per minute. A whole minute's worth may come at once.
type Rate struct {
	Name      string
	PerMinute int
}

// Rates counts the requests of each caller.
type Rates struct{ callers buckets[counted] }

type counted struct{ who, rate string }

// Standing is what a caller has left of a limit.
type Standing struct {
	Rate
	Left int
	// Full is the time until the whole limit is available again.
	Full time.Duration
	// Wait is how long the caller must wait before the next request. It is 0 if this one may pass.
	Wait time.Duration
}

// Count counts a request towards limits. It returns the standing in the first one that is used up,
// and otherwise in the one of which the least is left. A request that one limit refuses does not
// count towards those after it.
func (q *Rates) Count(who string, now time.Time, rates ...Rate) Standing {
	var out Standing
	for i, r := range rates {
		perSecond := rate.Limit(r.PerMinute) / 60
		limit := q.callers.get(counted{who, r.Name}, perSecond, r.PerMinute, now)
		passes := limit.AllowN(now, 1)
		left := limit.TokensAt(now)
		s := Standing{Rate: r, Left: max(0, int(left)), Full: after(float64(r.PerMinute)-left, perSecond)}
		if !passes {
			s.Left, s.Wait = 0, max(after(1-left, perSecond), time.Millisecond)
			return s
		}
		if i == 0 || s.Left < out.Left {
			out = s
		}
	}
	return out
}

// after returns the time in which a rate gives this many tokens.
func after(tokens float64, perSecond rate.Limit) time.Duration {
	return time.Duration(tokens / float64(perSecond) * float64(time.Second))
}

// WriteHeaders tells the caller its standing, as draft-ietf-httpapi-ratelimit-headers describes.
func (s Standing) WriteHeaders(h http.Header) {
	reset := s.Full
	if s.Wait > 0 {
		reset = s.Wait
		h.Set("Retry-After", strconv.Itoa(seconds(s.Wait)))
	}
	h.Set("RateLimit-Policy", fmt.Sprintf(`"%s";q=%d;w=60`, s.Name, s.PerMinute))
	h.Set("RateLimit", fmt.Sprintf(`"%s";r=%d;t=%d`, s.Name, s.Left, seconds(reset)))
}

func seconds(d time.Duration) int { return int(math.Ceil(d.Seconds())) }
