package rest

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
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

func (s *Server) deviceRoutes() {
	add(s, auth.Public, op("POST", "/api/v1/auth/device", tagAuth, "start-device-login", "Start the login of a program that a person approves in a browser", may(http.StatusNotFound), func(o *huma.Operation) {
		o.DefaultStatus = http.StatusCreated
	}), s.startDevice)
	add(s, auth.Public, op("POST", "/api/v1/auth/device/login", tagAuth, "finish-device-login", "Wait until the login is approved", func(o *huma.Operation) {
		o.Description = "Answers after half a minute at the latest. If the token is empty, nobody has decided yet: ask again."
		o.Errors = []int{http.StatusUnauthorized}
	}), s.finishDevice)
	add(s, api.RoleViewer, op("GET", "/api/v1/auth/device/{code}", tagAuth, "get-device-login", "Get the program that waits with a code"), s.getDevice)
	add(s, api.RoleViewer, op("POST", "/api/v1/auth/device/{code}", tagAuth, "decide-device-login", "Log a program in as the caller, or refuse it"), s.decideDevice)
}

type startDeviceIn struct {
	Sender
	Body api.DeviceRequest
}

func (s *Server) startDevice(ctx context.Context, in *startDeviceIn) (*one[api.DeviceCode], error) {
	if in.Body.Provider {
		return s.startAtProvider(ctx)
	}
	now := s.Clock().UTC()
	d := &device{secret: rand.Text(), decided: make(chan struct{})}
	d.site, d.known = s.anonymous(in.Sender)
	d.DeviceLogin = api.DeviceLogin{UserCode: userCode(), Client: in.Body.Client, Address: in.address.String(), ExpiresAt: now.Add(deviceTime)}
	if !s.logins.devices.add(d, now) {
		return nil, problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "too many programs wait for an approval: try again in a few minutes")
	}
	return &one[api.DeviceCode]{api.DeviceCode{
		DeviceCode: d.UserCode + "." + d.secret, UserCode: d.UserCode, URL: "/#approve=" + d.UserCode, ExpiresAt: d.ExpiresAt,
	}}, nil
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

func (l *devices) add(d *device, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = map[string]*device{}
	}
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

func (l *devices) find(code string, now time.Time) *device {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.all[strings.ToUpper(code)]
	if d == nil || !now.Before(d.ExpiresAt) {
		return nil
	}
	return d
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

type finishDeviceIn struct {
	Sender
	Body api.DeviceWait
}

func (s *Server) finishDevice(ctx context.Context, in *finishDeviceIn) (*one[api.Login], error) {
	if rest, ok := strings.CutPrefix(in.Body.DeviceCode, providerDevice); ok {
		return s.finishAtProvider(ctx, in.Sender, rest, in.Body.Client)
	}
	code, secret, _ := strings.Cut(in.Body.DeviceCode, ".")
	d := s.logins.devices.find(code, s.Clock())
	if d == nil || !sameText(d.secret, secret) {
		p := problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the code has expired")
		p.Hint = "start again with `tunemesh login`"
		return nil, p
	}
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	select {
	case <-d.decided:
	case <-time.After(deviceWait):
		return &one[api.Login]{}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if !s.logins.devices.remove(d) || d.session == nil {
		return nil, problem.Forbidden("the login was refused in the browser")
	}
	return s.openLogin(ctx, in.Sender, *d.session)
}

type deviceIn struct {
	Code string `path:"code" maxLength:"16"`
}

func (s *Server) waitingDevice(code string) (*device, error) {
	if d := s.logins.devices.find(code, s.Clock()); d != nil {
		return d, nil
	}
	return nil, problem.NotFound("no program waits with the code %s: it may have expired", code)
}

func (s *Server) getDevice(_ context.Context, in *deviceIn) (*one[api.DeviceLogin], error) {
	d, err := s.waitingDevice(in.Code)
	if err != nil {
		return nil, err
	}
	return &one[api.DeviceLogin]{d.DeviceLogin}, nil
}

type decideDeviceIn struct {
	Code string `path:"code" maxLength:"16"`
	Body api.DeviceDecision
}

func (s *Server) decideDevice(ctx context.Context, in *decideDeviceIn) (*one[api.DeviceLogin], error) {
	d, err := s.waitingDevice(in.Code)
	if err != nil {
		return nil, err
	}
	var session *newSession
	if in.Body.Approve {
		made := s.derived(auth.Caller(ctx), api.TokenLogin, d.Client)
		session = &made
	}
	if !s.logins.devices.decide(d, session) {
		return nil, problem.Conflict("this login was already decided")
	}
	return &one[api.DeviceLogin]{d.DeviceLogin}, nil
}

// derived returns a session that the caller opens for another program or browser. Somebody who is
// signed in gets a session like their own. One that is opened with a token has no more rights than the
// token, and ends with it.
func (s *Server) derived(caller api.Token, kind api.TokenKind, client string) newSession {
	if caller.UserID != "" && caller.Kind != "" && caller.Parent == "" {
		session := s.sessionOf(api.User{ID: caller.UserID}, kind, client)
		session.by = caller.ID
		return session
	}
	now := s.Clock().UTC()
	secret, t := auth.NewToken(caller.Name, auth.GrantedRole(s.accounts(), caller), now)
	t.Kind, t.Parent, t.UserID, t.Workspace = kind, auth.Origin(s.accounts(), caller).ID, caller.UserID, caller.Workspace
	length := sessionTime
	if kind == api.TokenLogin {
		length = loginTime
	}
	t.ExpiresAt = s.untilParentExpires(t.Parent, now.Add(length))
	return newSession{secret: secret, by: caller.ID, Token: t}
}
