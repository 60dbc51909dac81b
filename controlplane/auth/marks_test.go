package auth_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func marksWith(key, hash string) auth.Marks {
	return auth.Marks{Key: key, Password: func(string) string { return hash }}
}

func TestForgedMarksAreRefused(t *testing.T) {
	marks := marksWith("key", "hash")
	mark := marks.Add("", "anna")
	for name, c := range map[string]struct {
		list           string
		known, current bool
	}{
		"her own":               {mark, true, true},
		"on a shared machine":   {marks.Add(mark, "ben"), true, true},
		"of an older password":  {marksWith("key", "old").Add("", "anna"), true, false},
		"none":                  {},
		"of another account":    {list: marks.Add("", "ben")},
		"with the name changed": {list: strings.Replace(marks.Add("", "ben"), "ben", "anna", 1)},
		"with another device":   {list: strings.Replace(mark, ".", ".X", 1)},
		"of another mesh":       {list: marksWith("other", "hash").Add("", "anna")},
		"without signatures":    {list: "anna.x.."},
	} {
		if d, known := marks.Find(c.list, "anna"); known != c.known || d.Current != c.current {
			t.Errorf("%s: %+v, %v", name, d, known)
		}
	}
}

func TestCollectedMarksKeepGuessingSlow(t *testing.T) {
	var guesses auth.Guesses
	before, now, checked := marksWith("key", "old"), time.Now(), 0
	marks := marksWith("key", "new")
	for second := range 600 {
		for range 5 {
			d, _ := marks.Find(before.Add("", "anna"), "anna")
			if _, wait := guesses.TryKnown(d, now.Add(time.Duration(second)*time.Second)); wait == 0 {
				checked++
			}
		}
	}
	if checked < 80 || checked > 90 {
		t.Errorf("%d guesses in ten minutes, want 30 and one every ten seconds", checked)
	}
	owner, _ := marks.Find(marks.Add("", "anna"), "anna")
	if _, wait := guesses.TryKnown(owner, now.Add(599*time.Second)); wait > 0 {
		t.Errorf("a device that has used the new password waits %s", wait)
	}
}
