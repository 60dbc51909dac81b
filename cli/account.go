package cli

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// loginAccount logs in with an account, and puts the login into target. It sends the mark of this
// machine's last login, and returns the next one.
func (c *call) loginAccount(target *Context, f loginFlags, marks deviceMarks) (string, error) {
	ca, err := c.trust(*target, f.ca)
	if err != nil {
		return "", err
	}
	m := client.New(client.Config{
		Servers: target.list(), CA: ca, HTTP: c.HTTP, Retries: -1, UserAgent: "tunemesh-cli/" + c.Version.Version,
		Device: marks.of(target.list()),
	})
	name := "tunemesh"
	if host, err := os.Hostname(); err == nil {
		name += " on " + host
	}
	var in api.Login
	if f.email != "" {
		in, err = c.loginWithPassword(m, f.email, name)
	} else {
		in, err = c.loginInBrowser(m, target.list()[0], name, f.provider)
	}
	if err != nil {
		return "", err
	}
	target.Token, target.Refresh = withCA(in.Token, ca), in.RefreshToken
	return in.Device, nil
}

// withCA returns a token in the form that also identifies the cluster.
func withCA(token string, ca []byte) string {
	return api.JoinToken{CA: ca, Role: api.RoleUser, Bearer: token}.String()
}

func (c *call) loginWithPassword(m *client.Client, email, name string) (api.Login, error) {
	password, err := c.askSecret("Password: ")
	if err != nil {
		return api.Login{}, err
	}
	return m.Login(c.ctx, api.LoginRequest{Email: email, Password: password, Client: name})
}

func (c *call) loginInBrowser(m *client.Client, server, name string, provider bool) (api.Login, error) {
	code, err := m.StartDevice(c.ctx, api.DeviceRequest{Client: name, Provider: provider})
	if err != nil {
		return api.Login{}, err
	}
	link := code.URL
	if strings.HasPrefix(link, "/") {
		link = server + link
	}
	fmt.Fprintf(c.err, "To log in, open this page and approve the code %s:\n\n  %s\n\n", clip(code.UserCode), link)
	_ = c.browse(link) // the link is on the screen
	return m.FinishDevice(c.ctx, api.DeviceWait{DeviceCode: code.DeviceCode, Client: name})
}

// trust returns the CA of a cluster that has its own, or nil. Unless the user has given its
// fingerprint, or a token that contains it, they must compare it.
func (c *call) trust(target Context, fingerprint string) ([]byte, error) {
	if saved, err := api.ParseToken(target.Token); err == nil && len(saved.CA) > 0 {
		return saved.CA, nil
	}
	if fingerprint != "" {
		ca, err := hex.DecodeString(strings.ReplaceAll(fingerprint, ":", ""))
		if err != nil || len(ca) != 32 {
			return nil, invalid("the server prints it at its start", "invalid --ca: want 64 hex digits")
		}
		return ca, nil
	}
	ca, err := client.CAOf(c.ctx, target.list()[0])
	if err != nil || ca == nil {
		return nil, err
	}
	in, terminal := c.terminal()
	if !terminal {
		return nil, invalid("add --ca "+hex.EncodeToString(ca)+" if this is the right one; the server prints it at its start", "the mesh has its own certificate authority, which this machine does not know")
	}
	fmt.Fprintf(c.err, "This mesh has its own certificate authority, which this machine does not know yet. Its fingerprint:\n\n  %x\n\nThe server prints the same one when it starts.\nIs it the right one? [y/N] ", ca)
	answer, err := readLine(in)
	if err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"y", "yes"}, strings.ToLower(answer)) {
		return nil, &failure{code: ExitRefused, title: "not logged in"}
	}
	return ca, nil
}

// renewal returns a function that gets the next access token of a saved login and saves it, or nil for
// logins with a token that lasts.
func (a *app) renewal(target Context) func(context.Context) (string, error) {
	if target.Refresh == "" {
		return nil
	}
	return func(ctx context.Context) (string, error) {
		old, err := api.ParseToken(target.Token)
		if err != nil {
			return "", err
		}
		m := client.New(client.Config{Servers: target.list(), CA: old.CA, HTTP: a.HTTP, UserAgent: "tunemesh-cli/" + a.Version.Version})
		defer m.Close()
		in, err := m.Refresh(ctx, target.Refresh)
		if err != nil {
			return "", err
		}
		token := withCA(in.Token, old.CA)
		if path, err := ContextPath(a.Getenv); err == nil {
			_ = replaceToken(path, target.Refresh, token) // the next command can renew it again
		}
		return token, nil
	}
}

// replaceToken replaces the access token of a saved login.
func replaceToken(path, refresh, token string) error {
	saved, err := loadLogins(path)
	if err != nil {
		return err
	}
	found := false
	replace := func(c *Context) {
		if c.Refresh == refresh {
			c.Token, found = token, true
		}
	}
	replace(&saved.Context)
	for i := range saved.Others {
		replace(&saved.Others[i])
	}
	if !found {
		return nil
	}
	return saveLogins(path, saved)
}

func (a *app) logoutCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "logout [SERVER]",
		Short: "Log out of a mesh",
		Long: `Log out of a mesh: end the login on the server, and forget it on this machine. Web
pages that were opened with "tunemesh open" are signed out too. A login with an
access token is only forgotten; admins can end it with "tunemesh token revoke". With
--json: {"server"}.`,
		Example: `  tunemesh logout
  tunemesh logout https://mesh.example.org`,
		Args: atMost(1),
		RunE: a.offline(func(c *call) error { return c.logout() }),
	}
}

func (c *call) logout() error {
	path, err := ContextPath(c.Getenv)
	if err != nil {
		return err
	}
	saved, err := loadLogins(path)
	if err != nil {
		return err
	}
	servers := append(slices.Clone(c.args), c.servers...)
	if len(servers) == 0 {
		servers = saved.list()
	}
	i := slices.IndexFunc(saved.all(), func(l Context) bool {
		return len(servers) > 0 && slices.Contains(l.list(), strings.TrimRight(servers[0], "/"))
	})
	if i < 0 {
		return &failure{code: ExitRefused, title: "you are not logged in" + to(servers)}
	}
	login := saved.all()[i]
	if login.Refresh != "" {
		old, _ := api.ParseToken(login.Token)
		m := client.New(client.Config{Servers: login.list(), CA: old.CA, HTTP: c.HTTP, Retries: -1, UserAgent: "tunemesh-cli/" + c.Version.Version})
		err = m.Logout(c.ctx, login.Refresh)
	}
	rest := logins{Others: saved.without(login)}
	if i > 0 {
		rest.Context, rest.Others = rest.Others[0], rest.Others[1:]
	}
	if saveErr := saveLogins(path, rest); saveErr != nil {
		return saveErr
	}
	server := login.list()[0]
	if err != nil {
		return fmt.Errorf("the login is forgotten on this machine, but the server could not end it: %w", err)
	}
	if c.json {
		return c.printJSON(map[string]string{"server": server})
	}
	fmt.Fprintf(c.out, "Logged out of %s.\n", server)
	if login.Refresh == "" {
		fmt.Fprintln(c.err, "The access token itself is still valid.")
	}
	return nil
}

func to(servers []string) string {
	if len(servers) == 0 {
		return ""
	}
	return " to " + clip(servers[0])
}

// accountMesh is the part of the API for accounts. *client.Client implements it.
type accountMesh interface {
	Session(ctx context.Context) (api.Session, error)
	Users(ctx context.Context) ([]api.User, error)
	User(ctx context.Context, id string) (api.User, error)
	CreateUser(ctx context.Context, r api.UserRequest, key string) (api.UserReply, error)
	ChangeUser(ctx context.Context, id string, change api.UserChange) (api.User, error)
	DeleteUser(ctx context.Context, id string) error
	InviteUser(ctx context.Context, id string) (api.Invitation, error)
	Profile(ctx context.Context) (api.Profile, error)
	ChangeProfile(ctx context.Context, change api.ProfileChange) (api.User, error)
	Provider(ctx context.Context) (api.Provider, error)
	SetProvider(ctx context.Context, p api.Provider) (api.Provider, error)
	RemoveProvider(ctx context.Context) error
}

// onAccounts wraps a command that manages accounts.
func (a *app) onAccounts(run func(*call, accountMesh) error) func(*cobra.Command, []string) error {
	return a.online(func(c *call) error {
		m, ok := c.mesh.(accountMesh)
		if !ok {
			return invalid("upgrade the server", "this server does not have accounts")
		}
		return run(c, m)
	})
}
