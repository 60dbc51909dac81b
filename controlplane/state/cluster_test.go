package state_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Servers that apply the same log have the same state, even if one was restored from a snapshot in
// between.
func TestServersWithTheSameLogHaveTheSameState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var servers [3]*state.Store
		for i := range servers {
			servers[i], _ = state.New()
		}
		var fences []uint64
		n := rapid.IntRange(1, 80).Draw(t, "entries")
		restoreAt := rapid.IntRange(1, n).Draw(t, "restore at")
		for i := 1; i <= n; i++ {
			entry, err := state.Encode(genCommand(t, fences))
			if err != nil {
				continue
			}
			for k, s := range servers {
				r, err := s.Apply(uint64(i), entry)
				if err != nil {
					t.Fatal(err)
				}
				for _, p := range r.Placed {
					if k == 0 && p.Fence != 0 {
						fences = append(fences, p.Fence)
					}
				}
			}
			if i == restoreAt {
				var snapshot bytes.Buffer
				if err := servers[0].WriteSnapshot(&snapshot); err != nil {
					t.Fatal(err)
				}
				servers[2], _ = state.New()
				if err := servers[2].Restore(&snapshot); err != nil {
					t.Fatal(err)
				}
			}
		}
		if a, b, c := servers[0].Hash(), servers[1].Hash(), servers[2].Hash(); a != b || a != c {
			t.Fatalf("the states differ: %s %s %s", a, b, c)
		}
	})
}

func TestTokensExpireAndHaveAMaximumOfUses(t *testing.T) {
	s, _ := state.New()
	at := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	index := uint64(0)
	apply := func(c state.Command) error {
		t.Helper()
		index++
		entry, err := state.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		r, err := s.Apply(index, entry)
		if err != nil {
			t.Fatal(err)
		}
		return r.Err
	}
	_ = apply(state.CreateToken{Token: api.Token{ID: "t", Role: api.RoleServer, Hash: []byte{1}, MaxUses: 1, ExpiresAt: at.Add(time.Hour)}})
	for _, c := range []struct {
		by   string
		at   time.Time
		want string
	}{
		{"s-1", at, ""}, {"s-1", at, ""}, // repeated uses count once
		{"s-2", at, "its maximum"}, {"s-1", at.Add(time.Hour), "expired"},
	} {
		err := apply(state.UseToken{ID: "t", By: c.by, At: c.at})
		if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, state.ErrInvalid) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s at %s: %v, want %q", c.by, c.at, err, c.want)
		}
	}
	if err := apply(state.SetKeyring{Keyring: state.Keyring{CAKey: []byte("a"), GossipKey: []byte("b"), PeerSecret: "c"}}); err != nil {
		t.Error(err)
	}
	if err := apply(state.SetKeyring{Keyring: state.Keyring{CAKey: []byte("x"), GossipKey: []byte("b"), PeerSecret: "c"}}); !errors.Is(err,
		state.ErrConflict) {
		t.Errorf("replacing the keyring: %v", err)
	}
}
