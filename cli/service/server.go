package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
)

// The arguments with which a server starts this program as a child process.
const (
	ChildS3     = "s3-child"
	ChildReader = "reader"
)

const anyPort = "127.0.0.1:0"

// serverConfig is the config of a server, with the limits of the processes in which it reads datasets.
type serverConfig struct {
	controlplane.Config
	readerMiB int64
	readerCPU time.Duration
}

func newServer(v api.Version) serverConfig {
	mini := controlplane.BundledModel{Files: bundled.Mini(), Parameters: bundled.MiniParameters, License: bundled.MiniLicense}
	return serverConfig{Config: controlplane.Config{
		Version: v, Models: map[string]controlplane.BundledModel{bundled.MiniName: mini}, DefaultModel: bundled.MiniName,
	}}
}

// privateServer returns the config of a server that stays alone. It needs no TLS, since it listens on loopback.
func privateServer(v api.Version, log *slog.Logger) serverConfig {
	c := newServer(v)
	c.HTTPAddr, c.RaftAddr, c.GossipAddr, c.Log = anyPort, anyPort, anyPort, log
	c.PlainHTTP, c.Bootstrap, c.ElectionTimeout = true, true, 200*time.Millisecond
	return c
}

// define defines the flags that controlplane and dev share.
func (c *serverConfig) define(f *pflag.FlagSet) {
	f.StringSliceVar(&c.AllowedHosts, "allowed-host", nil,
		"further `NAME` at which clients may reach the API, such as that of a proxy; *.example.org allows all names that end so; can be repeated")
	f.StringVar(&c.RedisURL, "redis-url", "",
		"`URL` of a Redis server for the event log: redis://, redis+sentinel:// or redis+cluster://, with rediss for TLS; keep a password out of the process list with TUNEMESH_REDIS_URL (default: this server's disk)")
	f.StringVar(&c.Wording.URL, "ollama-url", "",
		"`URL` of an Ollama server that words the assistant's answers, such as http://127.0.0.1:11434 (default: the rules word them)")
	f.StringVar(&c.Wording.Model, "ollama-model", wording.DefaultModel, "`model` in Ollama that words the answers")
	f.Int64Var(&c.Events.KeepBytes, "events-keep-bytes", 0, "maximum `BYTES` of events to keep for each running job (0: no limit)")
	f.DurationVar(&c.Events.KeepFor, "events-keep-for", 0, "maximum `TIME` to keep the events of a running job (0: no limit)")
	f.DurationVar(&c.Events.KeepArchived, "events-keep-archived", 0,
		"`TIME` to keep the events of a finished job after they are archived (default 1h)")
	f.Int64Var(&c.readerMiB, "preview-memory-mib", 0,
		"memory in `MiB` for one preview or check of a dataset (0: 1 to 8 GiB, by file size and free memory)")
	f.DurationVar(&c.readerCPU, "preview-cpu-time", 0,
		"processor `TIME` for one preview or check of a dataset (0: 15s, and 20s for each MiB)")
}

// open starts the server.
func (c serverConfig) open(ctx context.Context) (*controlplane.Server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the path of this program: %w", err)
	}
	c.S3Child = []string{self, ChildS3}
	c.Reader = reader.New(reader.Config{
		Command: []string{self, ChildReader}, FreeMemory: memory.FreeMemory(), Log: c.Log,
		Limits: reader.Limits{Memory: max(c.readerMiB, 0) << 20, CPU: max(c.readerCPU, 0)},
	})
	server, err := controlplane.Open(ctx, c.Config)
	if errors.Is(err, controlplane.ErrInUse) {
		return nil, app.Invalid("use that one, stop it, or choose another folder with --data-dir", "another server runs in the folder %s", c.Dir)
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(file, fs.ErrPermission) {
		return nil, app.Invalid("run the command as root, or choose a folder of your own with --data-dir", "%v", err)
	}
	return server, err
}
