package auth

import (
	"net/netip"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// Limits of wrong passwords. The first ones pass at once, for people who try those that they remember.
const (
	guessesPerAccount = 10
	guessesPerSite    = 30
	// A password of ten random letters resists this rate for longer than the universe has existed.
	guessAccountEvery = 20 * time.Second
	guessSiteEvery    = 5 * time.Second
	// The known devices of an account together get more than one of them can use up.
	guessesPerFleet = 3 * guessesPerAccount
	guessFleetEvery = guessAccountEvery / 2
)

// Guesses slows down wrong passwords. Strangers share a limit for each account and one for each address.
// A device that has signed in to the account before is subject to neither, and has its own. Only the
// password is affected: sessions, tokens and the OpenID provider keep working.
type Guesses struct {
	accounts buckets[string]
	sites    buckets[netip.Prefix]
	devices  buckets[Device]
	fleets   buckets[Device] // without the ID
}

// Try counts a guess of a stranger. If wait is 0, the caller may check the password, and must call right
// if it was the right one.
func (g *Guesses) Try(email string, from netip.Addr, now time.Time) (right func(), wait time.Duration) {
	return reserve(now,
		g.accounts.get(strings.ToLower(email), rate.Every(guessAccountEvery), guessesPerAccount, now),
		g.sites.get(connlimit.Site(from), rate.Every(guessSiteEvery), guessesPerSite, now))
}

// TryKnown is Try for a known device. Somebody who once had access may have collected many marks, so
// the devices of an account also have a limit together. Those from before the present password have a
// separate one: after a new password, an intruder cannot lock out the devices that have used it.
func (g *Guesses) TryKnown(d Device, now time.Time) (right func(), wait time.Duration) {
	fleet := Device{UserID: d.UserID, Current: d.Current}
	return reserve(now,
		g.devices.get(Device{UserID: d.UserID, ID: d.ID}, rate.Every(guessAccountEvery), guessesPerAccount, now),
		g.fleets.get(fleet, rate.Every(guessFleetEvery), guessesPerFleet, now))
}

func reserve(now time.Time, a, b *rate.Limiter) (cancel func(), wait time.Duration) {
	first, second := a.ReserveN(now, 1), b.ReserveN(now, 1)
	cancel = func() {
		first.CancelAt(now)
		second.CancelAt(now)
	}
	if wait = max(first.DelayFrom(now), second.DelayFrom(now)); wait > 0 {
		cancel()
		return nil, wait
	}
	return cancel, 0
}
