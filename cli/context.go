package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// Context says which mesh the commands talk to.
type Context struct {
	// Server is a base URL, or several separated by commas.
	Server string `json:"server"`
	Token  string `json:"token,omitempty"`
	// Refresh gets the next access token if Token is one; see api.Login.
	Refresh string `json:"refresh_token,omitempty"`
	// Dev is the data folder of the local mesh if `tunemesh dev` saved the login.
	Dev string `json:"dev,omitempty"`
}

func (c Context) list() []string {
	var out []string
	for s := range strings.SplitSeq(c.Server, ",") {
		if s = strings.TrimRight(strings.TrimSpace(s), "/"); s != "" {
			out = append(out, s)
		}
	}
	return out
}

// ContextPath returns the path of the context file: tunemesh/context.json in
// $XDG_CONFIG_HOME, or in ~/.config. getenv reads the environment; nil means
// os.Getenv.
func ContextPath(getenv func(string) string) (string, error) {
	if getenv == nil {
		getenv = os.Getenv
	}
	base := getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(base) { // the XDG specification: a relative path is ignored
		home := getenv("HOME")
		if home == "" {
			var err error
			if home, err = os.UserHomeDir(); err != nil {
				return "", fmt.Errorf("cannot find the folder of the context file: set HOME or XDG_CONFIG_HOME: %w", err)
			}
		}
		base = filepath.Join(home, ".config")
	}
	return filepath.Join(base, "tunemesh", "context.json"), nil
}

// logins is the content of the context file: the login that commands use by default, and those for
// other meshes, which --server or `tunemesh login` selects.
type logins struct {
	Context
	Others []Context `json:"others,omitempty"`
}

// all returns every login, the current one first.
func (l logins) all() []Context { return append([]Context{l.Context}, l.Others...) }

// without returns the logins for other servers than those of c, the current one first.
func (l logins) without(c Context) []Context {
	return slices.DeleteFunc(l.all(), func(o Context) bool {
		return len(o.list()) == 0 || slices.ContainsFunc(o.list(), func(s string) bool { return slices.Contains(c.list(), s) })
	})
}

// SaveContext makes c the login that commands use by default. Logins for other servers stay in the
// file.
func SaveContext(path string, c Context) error {
	saved, err := loadLogins(path)
	if err != nil {
		return err
	}
	return saveLogins(path, logins{c, saved.without(c)})
}

// AddContext saves the login of a local mesh and returns the one that commands use by default. That
// is the new one, unless the user has logged in to another mesh. Logins of local meshes that were
// deleted are removed.
func AddContext(path string, c Context) (Context, error) {
	saved, err := loadLogins(path)
	if err != nil {
		return Context{}, err
	}
	rest := slices.DeleteFunc(saved.without(c), func(o Context) bool {
		if o.Dev == "" {
			return false
		}
		_, err := os.Stat(o.Dev)
		return o.Dev == c.Dev || errors.Is(err, fs.ErrNotExist)
	})
	if len(rest) == 0 || rest[0] != saved.Context || saved.Dev != "" {
		return c, saveLogins(path, logins{c, rest})
	}
	return saved.Context, saveLogins(path, logins{saved.Context, append(rest[1:], c)})
}

// LeaveContext makes the login of another local mesh the default when the one with this data folder
// stops. Otherwise, commands would go on asking a mesh that is gone.
func LeaveContext(path, dev string) error {
	saved, err := loadLogins(path)
	if err != nil || saved.Dev != dev || len(saved.Others) == 0 || saved.Others[0].Dev == "" {
		return err
	}
	return saveLogins(path, logins{saved.Others[0], append(saved.Others[1:], saved.Context)})
}

// saveLogins writes the context file atomically and makes it readable by this user only.
func saveLogins(path string, l logins) error {
	data, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("save context: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("save context: %w", err)
	}
	if err := atomicfile.WriteFile(path, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("save context: %w", err)
	}
	return nil
}

// LoadContext returns the login that commands use by default. Without a file it is empty.
func LoadContext(path string) (Context, error) {
	l, err := loadLogins(path)
	return l.Context, err
}

func loadLogins(path string) (logins, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return logins{}, nil
	}
	if err != nil {
		return logins{}, fmt.Errorf("read context: %w", err)
	}
	var l logins
	if err := json.Unmarshal(data, &l); err != nil {
		return logins{}, fmt.Errorf("context file %s is damaged (%w): delete it and run `tunemesh login` again", path, err)
	}
	return l, nil
}

// loginFor returns the saved login for servers. A token is sent only to the servers it was saved
// for, or to others that prove with their certificate that they belong to the same cluster.
func (l logins) loginFor(servers []string) Context {
	for _, c := range l.all() {
		if !slices.ContainsFunc(servers, func(s string) bool { return !slices.Contains(c.list(), s) }) {
			return c
		}
	}
	known := l.list()
	token, err := api.ParseToken(l.Token)
	pinned := err == nil && len(token.CA) > 0
	if slices.ContainsFunc(servers, func(s string) bool {
		return !slices.Contains(known, s) && !(pinned && strings.HasPrefix(s, "https://"))
	}) {
		return Context{}
	}
	return l.Context
}

// target returns the mesh to talk to. Flags take precedence over the environment,
// and the environment over the context file.
func (a *app) target() (Context, error) {
	t := Context{Server: strings.Join(a.servers, ","), Token: a.token}
	if t.Server == "" {
		t.Server = a.Getenv("TUNEMESH_SERVER")
	}
	if t.Token == "" {
		t.Token = a.Getenv("TUNEMESH_TOKEN")
	}
	if t.Server == "" || t.Token == "" {
		path, err := ContextPath(a.Getenv)
		if err != nil {
			return t, err
		}
		saved, err := loadLogins(path)
		if err != nil {
			return t, err
		}
		if t.Server == "" {
			t.Server = saved.Server
		}
		if t.Token == "" {
			login := saved.loginFor(t.list())
			t.Token, t.Refresh = login.Token, login.Refresh
		}
	}
	if len(t.list()) == 0 {
		return t, &failure{code: ExitUnreachable, title: "no server configured", hint: "start one on this machine with `tunemesh dev`, or set a server with --server, TUNEMESH_SERVER or `tunemesh login`"}
	}
	for _, s := range t.list() {
		if err := checkServer(s); err != nil {
			return t, err
		}
	}
	return t, nil
}

func checkServer(s string) error {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return &failure{code: ExitUsage, title: fmt.Sprintf("invalid server address %q", clip(s)), hint: "write it as http://HOST:PORT or https://HOST:PORT"}
	}
	return nil
}
