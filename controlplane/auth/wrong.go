package auth

import (
	"net/netip"
	"time"

	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// Limits of requests with a wrong token from one address. The first ones pass at once, so that all
// nodes of a site can renew their credentials together.
const (
	wrongBurst     = 50
	wrongPerSecond = 5
)

// WrongTokens limits how often an address may send wrong tokens. Callers with a valid token are not
// affected, even if they share the address.
type WrongTokens struct{ sites buckets[netip.Prefix] }

// Count counts a wrong token. It returns how long the caller must wait, or 0 within the limit.
func (w *WrongTokens) Count(from netip.Addr, now time.Time) time.Duration {
	if w.sites.get(connlimit.Site(from), wrongPerSecond, wrongBurst, now).AllowN(now, 1) {
		return 0
	}
	return time.Second
}
