package accounts

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
)

// UserCommand returns `tunemesh user`.
func UserCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "user", Aliases: []string{"users"},
		Short: "Invite people and manage their accounts",
		Long: `Each person has an account. Admins invite them, and manage the mesh. Programs and nodes use
tokens instead; see "tunemesh token".`,
		Example: `  tunemesh user invite anna@example.org
  tunemesh user list`,
	}
	group.AddCommand(userInvite(a), userList(a), userShow(a), userEdit(a),
		userPassword(a), userDisable(a, true), userDisable(a, false), userDelete(a))
	return group
}

func userInvite(a *app.App) *cobra.Command {
	var r api.UserRequest
	var workspaces []string
	c := &cobra.Command{
		Use:   "invite [EMAIL]",
		Short: "Create an account and print a link for its owner",
		Long: `Create an account and print a link with which its owner chooses a password. The link
works once, for 7 days. Send it to them yourself: the mesh sends no e-mail. Without
an e-mail address, whoever opens the link chooses it too.

For somebody who already has an account, print a link to choose a new password.
With --json: api.UserReply, with the link as "link".`,
		Example: `  tunemesh user invite anna@example.org --name Anna
  tunemesh user invite ben@example.org --workspace vision:viewer
  tunemesh user invite --admin`,
		RunE: a.Online(func(c *app.Call) error {
			for _, w := range workspaces {
				name, role, _ := strings.Cut(w, ":")
				r.Memberships = append(r.Memberships, api.Membership{Workspace: name, Role: cmp.Or(api.MemberRole(role), api.MemberEditor)})
			}
			r.Email = c.Arg(0)
			out, err := invite(c, r)
			if err != nil {
				return err
			}
			link := api.InvitationLink(c.Login.Servers()[0], *out.Invitation)
			if c.JSON {
				return c.PrintJSON(struct {
					api.UserReply
					Link string `json:"link"`
				}{out, link})
			}
			fmt.Fprintf(c.Err, "This link works once, until %s:\n", out.Invitation.ExpiresAt.In(c.Location()).Format("2 January 15:04"))
			c.Println(link)
			return nil
		}),
	}
	c.Flags().StringVar(&r.Name, "name", "", "name of the person; they can change it")
	c.Flags().BoolVar(&r.Admin, "admin", false, "let them manage the mesh: servers, nodes, accounts and all workspaces")
	c.Flags().StringSliceVar(&workspaces, "workspace", nil, "`WORKSPACE[:ROLE]` that they become a member of; the role is viewer, editor or admin (default default:editor)")
	return c
}

// invite creates an account, or a new invitation for one that exists.
func invite(c *app.Call, r api.UserRequest) (api.UserReply, error) {
	if r.Email != "" {
		have, err := c.Mesh.User(c.Ctx, r.Email)
		if err == nil {
			if r.Admin && !have.Admin || r.Memberships != nil {
				return api.UserReply{}, app.Invalid("change it with `tunemesh user edit`, then repeat this without other flags",
					"%s already has an account", app.Clip(r.Email))
			}
			invitation, err := c.Mesh.InviteUser(c.Ctx, have.ID)
			return api.UserReply{User: have, Invitation: &invitation}, err
		}
		if !client.IsNotFound(err) {
			return api.UserReply{}, err
		}
	}
	out, err := c.Mesh.CreateUser(c.Ctx, r, "")
	if err == nil && out.Invitation == nil {
		err = errors.New("the server has made no invitation")
	}
	return out, err
}

func userList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the accounts",
		Long:    "List the accounts.\nWith --json: an array of api.User.",
		Example: `  tunemesh user list`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Users(c.Ctx)
			return app.Listing[api.User]{
				Columns: []table.Column{{Title: "EMAIL", Shrink: 12}, {Title: "NAME", Shrink: 8},
					{Title: "ROLE"}, {Title: "STATUS"}, {Title: "LAST SIGN-IN", Right: true}},
				Row: func(u api.User) []string {
					return []string{emailOf(u), u.Name, roleOf(u), statusOf(u), c.Age(u.SignedInAt)}
				},
			}.Print(c, list, err)
		}),
	}
}

// emailOf returns an address or the id, which commands accept too.
func emailOf(u api.User) string { return cmp.Or(u.Email, u.ID) }

func roleOf(u api.User) string { return app.If(u.Admin, "admin", "user") }

func statusOf(u api.User) string {
	switch {
	case u.Disabled:
		return "disabled"
	case len(u.SignsInWith) == 0:
		return "invited"
	}
	return "active"
}

func userShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show [EMAIL]",
		Short:   "Show an account, by default your own",
		Long:    "Show an account, by default your own with its workspaces and sessions.\nWith --json: api.User, or api.Profile for your own.",
		Example: "  tunemesh user show\n  tunemesh user show anna@example.org",
		RunE: a.Online(func(c *app.Call) error {
			if len(c.Args) == 1 {
				u, err := c.Mesh.User(c.Ctx, c.Args[0])
				return c.Result(u, err, func() { printUser(c, api.Profile{User: u}) })
			}
			p, err := c.Mesh.Profile(c.Ctx)
			return c.Result(p, err, func() { printUser(c, p) })
		}),
	}
}

func printUser(c *app.Call, p api.Profile) {
	f := c.Facts()
	f.Add("Name", p.Name)
	f.Add("E-mail", p.Email)
	f.Add("ID", p.ID)
	f.Add("Role", roleOf(p.User))
	f.Add("Status", statusOf(p.User))
	var ways []string
	for _, w := range p.SignsInWith {
		ways = append(ways, map[api.SignInWay]string{api.WithPassword: "a password", api.WithProvider: "the OpenID provider"}[w])
	}
	f.Add("Signs in with", strings.Join(ways, " and "))
	f.Add("Created", c.When(p.CreatedAt))
	f.AddIf(!p.SignedInAt.IsZero(), "Last sign-in", c.When(p.SignedInAt))
	for _, w := range p.Memberships {
		f.Add("Workspace", w.Workspace+", "+string(w.Role))
	}
	for _, s := range p.Sessions {
		here := app.If(s.ID == p.SessionID, " (this one)", "")
		f.Add("Session", s.Name+here+", since "+c.When(s.CreatedAt))
	}
	f.Print()
}

// userChange returns a command that changes the account in its first argument.
func userChange(a *app.App, c *cobra.Command, change func(*app.Call) (api.UserChange, error), said string) *cobra.Command {
	c.Long = c.Short + ".\nWith --json: api.User."
	c.ValidArgsFunction = a.Complete(users)
	c.RunE = a.Online(func(c *app.Call) error {
		want, err := change(c)
		if err != nil {
			return err
		}
		u, err := c.Mesh.ChangeUser(c.Ctx, c.Args[0], want)
		return c.Say(u, err, said, app.Clip(emailOf(u)))
	})
	return c
}

var users = app.KindOf("user", nil, (*client.Client).Users, func(_ *app.Call, u api.User) app.Named {
	return app.Named{ID: emailOf(u), Label: u.Name}
})

func userEdit(a *app.App) *cobra.Command {
	var name, email string
	var admin bool
	c := userChange(a, &cobra.Command{
		Use:   "edit EMAIL",
		Short: "Change the name, the e-mail address or the role of an account",
		Example: `  tunemesh user edit anna@example.org --admin
  tunemesh user edit anna@example.org --admin=false
  tunemesh user edit anna@example.org --email anna.meyer@example.org`,
	}, func(c *app.Call) (api.UserChange, error) {
		out := api.UserChange{Name: app.Given(c, "name", name), Email: app.Given(c, "email", email), Admin: app.Given(c, "admin", admin)}
		if out == (api.UserChange{}) {
			return out, app.Usage(c.Cmd, "nothing to change: see the flags")
		}
		return out, nil
	}, "Changed %s.")
	c.Flags().StringVar(&name, "name", "", "new name")
	c.Flags().StringVar(&email, "email", "", "new e-mail address")
	c.Flags().BoolVar(&admin, "admin", false, "whether they manage the mesh")
	return c
}

func userDisable(a *app.App, disabled bool) *cobra.Command {
	c, said := &cobra.Command{Use: "disable EMAIL", Short: "Disable an account: its sessions end, and its tokens have no access",
		Example: "  tunemesh user disable anna@example.org"}, "Disabled %s."
	if !disabled {
		c, said = &cobra.Command{Use: "enable EMAIL", Short: "Enable a disabled account", Example: "  tunemesh user enable anna@example.org"},
			"Enabled %s."
	}
	return userChange(a, c, func(*app.Call) (api.UserChange, error) { return api.UserChange{Disabled: &disabled}, nil }, said)
}

func userDelete(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete EMAIL", Aliases: []string{"rm"},
		Short:             "Delete an account",
		Long:              "Delete an account with its sessions and tokens. What its owner has created stays.\nWith --json: {\"deleted\": EMAIL}.",
		Example:           `  tunemesh user delete anna@example.org`,
		ValidArgsFunction: a.Complete(users),
		RunE: a.Online(func(c *app.Call) error {
			err := c.Mesh.DeleteUser(c.Ctx, c.Args[0])
			return c.Say(map[string]string{"deleted": c.Args[0]}, err, "Deleted %s.", app.Clip(c.Args[0]))
		}),
	}
}

func userPassword(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "password [EMAIL]",
		Short: "Change a password, by default your own",
		Long: `Change a password, by default your own. All other sessions of the account end.

The command asks for your current password, unless you change somebody else's as an
admin. In a pipe it reads the current and the new password from one line each. To
let somebody choose their password themselves, use "tunemesh user invite". With
--json: api.User.`,
		Example:           "  tunemesh user password\n  tunemesh user password anna@example.org",
		ValidArgsFunction: a.Complete(users),
		RunE: a.Online(func(c *app.Call) error {
			var change api.ProfileChange
			var err error
			if len(c.Args) == 0 {
				if change.CurrentPassword, err = c.AskSecret("Current password: "); err != nil {
					return err
				}
			}
			fresh, err := c.AskSecret("New password: ")
			if err != nil {
				return err
			}
			if _, terminal := c.Terminal(); terminal {
				if again, err := c.AskSecret("New password again: "); err != nil || again != fresh {
					return errors.Join(err, app.Invalid("try again", "the two new passwords differ"))
				}
			}
			var u api.User
			if len(c.Args) == 1 {
				u, err = c.Mesh.ChangeUser(c.Ctx, c.Args[0], api.UserChange{Password: &fresh})
			} else {
				change.Password = &fresh
				u, err = c.Mesh.ChangeProfile(c.Ctx, change)
			}
			return c.Say(u, err, "Changed the password of %s.", app.Clip(emailOf(u)))
		}),
	}
}
