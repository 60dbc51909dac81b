package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// versions is the JSON output of the command.
type versions struct {
	Client api.Version `json:"client"`
	// Server is the version of the first server that responded.
	Server  *api.Version    `json:"server,omitempty"`
	Servers []serverVersion `json:"servers,omitempty"`
}

type serverVersion struct {
	URL     string       `json:"url"`
	Version *api.Version `json:"version,omitempty"`
	Error   string       `json:"error,omitempty"`
}

// VersionCommand returns `tunemesh version`.
func VersionCommand(a *app.App) *cobra.Command {
	var clientOnly bool
	c := &cobra.Command{
		Use:   "version",
		Short: "Show the versions of this program and the servers",
		Long: `Show the versions of this program and of all servers. The command succeeds even if a
server does not respond.
With --json: {"client": api.Version, "server": api.Version or absent, "servers": [{"url", "version"
or "error"}]}.`,
		Example: `  tunemesh version
  tunemesh version --client --json`,
		RunE: a.Offline(func(c *app.Call) error {
			v := versions{Client: c.Version}
			remark := ""
			if !clientOnly {
				v.Servers, remark = serverVersions(c)
			}
			for _, s := range v.Servers {
				if v.Server == nil {
					v.Server = s.Version
				}
			}
			return c.Result(v, nil, func() {
				f := c.Facts()
				f.Add("Client", versionText(v.Client))
				f.Add("Server", remark)
				for _, s := range v.Servers {
					text := s.Error
					if s.Version != nil {
						text = versionText(*s.Version)
					}
					if len(v.Servers) > 1 && !strings.Contains(text, s.URL) {
						text = s.URL + ": " + text
					}
					f.Add("Server", text)
				}
				f.Print()
			})
		}),
	}
	c.Flags().BoolVar(&clientOnly, "client", false, "show only the version of this program")
	return c
}

// versionTime limits the wait for servers.
const versionTime = 3 * time.Second

// serverVersions requests the versions of all servers: those of --server or the login, and the others
// that they know. If there is no server, it returns the reason.
func serverVersions(c *app.Call) (list []serverVersion, reason string) {
	target, err := c.Target()
	if err != nil {
		return nil, app.Explain(err).Title
	}
	ctx, cancel := context.WithTimeout(c.Ctx, versionTime)
	defer cancel()
	urls := target.Servers()
	peers, _ := c.Connect(target, -1).Peers(ctx) // without a token, only the known servers are queried
	for _, p := range peers {
		if p.URL != "" && !slices.Contains(urls, p.URL) {
			urls = append(urls, p.URL)
		}
	}
	list = make([]serverVersion, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() { list[i] = versionOf(c, app.Context{Server: url, Token: target.Token}) })
	}
	asking.Wait()
	return list, ""
}

func versionOf(c *app.Call, target app.Context) serverVersion {
	ctx, cancel := context.WithTimeout(c.Ctx, versionTime)
	defer cancel()
	v, err := c.Connect(target, -1).Version(ctx)
	if err != nil {
		return serverVersion{URL: target.Server, Error: app.Explain(err).Title}
	}
	return serverVersion{URL: target.Server, Version: &v}
}

func versionText(v api.Version) string {
	s := "tunemesh " + v.Version
	if v.Commit != "" {
		s += " (" + v.Commit + ")"
	}
	return fmt.Sprintf("%s, %s, protocol %d", s, v.Go, v.Protocol)
}
