package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// A browser or a command line that signs in gets a mark, which OWASP calls a device cookie. It grants no
// access. It only tells the device from strangers who guess at the account's password.
//
// A mark is USER.DEVICE.SIGNATURE.SIGNATURE; the second signature also covers the password hash. People
// share machines, so a device keeps a list with one mark for each account.
const (
	// MarkSeparator joins lists of marks.
	MarkSeparator = "~"
	keptMarks     = 8
	// readMarks is higher, because a browser also sends the marks of other meshes on the same host.
	readMarks = 4 * keptMarks
)

// Device is a browser or a command line that has signed in to an account before.
type Device struct {
	UserID, ID string
	// Current is true if the account's password has not changed since.
	Current bool
}

// Marks issues and verifies marks.
type Marks struct {
	// Key is a secret that all servers share.
	Key string
	// Password returns the password hash of an account, or "".
	Password func(userID string) string
}

// Add returns a device's list with a new mark for an account. It drops the marks that are not valid.
func (m Marks) Add(list, userID string) string {
	id := rand.Text()
	out := []string{strings.Join([]string{userID, id, m.sign(userID, id), m.sign(userID, id, m.Password(userID))}, ".")}
	for _, mark := range marksIn(list) {
		if d, ok := m.verify(mark); ok && d.UserID != userID && len(out) < keptMarks {
			out = append(out, mark)
		}
	}
	return strings.Join(out, MarkSeparator)
}

// Find returns the device if its list has a valid mark for an account.
func (m Marks) Find(list, userID string) (Device, bool) {
	for _, d := range m.All(list) {
		if d.UserID == userID {
			return d, true
		}
	}
	return Device{}, false
}

// All returns what the valid marks of a list say, the newest first.
func (m Marks) All(list string) []Device {
	var out []Device
	for _, mark := range marksIn(list) {
		if d, ok := m.verify(mark); ok {
			out = append(out, d)
		}
	}
	return out
}

func marksIn(list string) []string {
	marks := strings.SplitN(list, MarkSeparator, readMarks+1)
	return marks[:min(len(marks), readMarks)]
}

func (m Marks) verify(mark string) (Device, bool) {
	parts := strings.SplitN(mark, ".", 4)
	if len(parts) != 4 || len(mark) > maxToken {
		return Device{}, false
	}
	userID, id := parts[0], parts[1]
	if !hmac.Equal([]byte(parts[2]), []byte(m.sign(userID, id))) {
		return Device{}, false
	}
	return Device{UserID: userID, ID: id, Current: hmac.Equal([]byte(parts[3]), []byte(m.sign(userID, id, m.Password(userID))))}, true
}

func (m Marks) sign(parts ...string) string {
	h := hmac.New(sha256.New, []byte(m.Key))
	h.Write([]byte("tunemesh device mark." + strings.Join(parts, ".")))
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:18])
}
