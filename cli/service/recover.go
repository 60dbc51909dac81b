package service

import (
	"context"
	"time"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/controlplane"
)

// Recover implements `cluster recover`.
func Recover(ctx context.Context, dir string, do bool) (app.Recovery, error) {
	r, err := controlplane.Recover(ctx, dir, do, time.Now())
	if err != nil {
		return app.Recovery{}, err
	}
	out := app.Recovery{
		Server: recoveryServer(r.Self), Others: []app.RecoveryServer{}, LastIndex: r.Last, LastTerm: r.Term,
		OpenJobs: r.Jobs, Attempts: r.Attempts, Datasets: r.Datasets, Done: do, Backup: r.Backup, Index: r.Index,
	}
	for _, o := range r.Others {
		out.Others = append(out.Others, recoveryServer(o))
	}
	return out, nil
}

func recoveryServer(l controlplane.LostServer) app.RecoveryServer {
	return app.RecoveryServer{ID: l.ID, Name: l.Name, URL: l.URL, Voter: l.Voter}
}
