package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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

// Servers returns the base URLs.
func (c Context) Servers() []string {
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

// Logins is the content of the context file: the login that commands use by default, and those for
// other meshes, which --server or `tunemesh login` selects.
type Logins struct {
	Context
	Others []Context `json:"others,omitempty"`
}

// All returns every login, the current one first.
func (l Logins) All() []Context { return append([]Context{l.Context}, l.Others...) }

// Without returns the logins for other servers than those of c, the current one first.
func (l Logins) Without(c Context) []Context {
	return slices.DeleteFunc(l.All(), func(o Context) bool {
		return len(o.Servers()) == 0 || slices.ContainsFunc(o.Servers(), func(s string) bool { return slices.Contains(c.Servers(), s) })
	})
}

// SaveContext makes c the login that commands use by default. Logins for other servers stay in the
// file.
func SaveContext(path string, c Context) error {
	saved, err := LoadLogins(path)
	if err != nil {
		return err
	}
	return SaveLogins(path, Logins{c, saved.Without(c)})
}

// AddContext saves the login of a local mesh and returns the one that commands use by default. That
// is the new one, unless the user has logged in to another mesh. Logins of local meshes that were
// deleted are removed.
func AddContext(path string, c Context) (Context, error) {
	saved, err := LoadLogins(path)
	if err != nil {
		return Context{}, err
	}
	rest := slices.DeleteFunc(saved.Without(c), func(o Context) bool {
		if o.Dev == "" {
			return false
		}
		_, err := os.Stat(o.Dev)
		return o.Dev == c.Dev || errors.Is(err, fs.ErrNotExist)
	})
	if len(rest) == 0 || rest[0] != saved.Context || saved.Dev != "" {
		return c, SaveLogins(path, Logins{c, rest})
	}
	return saved.Context, SaveLogins(path, Logins{saved.Context, append(rest[1:], c)})
}

// LeaveContext makes the login of another local mesh the default when the one with this data folder
// stops. Otherwise, commands would keep using a mesh that is gone.
func LeaveContext(path, dev string) error {
	saved, err := LoadLogins(path)
	if err != nil || saved.Dev != dev || len(saved.Others) == 0 || saved.Others[0].Dev == "" {
		return err
	}
	return SaveLogins(path, Logins{saved.Others[0], append(saved.Others[1:], saved.Context)})
}

// SaveLogins writes the context file.
func SaveLogins(path string, l Logins) error {
	if err := WritePrivate(path, l); err != nil {
		return fmt.Errorf("save context: %w", err)
	}
	return nil
}

// WritePrivate writes v as JSON to a file that only this user can read, atomically.
func WritePrivate(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, append(data, '\n'), 0o600)
}

// LoadLogins reads the context file. It is not an error if there is none.
func LoadLogins(path string) (Logins, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Logins{}, nil
	}
	if err != nil {
		return Logins{}, fmt.Errorf("read context: %w", err)
	}
	var l Logins
	if err := json.Unmarshal(data, &l); err != nil {
		return Logins{}, fmt.Errorf("context file %s is damaged (%w): delete it and run `tunemesh login` again", path, err)
	}
	return l, nil
}

// loginFor returns the saved login for servers. A token is sent only to the servers it was saved
// for, or to others that prove with their certificate that they belong to the same cluster.
func (l Logins) loginFor(servers []string) Context {
	for _, c := range l.All() {
		if !slices.ContainsFunc(servers, func(s string) bool { return !slices.Contains(c.Servers(), s) }) {
			return c
		}
	}
	known := l.Servers()
	token, err := api.ParseToken(l.Token)
	pinned := err == nil && len(token.CA) > 0
	if slices.ContainsFunc(servers, func(s string) bool {
		return !slices.Contains(known, s) && !(pinned && strings.HasPrefix(s, "https://"))
	}) {
		return Context{}
	}
	return l.Context
}
