package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strings"

	"golang.org/x/crypto/argon2"
)

// Parameters of Argon2id for new passwords: more than OWASP's minimum of 19 MiB. One hash takes about
// 0.1 s.
const (
	argonMemory  = 64 << 10 // KiB
	argonTime    = 2
	argonThreads = 1
	saltBytes    = 16
	sumBytes     = 32
)

// Passwords hashes passwords, only a few at a time, so that sign-ins cannot use up the server's memory
// and processors. The zero value is not usable; see NewPasswords.
type Passwords struct {
	// Memory is what a new hash takes, in KiB.
	Memory   uint32
	slots    chan struct{}
	reserved chan struct{} // nil, except after Reserve
}

// NewPasswords returns a Passwords that uses half of the processors.
func NewPasswords() *Passwords {
	return &Passwords{Memory: argonMemory, slots: make(chan struct{}, min(max(1, runtime.NumCPU()/2), 8))}
}

// Reserve returns a Passwords that shares the capacity of p, and can hash one more password when p is busy.
func (p *Passwords) Reserve() *Passwords {
	return &Passwords{Memory: p.Memory, slots: p.slots, reserved: make(chan struct{}, 1)}
}

// Hash returns the hash of a password in PHC format.
func (p *Passwords) Hash(ctx context.Context, password string) (string, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // documented never to fail
	h := phc{memory: p.Memory, time: argonTime, threads: argonThreads, salt: salt}
	sum, err := p.sum(ctx, password, h)
	if err != nil {
		return "", err
	}
	text := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, h.memory, h.time, h.threads, text(salt), text(sum)), nil
}

// Verify reports whether a password matches a hash. An empty hash takes as long and never matches, so
// that the time does not reveal who has an account.
func (p *Passwords) Verify(ctx context.Context, hash, password string) (bool, error) {
	h := phc{memory: p.Memory, time: argonTime, threads: argonThreads, salt: make([]byte, saltBytes), sum: make([]byte, sumBytes)}
	if hash != "" {
		var err error
		if h, err = parsePHC(hash); err != nil {
			return false, err
		}
	}
	sum, err := p.sum(ctx, password, h)
	if err != nil {
		return false, err
	}
	same := subtle.ConstantTimeCompare(sum, h.sum) == 1
	return same && hash != "", nil
}

func (p *Passwords) sum(ctx context.Context, password string, h phc) ([]byte, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case p.reserved <- struct{}{}:
		defer func() { <-p.reserved }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return argon2.IDKey([]byte(password), h.salt, h.time, h.memory, h.threads, sumBytes), nil
}

type phc struct {
	memory, time uint32
	threads      uint8
	salt, sum    []byte
}

func parsePHC(hash string) (phc, error) {
	var h phc
	var version int
	parts := strings.Split(hash, "$")
	if len(parts) != 6 || parts[1] != "argon2id" {
		return h, errors.New("the stored password is damaged: want an Argon2id hash")
	}
	_, err := fmt.Sscanf(parts[2]+" "+parts[3], "v=%d m=%d,t=%d,p=%d", &version, &h.memory, &h.time, &h.threads)
	var errSalt, errSum error
	h.salt, errSalt = base64.RawStdEncoding.DecodeString(parts[4])
	h.sum, errSum = base64.RawStdEncoding.DecodeString(parts[5])
	if err = errors.Join(err, errSalt, errSum); err != nil {
		return h, fmt.Errorf("the stored password is damaged: %w", err)
	}
	if version != argon2.Version || h.memory == 0 || h.memory > 1<<20 ||
		h.time == 0 || h.time > 100 || h.threads == 0 || len(h.sum) != sumBytes {
		return h, errors.New("the stored password has unsupported parameters")
	}
	return h, nil
}
