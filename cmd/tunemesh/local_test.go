package main

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

// A second mesh in the same folder is refused, with what to do instead.
func TestTwoMeshesCannotShareAFolder(t *testing.T) {
	c := localConfig{dir: t.TempDir(), httpAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0", gossipAddr: "127.0.0.1:0", log: slog.New(slog.DiscardHandler)}
	mesh, err := startLocal(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()
	_, err = startLocal(context.Background(), c)
	var said bytes.Buffer
	if code := app.Report(&said, err); code != app.ExitUsage || !strings.Contains(said.String(), "another server runs in the folder") || !strings.Contains(said.String(), "--data-dir") {
		t.Errorf("exit code %d: %s", code, said.String())
	}
}
