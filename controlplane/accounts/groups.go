package accounts

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// accountOf returns the account of a person, with the rights that the provider's rules give. It creates
// one if a rule lets the person in. Only issuer and subject decide whose account it is: otherwise, whoever
// can choose their e-mail address at the provider could take over other accounts.
func (s *Service) accountOf(ctx context.Context, person openid.Person) (api.User, error) {
	p, err := s.Store.Provider()
	if err != nil {
		return api.User{}, err
	}
	granted := s.grants(p.Rules, person.Groups)
	if user, err := s.Store.UserByIdentity(*identityOf(person)); err == nil {
		if user.Disabled {
			return api.User{}, disabled()
		}
		return s.regrant(ctx, user, granted)
	}
	if !granted.any {
		name := cmp.Or(person.Name, person.Email, "sorry")
		return api.User{}, problem.Forbidden("%s, you have no access to this mesh yet: ask one of its admins for an invitation", name)
	}
	if _, _, err := s.Store.UserByEmail(person.Email); err == nil {
		return api.User{}, problem.Conflict("there is already an account with the e-mail address %s", person.Email).
			WithHint("sign in with its password, then connect it with the provider under your name at the bottom of the page")
	}
	user := api.User{ID: newID(userPrefix), Email: person.Email, Name: person.Name, Admin: granted.admin, CreatedAt: s.now()}
	memberships := slices.DeleteFunc(granted.memberships, func(m api.Membership) bool { return m.Role == "" })
	return s.saved(ctx, user.ID, state.CreateUser{User: user, Identity: identityOf(person), Memberships: memberships, EndStale: true})
}

// grants are what the rules say about a person.
type grants struct {
	any          bool // whether a rule matches
	decidesAdmin bool // whether there are rules about admins
	admin        bool
	// memberships has each workspace that a rule names, with an empty role if none matches.
	memberships []api.Membership
}

func (s *Service) grants(rules []api.GroupRule, groups []string) grants {
	var out grants
	rank := []api.MemberRole{"", api.MemberViewer, api.MemberEditor, api.MemberAdmin}
	for _, rule := range rules {
		matches := rule.Group == api.EveryGroup || slices.Contains(groups, rule.Group)
		out.any = out.any || matches
		if rule.Admin {
			out.decidesAdmin, out.admin = true, out.admin || matches
			continue
		}
		if _, err := s.Store.Workspace(rule.Workspace); err != nil {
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
func (s *Service) regrant(ctx context.Context, user api.User, granted grants) (api.User, error) {
	command := s.changeOf(user)
	have := s.Store.Memberships(user.ID)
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
	changed, err := s.saved(ctx, user.ID, command)
	if errors.Is(err, state.ErrConflict) && command.Admin != nil && !granted.admin {
		s.Log.Warn("somebody has left the admins at the OpenID provider, but is the last admin of the mesh", "user", user.ID)
		command.Admin = nil
		return s.saved(ctx, user.ID, command)
	}
	return changed, err
}
