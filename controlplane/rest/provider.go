package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// signInPage is where the provider sends a browser back to.
	signInPage = "/sign-in"
	// providerDevice marks the device codes of the provider.
	providerDevice = "provider."
)

func (s *Server) providerRoutes() {
	add(s, api.RoleAdmin, op("GET", "/api/v1/auth/provider", tagAuth, "get-provider", "Get the OpenID provider, without its secret", may(http.StatusNotFound)), s.getProvider)
	add(s, api.RoleAdmin, op("PUT", "/api/v1/auth/provider", tagAuth, "set-provider", "Let people sign in with an OpenID provider", func(o *huma.Operation) {
		o.Description = "The server first reads the provider's configuration. Register ORIGIN" + signInPage + " as a redirect URI there, where ORIGIN is the address of the web UI."
	}), s.setProvider)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/auth/provider", tagAuth, "remove-provider", "Remove the OpenID provider"), s.removeProvider)
	add(s, auth.Public, op("POST", "/api/v1/auth/provider/start", tagAuth, "start-provider-sign-in", "Get the provider's page, to sign a browser in", may(http.StatusNotFound)), s.startProvider)
	add(s, api.RoleViewer, op("POST", "/api/v1/profile/provider", tagUsers, "connect-provider", "Connect your account with your login at the OpenID provider", may(http.StatusNotFound)), s.connectProvider)
}

func (s *Server) getProvider(context.Context, *struct{}) (*one[api.Provider], error) {
	p, err := s.accounts().Provider()
	p.ClientSecret = ""
	return &one[api.Provider]{p}, err
}

type providerIn struct{ Body api.Provider }

func (s *Server) setProvider(ctx context.Context, in *providerIn) (*one[api.Provider], error) {
	p := in.Body
	if old, err := s.accounts().Provider(); err == nil && p.ClientSecret == "" && old.Issuer == p.Issuer && old.ClientID == p.ClientID {
		p.ClientSecret = old.ClientSecret
	}
	if u, err := url.Parse(p.Issuer); err != nil || u.Host == "" || u.Scheme != "https" && !(u.Scheme == "http" && isLoopback(u.Hostname())) {
		return nil, problem.Field("issuer", "is %.100q, want a URL with https", p.Issuer)
	}
	if p.ClientID == "" {
		return nil, problem.Field("client_id", "is required")
	}
	for i, rule := range p.Rules {
		if rule.Admin == (rule.Workspace != "") {
			return nil, problem.Field("rules["+strconv.Itoa(i)+"]", "needs either admin or a workspace")
		}
		if rule.Workspace != "" {
			if _, err := s.accounts().Workspace(rule.Workspace); err != nil {
				return nil, problem.Field("rules["+strconv.Itoa(i)+"]"+".workspace", "is %.100q, which does not exist", rule.Workspace)
			}
			p.Rules[i].Role = cmp.Or(rule.Role, api.MemberEditor)
		}
	}
	if err := s.logins.provider.Check(ctx, p.Issuer); err != nil {
		return nil, problem.Field("issuer", "does not work: %v", err)
	}
	if _, err := s.Raft.Apply(ctx, state.SetProvider{Provider: &p}); err != nil {
		return nil, err
	}
	return s.getProvider(ctx, nil)
}

func (s *Server) removeProvider(ctx context.Context, _ *struct{}) (*done, error) {
	_, err := s.Raft.Apply(ctx, state.SetProvider{})
	return nil, err
}

type startProviderIn struct {
	Origin string `header:"Origin"`
}

func (s *Server) startProvider(ctx context.Context, in *startProviderIn) (*one[api.ProviderStart], error) {
	p, err := s.accounts().Provider()
	if err != nil {
		return nil, err
	}
	if in.Origin == "" {
		return nil, problem.Field("Origin", "is required: this is for browsers")
	}
	out, err := s.logins.provider.Start(ctx, p, in.Origin+signInPage)
	return &one[api.ProviderStart]{out}, s.fromProvider(err)
}

// fromProvider says what went wrong at the OpenID provider. Its faults are not ours.
func (s *Server) fromProvider(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, openid.ErrRefused):
		return problem.Forbidden("%v", err)
	}
	s.Log.Warn("the OpenID provider does not work", "err", err)
	p := problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the OpenID provider does not work: %v", err)
	p.Hint = "try again, or sign in with a password"
	return p
}

// askProvider returns the person that a browser has signed in as at the provider.
func (s *Server) askProvider(ctx context.Context, answer api.ProviderAnswer, origin string) (openid.Person, error) {
	p, err := s.accounts().Provider()
	if err != nil {
		return openid.Person{}, err
	}
	person, err := s.logins.provider.Finish(ctx, p, origin+signInPage, answer)
	return person, s.fromProvider(err)
}

// atProvider returns the account of somebody who has signed in at the provider.
func (s *Server) atProvider(ctx context.Context, answer api.ProviderAnswer, origin string) (api.User, error) {
	person, err := s.askProvider(ctx, answer, origin)
	if err != nil {
		return api.User{}, err
	}
	return s.accountOf(ctx, person)
}

// accountOf returns the account of a person, with the rights that the rules give. It creates one if a
// rule lets the person in. Only issuer and subject decide whose account it is: whoever can choose
// their e-mail address at the provider could take over other accounts otherwise.
func (s *Server) accountOf(ctx context.Context, person openid.Person) (api.User, error) {
	p, err := s.accounts().Provider()
	if err != nil {
		return api.User{}, err
	}
	granted := s.grants(p.Rules, person.Groups)
	identity := state.Identity{Issuer: person.Issuer, Subject: person.Subject}
	user, err := s.accounts().UserByIdentity(identity)
	if err == nil {
		if user.Disabled {
			return user, disabled()
		}
		return s.regrant(ctx, user, granted)
	}
	if !granted.any {
		return user, problem.Forbidden("%s, you have no access to this mesh yet: ask one of its admins for an invitation", cmp.Or(person.Name, person.Email, "sorry"))
	}
	if _, _, err := s.accounts().UserByEmail(person.Email); err == nil {
		out := problem.Conflict("there is already an account with the e-mail address %s", person.Email)
		out.Hint = "sign in with its password, then connect it with the provider under your name at the bottom of the page"
		return user, out
	}
	now := s.Clock().UTC()
	command := state.CreateUser{Identity: &identity, EndStale: true}
	command.User = api.User{ID: newID("user_"), Email: person.Email, Name: person.Name, Admin: granted.admin, CreatedAt: now}
	for _, m := range granted.memberships {
		if m.Role != "" {
			command.Memberships = append(command.Memberships, m)
		}
	}
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return user, err
	}
	return s.accounts().User(command.User.ID)
}

// grants are what the rules say about a person.
type grants struct {
	any          bool // whether a rule matches
	decidesAdmin bool // whether there are rules about admins
	admin        bool
	// memberships has each workspace that a rule names, with an empty role if none matches.
	memberships []api.Membership
}

func (s *Server) grants(rules []api.GroupRule, groups []string) grants {
	var out grants
	rank := []api.MemberRole{"", api.MemberViewer, api.MemberEditor, api.MemberAdmin}
	for _, rule := range rules {
		matches := rule.Group == api.EveryGroup || slices.Contains(groups, rule.Group)
		out.any = out.any || matches
		if rule.Admin {
			out.decidesAdmin, out.admin = true, out.admin || matches
			continue
		}
		if _, err := s.accounts().Workspace(rule.Workspace); err != nil {
			continue // it was deleted since
		}
		i := slices.IndexFunc(out.memberships, func(m api.Membership) bool { return m.Workspace == rule.Workspace })
		if i < 0 {
			i = len(out.memberships)
			out.memberships = append(out.memberships, api.Membership{Workspace: rule.Workspace})
		}
		if m := &out.memberships[i]; matches && slices.Index(rank, rule.Role) > slices.Index(rank, m.Role) {
			m.Role = rule.Role
		}
	}
	return out
}

// regrant gives a user the rights that the rules say now. What no rule is about stays.
func (s *Server) regrant(ctx context.Context, user api.User, granted grants) (api.User, error) {
	command := s.changeOf(user)
	have := s.accounts().Memberships(user.ID)
	for _, want := range granted.memberships {
		i := slices.IndexFunc(have, func(m api.Membership) bool { return m.Workspace == want.Workspace })
		if i < 0 && want.Role != "" || i >= 0 && have[i].Role != want.Role {
			command.Memberships = append(command.Memberships, want)
		}
	}
	if granted.decidesAdmin && granted.admin != user.Admin {
		command.Admin = &granted.admin
	}
	if command.Admin == nil && command.Memberships == nil {
		return user, nil
	}
	_, err := s.Raft.Apply(ctx, command)
	if errors.Is(err, state.ErrConflict) && command.Admin != nil && !granted.admin {
		s.Log.Warn("somebody has left the admins at the OpenID provider, but is the last admin of the mesh", "user", user.ID)
		command.Admin = nil
		_, err = s.Raft.Apply(ctx, command)
	}
	if err != nil {
		return user, err
	}
	return s.accounts().User(user.ID)
}

type connectIn struct {
	Origin string `header:"Origin"`
	Body   api.ProviderAnswer
}

func (s *Server) connectProvider(ctx context.Context, in *connectIn) (*one[api.User], error) {
	user, err := s.signedIn(ctx)
	if err != nil {
		return nil, err
	}
	person, err := s.askProvider(ctx, in.Body, in.Origin)
	if err != nil {
		return nil, err
	}
	command := s.changeOf(user)
	command.Identity, command.KeepSession = &state.Identity{Issuer: person.Issuer, Subject: person.Subject}, auth.Caller(ctx).ID
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	user, err = s.accounts().User(user.ID)
	return &one[api.User]{user}, err
}

// startAtProvider starts the login of a program that a person approves at the provider.
func (s *Server) startAtProvider(ctx context.Context) (*one[api.DeviceCode], error) {
	p, err := s.accounts().Provider()
	if err != nil {
		return nil, err
	}
	out, err := s.logins.provider.StartDevice(ctx, p)
	out.DeviceCode = providerDevice + out.DeviceCode
	return &one[api.DeviceCode]{out}, s.fromProvider(err)
}

func (s *Server) finishAtProvider(ctx context.Context, from Sender, code, client string) (*one[api.Login], error) {
	p, err := s.accounts().Provider()
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, deviceWait)
	defer cancel()
	person, err := s.logins.provider.FinishDevice(waiting, p, code)
	if errors.Is(err, openid.ErrPending) {
		return &one[api.Login]{}, nil
	}
	if err != nil {
		return nil, s.fromProvider(err)
	}
	user, err := s.accountOf(ctx, person)
	if err != nil {
		return nil, err
	}
	return s.openLogin(ctx, from, s.sessionOf(user, api.TokenLogin, client))
}
