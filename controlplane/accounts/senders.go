package accounts

import (
	"cmp"
	"math"
	"net/netip"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/internal/connlimit"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Sender is where a request comes from, whether or not it has a token.
type Sender struct {
	Address netip.Addr
	// Marks show which accounts the device has signed in to before; see auth.Marks.
	Marks string
}

// marks recognizes the devices that have signed in before.
func (s *Service) marks() auth.Marks {
	ring, _ := s.Store.Keyring() // a new cluster has none for a moment
	return auth.Marks{Key: cmp.Or(ring.PeerSecret, s.spareKey), Password: s.Store.Password}
}

// marked returns the marks of a device that has opened a session, or "" if it had only an API token.
func (s *Service) marked(from Sender, session api.Token) string {
	if s.madeWith(session) != "" {
		return ""
	}
	return s.marks().Add(from.Marks, session.UserID)
}

// anonymous returns whose limits apply to a request without a token: those of its address, unless it
// comes from a known device. Strangers may have the same address, for example behind a proxy.
func (s *Service) anonymous(from Sender) (who string, known bool) {
	if from.Marks != "" {
		if devices := s.marks().All(from.Marks); len(devices) > 0 {
			return "devices of " + devices[0].UserID, true
		}
	}
	return connlimit.Site(from.Address).String(), false
}

// Holder returns whose share of connections, memory and readers a caller uses. All tokens of a user count
// together, and so do all sessions of a token. Programs do not, even if one token has made them all.
func (s *Service) Holder(caller api.Token) string {
	return cmp.Or(caller.UserID, caller.NodeID, auth.Origin(s.Store, caller).ID, "servers")
}

// WrongToken counts a request with a wrong token and returns how long its sender must wait.
func (s *Service) WrongToken(from netip.Addr) time.Duration {
	wait := s.wrong.Count(from, time.Now())
	if wait > 0 {
		s.warned.Do(func() { s.Log.Warn("many requests with a wrong token; slowing them down", "address", from.String()) })
	}
	return wait
}

// Count counts a request against the rate limits, and returns a problem if one is exceeded. The token is the
// zero value if the request has no valid one. The standing is nil if no limit applies.
func (s *Service) Count(token api.Token, from Sender, limits []auth.Rate) (*auth.Standing, error) {
	who, limited := s.payer(token, from)
	if !limited || len(limits) == 0 {
		return nil, nil
	}
	st := s.rates.Count(who, time.Now(), limits...)
	if st.Wait > 0 {
		return &st, problem.TooMany("%s are limited to %d a minute; the next one is possible in %s", st.Name, st.PerMinute, seconds(st.Wait)).
			WithHint("an admin can change the limits with `tunemesh cluster settings --rate-limits`")
	}
	return &st, nil
}

// payer returns on whose account a request goes: its user's, its token's or, without a valid one, its
// address. Agents, servers and Prometheus have no limits. Their tokens say who they are, not the path
// that they request.
func (s *Service) payer(token api.Token, from Sender) (who string, limited bool) {
	if token.Role == api.RoleNode {
		return "", false // also if its credential has expired: it must be able to renew it
	}
	if token.ID == "" || token.Expired(s.Clock()) {
		who, _ = s.anonymous(from)
		return who, true
	}
	token = auth.Origin(s.Store, token) // all sessions of a token share its limits
	unlimited := token.Unlimited
	if unlimited && token.UserID != "" { // only admins have such tokens, and only while they are admins
		user, _ := s.Store.User(token.UserID)
		unlimited = user.Admin
	}
	if unlimited || token.Role == api.RoleServer || token.Role == api.RoleMetrics {
		return "", false
	}
	return cmp.Or(token.UserID, token.ID), true
}

func seconds(d time.Duration) string { return human.Plural(int(math.Ceil(d.Seconds())), "second") }
