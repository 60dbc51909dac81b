package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"time"
)

// Challenges creates and verifies challenges without storing them. A challenge is a time with a MAC
// of the time and of whoever must meet it. The key lasts as long as this process, so a caller needs
// another challenge if the leader changes in between.
type Challenges struct{ key []byte }

// NewChallenges returns Challenges with a random key.
func NewChallenges() *Challenges { return &Challenges{[]byte(rand.Text())} }

func (c *Challenges) mac(who string, at []byte) []byte {
	h := hmac.New(sha256.New, c.key)
	h.Write(at)
	h.Write([]byte(who))
	return h.Sum(nil)
}

// Create returns a challenge that is valid only for the party named by who.
func (c *Challenges) Create(who string, now time.Time) string {
	at := binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano()))
	return base64.RawURLEncoding.EncodeToString(append(at, c.mac(who, at)...))
}

// Valid reports whether Create made the challenge for the same party less than maxAge ago.
func (c *Challenges) Valid(who, challenge string, now time.Time, maxAge time.Duration) bool {
	data, err := base64.RawURLEncoding.DecodeString(challenge)
	if err != nil || len(data) != 8+sha256.Size || !hmac.Equal(data[8:], c.mac(who, data[:8])) {
		return false
	}
	age := now.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(data))))
	return age >= 0 && age < maxAge
}
