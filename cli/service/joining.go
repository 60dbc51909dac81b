package service

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/doctor"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent"
)

// joining connects this machine to a mesh as a node. On the first start it enrolls the
// node.
type joining struct {
	dir, name string
	version   string // of this program
	servers   []string
	token     string // the join token, or empty
	preflight bool   // run the checks of doctor before the first join
	log       *slog.Logger

	id     nodeagent.Identity
	member nodeagent.Membership
}

// join returns a client with the credential of this node. It retries while no server
// responds, and fails if a server rejects the node.
func (j *joining) join(ctx context.Context) (*client.Client, error) {
	var err error
	if j.id, err = nodeagent.LoadIdentity(j.dir); errors.Is(err, fs.ErrPermission) {
		return nil, app.Invalid("run the command as root, or add `--data-dir ~/.local/share/tunemesh/agent`",
			"this user cannot keep the node's data in %s", j.dir)
	} else if err != nil {
		return nil, err
	}
	if j.member, err = nodeagent.LoadMembership(j.dir); err != nil {
		return nil, err
	}
	if len(j.servers) == 0 {
		j.servers = j.member.Servers
	}
	switch {
	case len(j.servers) == 0:
		return nil, app.Invalid("", "missing --server with the URL of a control plane server: `tunemesh token create` prints the complete command")
	case j.token == "" && j.member.Credential == "":
		return nil, app.Invalid("", "the first start needs a token with the role node: create one with `tunemesh token create`, and set TUNEMESH_TOKEN or --token-file")
	}
	if token, err := api.ParseToken(j.token); err != nil {
		return nil, app.Exit(app.ExitUsage, err)
	} else if token.Role != "" && token.Role != api.RoleNode {
		return nil, app.Invalid("", "the token has the role %s, but a node needs the role node: create one with `tunemesh token create --role node`", token.Role)
	}
	if j.preflight && j.member.Credential == "" {
		if err := doctor.Preflight(ctx, j.version, j.dir, j.servers, j.token, j.log); err != nil {
			return nil, err
		}
	}
	for j.member.Credential == "" {
		_, err := j.enroll(ctx)
		if err == nil {
			break
		}
		if refused(err) {
			return nil, err
		}
		if ctx.Err() == nil {
			j.log.Warn("cannot reach a server to enroll this node; retrying", "servers", j.servers, "error", err)
		}
		if err := wait.Sleep(ctx, 2*time.Second); err != nil {
			return nil, err
		}
	}
	return j.connect(j.member.Credential, j.enroll), nil
}

func (j *joining) connect(token string, renew func(context.Context) (string, error)) *client.Client {
	return client.New(client.Config{Servers: j.servers, Token: token, Renew: renew, UserAgent: "tunemesh-agent/" + j.version})
}

// refused reports whether a server rejected this node.
func refused(err error) bool {
	var p *api.Problem
	return errors.Is(err, client.ErrWrongCA) ||
		errors.As(err, &p) && p.Status/100 == 4 && p.Status != http.StatusTooManyRequests && p.Status != http.StatusRequestTimeout
}

// enroll requests a new credential for this node and saves it.
func (j *joining) enroll(ctx context.Context) (string, error) {
	// Without a join token, the old credential identifies the CA to trust. It may have
	// expired: the node authenticates with its key.
	cp := j.connect(cmp.Or(j.token, j.member.Credential), nil)
	defer cp.Close()
	reply, err := nodeagent.Enrol(ctx, j.id, j.name, cp)
	if err != nil {
		return "", err
	}
	j.member = nodeagent.Membership{Credential: reply.Credential, Servers: j.servers}
	if err := j.member.Save(j.dir); err != nil {
		return "", err
	}
	if reply.Approval != "" {
		j.log.Warn("this node must be approved by an administrator: tunemesh node approve "+j.id.NodeID,
			"node", j.id.NodeID, "approval", reply.Approval)
	}
	return reply.Credential, nil
}

// registered saves the addresses of further servers, in case the given ones fail.
func (j *joining) registered(cp *client.Client, r api.RegistrationReply) {
	given := !slices.ContainsFunc(j.servers, func(s string) bool { return !onLoopback(s) })
	var more []string
	for _, s := range r.Servers {
		// Ignore loopback addresses unless this agent runs on the server's machine.
		if given || !onLoopback(s) {
			more = append(more, s)
		}
	}
	cp.AddServers(more)
	known := slices.Clone(j.servers)
	for _, s := range more {
		if s = strings.TrimRight(s, "/"); !slices.Contains(known, s) {
			known = append(known, s)
		}
	}
	if j.member.Credential != "" && !slices.Equal(known, j.member.Servers) {
		j.member.Servers = known
		if err := j.member.Save(j.dir); err != nil {
			j.log.Warn("cannot save the server addresses for the next start", "error", err)
		}
	}
}

func onLoopback(server string) bool {
	u, err := url.Parse(server)
	if err != nil {
		return false
	}
	host := u.Hostname()
	return host == "localhost" || host == "::1" || strings.HasPrefix(host, "127.")
}
