package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/controlplane"
)

// throwAwayMesh starts an empty control plane in a temporary folder, for `backup drill`. Only this
// machine can reach it. It has its own object store, no agent, and no backups, even if the restored
// state has a schedule for them.
func throwAwayMesh(ctx context.Context) (app.ThrowAway, error) {
	dir, err := os.MkdirTemp("", "tunemesh-drill-*")
	if err != nil {
		return app.ThrowAway{}, err
	}
	config, err := serverConfig(localConfig{dir: dir, httpAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0", gossipAddr: "127.0.0.1:0", log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return app.ThrowAway{}, errors.Join(err, os.RemoveAll(dir))
	}
	config.PlainHTTP, config.Bootstrap, config.ElectionTimeout = true, true, 200*time.Millisecond
	config.NoBackups, config.Models, config.DefaultModel = true, nil, ""
	server, err := controlplane.Open(ctx, config)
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
