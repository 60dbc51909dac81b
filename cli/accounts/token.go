package accounts

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// TokenCommand returns `tunemesh token`.
func TokenCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "token", Aliases: []string{"tokens"},
		Short: "Create, list and revoke tokens",
		Long: `Tokens authenticate nodes, servers and people. The role says what a token is for:

  node                  join a machine that runs stages
  server                join a server of the control plane
  viewer, user, admin   use the mesh with this program or the API
  metrics               let Prometheus read the metrics

A token that you create while you are logged in with an account belongs to it, and never grants more
than the account does. Only admins create tokens for nodes, servers, metrics and --program.

A token also identifies its cluster, so that its owner connects only to the right servers. The mesh
stores only hashes of tokens.`,
		Example: `  tunemesh token create --role node --ttl 24h --uses 1
  tunemesh token list`,
	}
	group.AddCommand(tokenCreate(a), tokenList(a), tokenRevoke(a), tokenNewCluster(a), tokenInitial(a))
	return group
}

func tokenCreate(a *app.App) *cobra.Command {
	var r api.TokenRequest
	c := &cobra.Command{
		Use:   "create",
		Short: "Create a token",
		Long: `Create a token and print it. It cannot be shown again later. For the roles node and server, print
the command to run on the machine that joins the mesh. It passes the token in the environment, where
other users of the machine cannot see it, and works for 24 hours unless you choose another --ttl.

The printed command uses the server address of this command. If that is a loopback address, which
other machines cannot use, it has the address that the servers advertise instead.
With --json: api.TokenReply, with the printed command as "command".`,
		Example: `  tunemesh token create --role node --ttl 1h --uses 1
  tunemesh token create --role server --uses 1
  tunemesh token create --role user --name nightly-training --workspace vision`,
		RunE: a.Online(func(c *app.Call) error {
			reply, err := c.Mesh.CreateToken(c.Ctx, r)
			if err != nil {
				return err
			}
			address, remark := reachable(c.Login.Servers(), reply.Servers)
			line := joinLine(reply, address)
			if c.JSON {
				return c.PrintJSON(struct {
					api.TokenReply
					Command string `json:"command,omitempty"`
					Remark  string `json:"remark,omitempty"`
				}{reply, line, remark})
			}
			if line == "" {
				c.Println(reply.Token)
				return nil
			}
			if expires := reply.Info.ExpiresAt; r.TTL == "" && !expires.IsZero() {
				fmt.Fprintf(c.Err, "The command works until %s.\n", expires.In(c.Location()).Format("2 January 15:04"))
			}
			if remark != "" {
				fmt.Fprintln(c.Err, format.Indent("Note: ", remark, table.DefaultWidth))
			}
			c.Println(line)
			return nil
		}),
	}
	f := c.Flags()
	f.StringVar((*string)(&r.Role), "role", string(api.RoleNode), "node, server, metrics, viewer, user or admin")
	f.StringVar(&r.Name, "name", "", "name shown by token list")
	f.StringVar(&r.Workspace, "workspace", "", "`name` of the only workspace for a token of the role user or viewer (default: all your workspaces; with --program the workspace default)")
	f.StringVar(&r.TTL, "ttl", "", "lifetime, such as 24h, or never (default: 24h for node and server, never for others)")
	f.BoolVar(&r.Program, "program", false, "the token belongs to a program and not to your account; for admins")
	app.NaturalVar(c, &r.MaxUses, "uses", 0, "how many nodes or servers can join with the token; 0 for any number")
	f.BoolVar(&r.Unlimited, "unlimited", false, "exempt the token from the rate limits, for a program that sends many requests")
	app.Choices(c, "role", "node", "server", "metrics", "viewer", "user", "admin")
	return c
}

// joinLine returns the command to run on a machine that joins the mesh, or "" for
// other roles. The token is not among the arguments, which every user of a machine can list.
func joinLine(r api.TokenReply, address string) string {
	switch r.Info.Role {
	case api.RoleNode:
		return "TUNEMESH_TOKEN=" + r.Token + " tunemesh nodeagent --server " + address
	case api.RoleServer:
		u, err := url.Parse(address)
		if err != nil {
			return ""
		}
		line := "TUNEMESH_TOKEN=" + r.Token + " tunemesh controlplane --join " + u.Host
		if u.Scheme == "http" {
			line += " --plain-http"
		}
		return line
	}
	return ""
}

// reachable chooses the server address for other machines: the one used here, unless
// it is a loopback address and a server advertises another.
func reachable(used, servers []string) (address, remark string) {
	for _, s := range used {
		if !loopback(s) {
			return s, ""
		}
	}
	for _, s := range servers {
		if !loopback(s) {
			return s, fmt.Sprintf("you are connected through a loopback address, which other machines cannot use; the command below has the advertised address %s", s)
		}
	}
	return cmp.Or(slices.Concat(used, servers)...), "all servers of this mesh have loopback addresses, so the command below works only on this machine; to add other machines, start the control plane with an --http-addr or --advertise that they can reach"
}

func loopback(server string) bool {
	u, err := url.Parse(server)
	if err != nil {
		return false
	}
	host := u.Hostname()
	if strings.EqualFold(host, "localhost") || strings.HasSuffix(host, ".localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		list, err := net.LookupHost(host)
		if err != nil || len(list) == 0 {
			return false
		}
		if ip, err = netip.ParseAddr(list[0]); err != nil {
			return false
		}
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}

func tokenList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the tokens",
		Long:    "List the tokens, newest first. Secrets are not shown: only their hashes are stored.\nWith --json: an array of api.Token.",
		Example: `  tunemesh token list`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Tokens(c.Ctx)
			return app.Listing[api.Token]{
				Columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 8}, {Title: "ROLE"},
					{Title: "USED", Right: true}, {Title: "EXPIRES"}, {Title: "AGE", Right: true}},
				Row: func(token api.Token) []string {
					used, expires := "-", "never"
					if token.MaxUses > 0 {
						used = fmt.Sprintf("%d of %d", len(token.UsedBy), token.MaxUses)
					}
					if !token.ExpiresAt.IsZero() {
						expires = "in " + human.Duration(token.ExpiresAt.Sub(c.Now()).Round(time.Minute))
						if token.Expired(c.Now()) {
							expires = "expired"
						}
					}
					return []string{token.ID, token.Name, string(token.Role), used, expires, c.Age(token.CreatedAt)}
				},
			}.Print(c, list, err)
		}),
	}
}

func tokenRevoke(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Aliases: []string{"rm"},
		Short: "Revoke a token",
		Long: "Revoke a token, and the tokens, sessions and invitations that were made with it.\n" +
			"Nodes that joined with it remain; see tunemesh node reject and tunemesh node remove.\nWith --json: {\"revoked\": ID}.",
		Example: `  tunemesh token revoke q7f3k2m5x4ab`,
		RunE: a.Online(func(c *app.Call) error {
			err := c.Mesh.RevokeToken(c.Ctx, c.Args[0])
			if client.IsNotFound(err) {
				err = noToken(c, err)
			}
			return c.Say(map[string]string{"revoked": c.Args[0]}, err, "Revoked %s.", app.Clip(c.Args[0]))
		}),
	}
}

// noToken adds a hint to the error about an unknown token: people often give its name instead of its id.
func noToken(c *app.Call, err error) error {
	f := app.Explain(err)
	f.Cause, f.Hint = err, "use the token's ID; `tunemesh token list` shows it"
	list, _ := c.Mesh.Tokens(c.Ctx)
	if i := slices.IndexFunc(list, func(t api.Token) bool { return t.Name == c.Args[0] }); i >= 0 {
		f.Hint = "that is the token's name; use its ID: tunemesh token revoke " + list[i].ID
	}
	return f
}

func tokenNewCluster(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "new-cluster",
		Short: "Create the secret for a new cluster of several servers",
		Long: `Create a cluster secret. Give the same secret to each server of a new cluster:
tunemesh controlplane --bootstrap-expect N --cluster-secret-file FILE. This command needs no server.

The cluster's CA, the keys between servers and the first admin token are derived from the secret.
Protect it like a root password.
With --json: {"cluster_secret"}.`,
		Example: `  umask 077; tunemesh token new-cluster > cluster.secret`,
		RunE: a.Offline(func(c *app.Call) error {
			secret := c.NewClusterSecret()
			return c.Say(map[string]string{"cluster_secret": secret}, nil, "%s", secret)
		}),
	}
}

func tokenInitial(a *app.App) *cobra.Command {
	role := string(api.RoleAdmin)
	c := &cobra.Command{
		Use:   "initial CLUSTER_SECRET_FILE",
		Short: "Print the first admin or node token of a cluster",
		Long: `Print the token that the first servers of a cluster write to admin.token or node.token. It is
derived from the cluster secret, so this command needs no server, and nodes can be prepared before
any server runs.
With --json: {"token"}.`,
		Example: `  tunemesh token initial cluster.secret | tunemesh login https://10.0.0.5:7700
  tunemesh token initial --role node cluster.secret > node.token`,
		RunE: a.Offline(func(c *app.Call) error {
			data, err := os.ReadFile(c.Args[0])
			if err != nil {
				return fmt.Errorf("read the cluster secret: %w", err)
			}
			token, err := c.InitialToken(string(data), api.Role(role))
			return c.Say(map[string]string{"token": token}, err, "%s", token)
		}),
	}
	c.Flags().StringVar(&role, "role", role, "`role` of the token: admin or node")
	return c
}
