package accounts

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
)

// loginAccount logs in with an account, and puts the login into target. It sends the mark of this
// machine's last login, and returns the next one.
func loginAccount(c *app.Call, target *app.Context, f loginFlags, marks deviceMarks) (string, error) {
	ca, err := trust(c, *target, f.ca)
	if err != nil {
		return "", err
	}
	m := c.Client(client.Config{Servers: target.Servers(), CA: ca, Retries: -1, Device: marks.of(target.Servers())})
	name := "tunemesh"
	if host, err := os.Hostname(); err == nil {
		name += " on " + host
	}
	var in api.Login
	if f.email != "" {
		in, err = loginWithPassword(c, m, f.email, name)
	} else {
		in, err = loginInBrowser(c, m, target.Servers()[0], name, f.provider)
	}
	if err != nil {
		return "", err
	}
	target.Token, target.Refresh = app.WithCA(in.Token, ca), in.RefreshToken
	return in.Device, nil
}

func loginWithPassword(c *app.Call, m *client.Client, email, name string) (api.Login, error) {
	password, err := c.AskSecret("Password: ")
	if err != nil {
		return api.Login{}, err
	}
	return m.Login(c.Ctx, api.LoginRequest{Email: email, Password: password, Client: name})
}

func loginInBrowser(c *app.Call, m *client.Client, server, name string, provider bool) (api.Login, error) {
	code, err := m.StartDevice(c.Ctx, api.DeviceRequest{Client: name, Provider: provider})
	if err != nil {
		return api.Login{}, err
	}
	link := code.URL
	if strings.HasPrefix(link, "/") {
		link = server + link
	}
	fmt.Fprintf(c.Err, "To log in, open this page and approve the code %s:\n\n  %s\n\n", app.Clip(code.UserCode), link)
	_ = browse(c.App, link) // the link is on the screen
	return m.FinishDevice(c.Ctx, api.DeviceWait{DeviceCode: code.DeviceCode, Client: name})
}

// trust returns the CA of a cluster that has its own, or nil. Unless the user has given its
// fingerprint, or a token that contains it, they must compare it.
func trust(c *app.Call, target app.Context, fingerprint string) ([]byte, error) {
	if saved, err := api.ParseToken(target.Token); err == nil && len(saved.CA) > 0 {
		return saved.CA, nil
	}
	if fingerprint != "" {
		ca, err := hex.DecodeString(strings.ReplaceAll(fingerprint, ":", ""))
		if err != nil || len(ca) != 32 {
			return nil, app.Invalid("the server prints it at its start", "invalid --ca: want 64 hex digits")
		}
		return ca, nil
	}
	ca, err := client.CAOf(c.Ctx, target.Servers()[0])
	if err != nil || ca == nil {
		return nil, err
	}
	if _, terminal := c.Terminal(); !terminal {
		return nil, app.Invalid("add --ca "+hex.EncodeToString(ca)+" if this is the right one; the server prints it at its start",
			"the mesh has its own certificate authority, which this machine does not know")
	}
	fmt.Fprintf(c.Err, "This mesh has its own certificate authority, which this machine does not know yet. Its fingerprint:\n\n  %x\n\nThe server prints the same one when it starts.\n", ca)
	if !c.Confirm("Is it the right one?") {
		return nil, &app.Error{Code: app.ExitRefused, Title: "not logged in"}
	}
	return ca, nil
}

// LogoutCommand returns `tunemesh logout`.
func LogoutCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "logout [SERVER]",
		Short: "Log out of a mesh",
		Long: `Log out of a mesh: end the login on the server, and forget it on this machine. Web
pages that were opened with "tunemesh open" are signed out too. A login with an
access token is only forgotten; admins can end it with "tunemesh token revoke". With
--json: {"server"}.`,
		Example: `  tunemesh logout
  tunemesh logout https://mesh.example.org`,
		RunE: a.Offline(func(c *app.Call) error { return logOut(c) }),
	}
}

func logOut(c *app.Call) error {
	path, err := app.ContextPath(c.Getenv)
	if err != nil {
		return err
	}
	saved, err := app.LoadLogins(path)
	if err != nil {
		return err
	}
	servers := slices.Concat(c.Args, c.Servers, saved.Servers())
	wanted := strings.TrimRight(cmp.Or(servers...), "/")
	i := slices.IndexFunc(saved.All(), func(l app.Context) bool { return slices.Contains(l.Servers(), wanted) })
	if i < 0 {
		return &app.Error{Code: app.ExitRefused, Title: "you are not logged in" + app.If(wanted == "", "", " to "+app.Clip(wanted))}
	}
	login := saved.All()[i]
	if login.Refresh != "" {
		old, _ := api.ParseToken(login.Token)
		m := c.Client(client.Config{Servers: login.Servers(), CA: old.CA, Retries: -1})
		err = m.Logout(c.Ctx, login.Refresh)
	}
	rest := app.Logins{Others: saved.Without(login)}
	if i > 0 {
		rest.Context, rest.Others = rest.Others[0], rest.Others[1:]
	}
	if saveErr := app.SaveLogins(path, rest); saveErr != nil {
		return saveErr
	}
	server := login.Servers()[0]
	if err != nil {
		return fmt.Errorf("the login is forgotten on this machine, but the server could not end it: %w", err)
	}
	return c.Result(map[string]string{"server": server}, nil, func() {
		c.Printf("Logged out of %s.\n", server)
		if login.Refresh == "" {
			fmt.Fprintln(c.Err, "The access token itself is still valid.")
		}
	})
}

// deviceMarks has api.Login.Device for each server. They have their own file, because they are needed
// when there is no login any more.
type deviceMarks map[string]string

func marksPath(contextPath string) string {
	return filepath.Join(filepath.Dir(contextPath), "devices.json")
}

// loadMarks returns no marks if the file is missing or damaged: a login works without them.
func loadMarks(contextPath string) deviceMarks {
	var marks deviceMarks
	data, err := os.ReadFile(marksPath(contextPath))
	if err != nil || json.Unmarshal(data, &marks) != nil || marks == nil {
		return deviceMarks{}
	}
	return marks
}

// of returns the mark that one of the servers of a cluster has issued, or "".
func (m deviceMarks) of(servers []string) string {
	for _, server := range servers {
		if m[server] != "" {
			return m[server]
		}
	}
	return ""
}

func saveMark(contextPath string, servers []string, mark string) error {
	if mark == "" {
		return nil
	}
	marks := loadMarks(contextPath)
	for _, server := range servers {
		marks[server] = mark
	}
	if err := app.WritePrivate(marksPath(contextPath), marks); err != nil {
		return fmt.Errorf("save that this machine has logged in: %w", err)
	}
	return nil
}
