package accounts

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const (
	deviceTime = 10 * time.Minute
	// deviceWait is how long a program waits for the approval in one request.
	deviceWait = 25 * time.Second
	// Limits of programs that wait: anybody can start one.
	maxDevices     = 1000
	maxSiteDevices = 20
)

// StartDevice starts the login of a program that a person approves in a browser.
func (s *Service) StartDevice(ctx context.Context, from Sender, r api.DeviceRequest) (api.DeviceCode, error) {
	if r.Provider {
		return s.startAtProvider(ctx)
	}
	now := s.now()
	d := &device{secret: rand.Text(), decided: make(chan struct{})}
	d.site, d.known = s.anonymous(from)
	d.DeviceLogin = api.DeviceLogin{UserCode: userCode(), Client: r.Client, Address: from.Address.String(), ExpiresAt: now.Add(deviceTime)}
	if !s.devices.add(d, now) {
		return api.DeviceCode{}, problem.TooMany("too many programs wait for an approval: try again in a few minutes")
	}
	return api.DeviceCode{
		DeviceCode: d.UserCode + "." + d.secret, UserCode: d.UserCode, URL: "/#approve=" + d.UserCode, ExpiresAt: d.ExpiresAt,
	}, nil
}

// FinishDevice waits for the approval. It returns an empty login if nobody decides in time.
func (s *Service) FinishDevice(ctx context.Context, from Sender, r api.DeviceWait) (api.Login, error) {
	if code, ok := strings.CutPrefix(r.DeviceCode, providerDevice); ok {
		return s.finishAtProvider(ctx, from, code, r.Client)
	}
	code, secret, _ := strings.Cut(r.DeviceCode, ".")
	d, err := s.devices.find(code, s.now())
	if err != nil || subtle.ConstantTimeCompare([]byte(d.secret), []byte(secret)) != 1 {
		return api.Login{}, problem.Unauthorized("the code has expired").WithHint("start again with `tunemesh login`")
	}
	select {
	case <-d.decided:
	case <-time.After(deviceWait):
		return api.Login{}, nil
	case <-ctx.Done():
		return api.Login{}, ctx.Err()
	}
	if !s.devices.remove(d) || d.session == nil {
		return api.Login{}, problem.Forbidden("the login was refused in the browser")
	}
	return s.openLogin(ctx, from, *d.session)
}

// Device returns the program that waits with a code.
func (s *Service) Device(code string) (api.DeviceLogin, error) {
	d, err := s.devices.find(code, s.now())
	if err != nil {
		return api.DeviceLogin{}, err
	}
	return d.DeviceLogin, nil
}

// DecideDevice approves or refuses the pending login with this code. An approved program acts as the caller.
func (s *Service) DecideDevice(caller api.Token, code string, approve bool) (api.DeviceLogin, error) {
	d, err := s.devices.find(code, s.now())
	if err != nil {
		return api.DeviceLogin{}, err
	}
	var session *newSession
	if approve {
		session = new(s.derived(caller, api.TokenLogin, d.Client))
	}
	if !s.devices.decide(d, session) {
		return api.DeviceLogin{}, problem.Conflict("this login was already decided")
	}
	return d.DeviceLogin, nil
}

// userCode returns a code that people can compare and type: 20 consonants, which form no words.
func userCode() string {
	const letters = "BCDFGHJKLMNPQRSTVWXZ"
	var out []byte
	for b := make([]byte, 1); len(out) < 9; {
		if len(out) == 4 {
			out = append(out, '-')
			continue
		}
		_, _ = rand.Read(b)                            // documented never to fail
		if int(b[0]) < 256/len(letters)*len(letters) { // otherwise some letters would be more frequent
			out = append(out, letters[int(b[0])%len(letters)])
		}
	}
	return string(out)
}

// devices are the programs that wait for somebody to approve their login. They are in the memory of
// the leader: if it changes, the program starts again.
type devices struct {
	mu  sync.Mutex
	all map[string]*device // by user code
}

type device struct {
	api.DeviceLogin
	secret  string
	site    string        // whose limit it counts for
	known   bool          // whether the program has logged in before
	decided chan struct{} // closed by the decision
	session *newSession   // nil if it was refused
}

func (l *devices) add(d *device, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := 0
	for code, other := range l.all {
		if !now.Before(other.ExpiresAt) {
			delete(l.all, code)
		} else if other.site == d.site {
			same++
		}
	}
	if len(l.all) >= maxDevices && !d.known || same >= maxSiteDevices {
		return false
	}
	l.all[d.UserCode] = d
	return true
}

func (l *devices) find(code string, now time.Time) (*device, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.all[strings.ToUpper(code)]
	if d == nil || !now.Before(d.ExpiresAt) {
		return nil, problem.NotFound("no program waits with the code %s: it may have expired", code)
	}
	return d, nil
}

// decide records the decision. It reports whether it is the first one.
func (l *devices) decide(d *device, session *newSession) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-d.decided:
		return false
	default:
		d.session = session
		close(d.decided)
		return true
	}
}

func (l *devices) remove(d *device) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	had := l.all[d.UserCode] == d
	delete(l.all, d.UserCode)
	return had
}
