package cluster

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
)

func clusterOpenID(a *app.App) *cobra.Command {
	var p api.Provider
	var rules []string
	var remove bool
	c := &cobra.Command{
		Use:   "openid",
		Short: "Show or change the OpenID provider with which people sign in",
		Long: `Show the OpenID provider with which people sign in, or change it. Settings without a flag stay.

Register the mesh at the provider as a web application, with
https://YOUR-MESH/sign-in as its redirect URI. Put the client secret into
TUNEMESH_OPENID_SECRET. The mesh never shows it.

Each --rule gives the members of a group at the provider a role, at each of their
sign-ins. GROUP=admin lets them manage the mesh, GROUP=WORKSPACE:ROLE makes them a
viewer, editor or admin of a workspace. The group * is everybody who can sign in
there. Somebody without a matching rule needs an invitation. With --json:
api.Provider.`,
		Example: `  tunemesh cluster openid --issuer https://login.example.org --client-id mesh --rule ops=admin
  tunemesh cluster openid --remove`,
		RunE: a.Online(func(c *app.Call) error {
			if remove {
				return c.Say(api.Provider{}, c.Mesh.RemoveProvider(c.Ctx), "Removed the OpenID provider.")
			}
			have, err := c.Mesh.Provider(c.Ctx)
			if err != nil && !client.IsNotFound(err) {
				return err
			}
			missing := err != nil
			changed, err := changeProvider(c, &have, p, rules)
			if err != nil {
				return err
			}
			if changed {
				have, err = c.Mesh.SetProvider(c.Ctx, have)
			} else if missing {
				return c.Say(have, nil, "People sign in with passwords only. To add an OpenID provider, see: tunemesh cluster openid --help")
			}
			return c.Result(have, err, func() { printProvider(c, have) })
		}),
	}
	f := c.Flags()
	f.StringVar(&p.Issuer, "issuer", "", "base `URL` of the provider")
	f.StringVar(&p.ClientID, "client-id", "", "id of the mesh at the provider")
	f.StringVar(&p.Name, "name", "", "name of the provider on the sign-in page")
	f.StringSliceVar(&p.Scopes, "scope", nil, "further scopes to ask for, such as groups")
	f.StringVar(&p.GroupsClaim, "groups-claim", "", "claim that lists a person's groups (default groups)")
	f.StringArrayVar(&rules, "rule", nil, "`GROUP=admin` or GROUP=WORKSPACE:ROLE; repeat it for more; replaces all rules")
	f.BoolVar(&remove, "remove", false, "remove the provider")
	return c
}

// changeProvider applies the flags to the present settings.
func changeProvider(c *app.Call, have *api.Provider, p api.Provider, rules []string) (changed bool, err error) {
	set := func(flag string, apply func()) {
		if c.Cmd.Flags().Changed(flag) {
			apply()
			changed = true
		}
	}
	set("issuer", func() { have.Issuer = p.Issuer })
	set("client-id", func() { have.ClientID = p.ClientID })
	set("name", func() { have.Name = p.Name })
	set("scope", func() { have.Scopes = p.Scopes })
	set("groups-claim", func() { have.GroupsClaim = p.GroupsClaim })
	set("rule", func() {
		have.Rules = nil
		for _, text := range rules {
			at := strings.LastIndexByte(text, '=') // groups of a directory contain others
			group, what := text[:max(at, 0)], text[at+1:]
			workspace, role, inWorkspace := strings.Cut(what, ":")
			switch {
			case group == "" || !inWorkspace && what != "admin" || inWorkspace && workspace == "":
				err = app.Invalid("write it as mesh-admins=admin or research=vision:editor", "invalid --rule %q", app.Clip(text))
			case inWorkspace:
				have.Rules = append(have.Rules, api.GroupRule{Group: group, Workspace: workspace, Role: api.MemberRole(role)})
			default:
				have.Rules = append(have.Rules, api.GroupRule{Group: group, Admin: true})
			}
		}
	})
	if secret := c.Getenv("TUNEMESH_OPENID_SECRET"); secret != "" {
		have.ClientSecret, changed = secret, true
	}
	return changed, err
}

func printProvider(c *app.Call, p api.Provider) {
	f := c.Facts()
	f.Add("Name", p.Name)
	f.Add("Issuer", p.Issuer)
	f.Add("Client ID", p.ClientID)
	f.Add("Scopes", strings.Join(append([]string{"openid", "profile", "email"}, p.Scopes...), ", "))
	for _, r := range p.Rules {
		who := app.If(r.Group == api.EveryGroup, "everybody", "members of "+r.Group)
		f.Add("Rule", who+": "+app.If(r.Admin, "admin of the mesh", string(r.Role)+" of the workspace "+r.Workspace))
	}
	f.AddIf(len(p.Rules) == 0, "Rules", "none: people need an invitation")
	f.Print()
}
