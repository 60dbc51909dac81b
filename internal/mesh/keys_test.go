package mesh

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func keyOf(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// The key is replaced while the mesh runs, at a different time on each member, and no member
// disappears. A member that missed the replacement is cut off until it gets the new keys. A member
// that only has the old key cannot join.
func TestTheKeyIsReplacedWithoutLosingMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, 3) // with a key of zeros
		old, fresh := make([]byte, 32), keyOf(9)
		f.waitFor(healTimeout, f.sameSide(together))
		set := func(keys ...[]byte) {
			for name, m := range f.members {
				if name == "a3" {
					continue // misses the replacement
				}
				if err := m.SetKeys(keys); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second) // the next member gets the keys later
				for other := range f.members {
					if got := f.memberNames(other); other != "a3" && len(got) < 5 {
						t.Fatalf("when %s had %d keys, %s saw only %v", name, len(keys), other, got)
					}
				}
			}
		}
		set(old, fresh)
		set(fresh, old)
		set(fresh)
		cutOff := func(name string) int {
			if name == "a3" {
				return 1
			}
			return 0
		}
		f.waitFor(3*time.Minute, f.sameSide(cutOff))
		f.join("old", []string{f.members["s1"].Addr()}) // newFleet's key
		time.Sleep(time.Minute)
		if slices.Contains(f.memberNames("s1"), "old") {
			t.Error("a member with the old key could join")
		}
		delete(f.members, "old")
		if err := f.members["a3"].SetKeys([][]byte{fresh}); err != nil {
			t.Fatal(err)
		}
		f.waitFor(healTimeout, f.sameSide(together))
	})
}

func TestEncryptionCannotBeTurnedOnOrOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		plain := n.open(t, n.addHost("plain").address(), Config{Name: "plain"})
		if err := plain.SetKeys([][]byte{keyOf(1)}); err == nil {
			t.Error("a member without encryption accepted a key")
		}
		locked := n.open(t, n.addHost("locked").address(), Config{Name: "locked", Key: keyOf(1)})
		if err := locked.SetKeys(nil); err == nil {
			t.Error("a member accepted an empty list of keys")
		}
		if err := locked.SetKeys([][]byte{[]byte("short")}); err == nil {
			t.Error("a member accepted a short key")
		}
	})
}
