package service

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// ThrowAway starts an empty control plane in a temporary folder, for `backup drill`. Only this
// machine can reach it. It has its own object store, no agent, and no backups, even if the restored
// state has a schedule for them.
func ThrowAway(ctx context.Context, v api.Version) (app.ThrowAway, error) {
	dir, err := os.MkdirTemp("", "tunemesh-drill-*")
	if err != nil {
		return app.ThrowAway{}, err
	}
	config := privateServer(v, slog.New(slog.DiscardHandler))
	config.Dir, config.NoBackups, config.Models, config.DefaultModel = dir, true, nil, ""
	server, err := config.open(ctx)
	if err != nil {
		return app.ThrowAway{}, errors.Join(err, os.RemoveAll(dir))
	}
	stop := func() error { return errors.Join(server.Close(), os.RemoveAll(dir)) }
	token, err := server.AdminToken()
	if err != nil {
		return app.ThrowAway{}, errors.Join(err, stop())
	}
	return app.ThrowAway{Context: app.Context{Server: server.URL(), Token: token}, Stop: stop}, nil
}
