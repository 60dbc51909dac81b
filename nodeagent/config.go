package nodeagent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// ControlPlane is the agent's client of the control plane. Errors may be an *api.Problem. The type
// api.ProblemStaleFence means that the control plane has given up on the attempt: the agent must
// stop it and delete its files.
type ControlPlane interface {
	// Register registers the node or updates its capability.
	Register(ctx context.Context, nodeID string, r api.Registration) (api.RegistrationReply, error)
	// Heartbeat renews the node's lease.
	Heartbeat(ctx context.Context, nodeID string, h api.Heartbeat) (api.HeartbeatReply, error)
	// Assignments returns all attempts that should run on the node. It waits until they are
	// newer than index, or until wait is over.
	Assignments(ctx context.Context, nodeID string, index uint64, wait time.Duration) (api.Assignments, error)
	// AppendEvents sends lines of a stage's output. The acknowledgment says what the server
	// has, even if there is also an error.
	AppendEvents(ctx context.Context, fence uint64, b api.EventBatch) (api.EventAck, error)
	// RequestUploads returns presigned PUT URLs.
	RequestUploads(ctx context.Context, fence uint64, r api.UploadRequest) (api.UploadReply, error)
	// Multipart performs one step of a multipart upload.
	Multipart(ctx context.Context, fence uint64, step api.MultipartStep, r api.MultipartRequest) (api.Multipart, error)
	// ReportCheckpoint registers an uploaded checkpoint.
	ReportCheckpoint(ctx context.Context, fence uint64, r api.CheckpointReport) error
	// NextRequest waits for a request to the model that an attempt serves. Its id is empty if there
	// is none in time.
	NextRequest(ctx context.Context, fence uint64, wait time.Duration) (api.ServingRequest, error)
	// AnswerRequest streams the response to a request.
	AnswerRequest(ctx context.Context, fence uint64, id string, status int, kind string, body io.Reader) error
	// ReportAttempt reports an attempt's start or end.
	ReportAttempt(ctx context.Context, fence uint64, r api.AttemptReport) error
}

// Config configures an agent. Only Dir is required.
type Config struct {
	// Dir is the agent's folder for its key, cache, attempts and checkpoints.
	Dir string
	// Name is the node's display name; the host name by default.
	Name   string
	Labels map[string]string
	// Version is the program's version, shown by `node list`.
	Version string

	// Executable is the tunemesh binary, which the agent runs as "shim SPEC" and "trainer
	// KIND"; the running program by default.
	Executable string
	// StageEnv is added to the environment of every stage, as KEY=value.
	StageEnv []string
	// StageRead and StageWrite are folders that stages may read or change, besides system folders
	// and their own.
	StageRead, StageWrite []string
	// Private are folders that stages may not read even if they lie in folders that they may read,
	// such as /usr/local.
	Private []string
	// ShareAll turns the isolation of stages off: they may do whatever the agent may.
	ShareAll bool
	// StageQuota limits the processes of each stage and the size of its files.
	StageQuota launcher.Quota
	// Niceness is the nice value of stages, 0 to 19; 5 by default, so that a training run does
	// not starve the agent and its lease.
	Niceness int

	// StopStagesOnExit makes Run stop its stages when its context ends, as a mesh with a
	// single node needs it. Otherwise they keep running, and the next agent in this folder
	// takes them over, as during an upgrade.
	StopStagesOnExit bool
	// StopGrace is how long a stage may take to save a checkpoint after SIGTERM, before SIGKILL
	// follows; 2 minutes by default.
	StopGrace time.Duration
	// ExitGrace is how long stages may take to save a checkpoint when StopStagesOnExit stops
	// them; 8 s by default.
	ExitGrace time.Duration

	// LeftoverTimeout is how long to retry uploading the artifacts of a failed attempt before it is
	// reported without them; 2 minutes by default.
	LeftoverTimeout time.Duration

	// HeartbeatInterval overrides the interval that the control plane sets.
	HeartbeatInterval time.Duration
	// PollWait is how long a request for assignments may wait for a change; 55 s by default.
	PollWait time.Duration
	// FlushInterval is how often the agent reads a stage's output; 50 ms by default. With
	// inotify it reads as soon as something is written.
	FlushInterval time.Duration
	// PollSpools disables inotify, so that only FlushInterval counts.
	PollSpools bool
	// ProbeInterval is how often the agent asks whether the control plane still has the
	// lines that it acknowledged. It asks for attempts that are silent or have ended; 5 s by
	// default.
	ProbeInterval time.Duration
	// SpoolBytes limits the disk space for the output of one attempt, and for that of all
	// ended attempts together; 1 GiB by default. Beyond it the oldest lines are dropped, and
	// an event says which.
	SpoolBytes int64
	// RetryBase is the pause after the first failed call. It doubles with each further
	// failure, up to RetryMax; 200 ms and 10 s by default.
	RetryBase, RetryMax time.Duration

	// StallTimeout is how long a transfer may make no progress before it is restarted;
	// 1 minute by default.
	StallTimeout time.Duration

	// CacheBytes limits the input cache; 20 GiB by default.
	CacheBytes int64
	// KeepJobs is how long to keep the checkpoints of a job without assignments; 7 days by
	// default.
	KeepJobs time.Duration
	// MinFreeBytes is the free disk space below which old jobs and cached inputs are deleted
	// early; 2 GiB by default.
	MinFreeBytes int64

	// HTTP is the client for presigned URLs; by default one without an overall timeout.
	HTTP *http.Client
	// Launcher starts stages; by default as local processes.
	Launcher launcher.Launcher
	// Detect returns the machine's capability; capability.Detect by default.
	Detect func(ctx context.Context, dir string) api.Capability
	// DetectInterval is how often Detect is called while GPULoads finds the same GPUs; 5 minutes by default.
	DetectInterval time.Duration
	// GPULoads measures the GPUs; capability.GPULoads by default.
	GPULoads func(ctx context.Context) []api.GPULoad
	// MetricsAddr is the address of /metrics, which the control plane passes on to Prometheus;
	// empty if there is none.
	MetricsAddr string
	// OnRegistered is called after every registration. The response has the peers and the key
	// for the gossip. It must not block.
	OnRegistered func(api.RegistrationReply)
	// GossipKeys returns the digest of this machine's gossip keys, which is sent with every
	// heartbeat. Nil or an empty digest means that there is no gossip.
	GossipKeys func() string
	Logger     *slog.Logger
}

// withDefaults fills in empty fields. It makes paths absolute, because stages run in another
// folder.
func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, errors.New("nodeagent: Config.Dir is missing: set it to a folder for the agent's key, cache and attempts")
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return c, fmt.Errorf("nodeagent: folder %s: %w", c.Dir, err)
	}
	c.Dir = dir
	if c.Executable == "" {
		if c.Executable, err = os.Executable(); err != nil {
			return c, fmt.Errorf("nodeagent: find the running program: %w", err)
		}
	}
	for _, list := range []*[]string{&c.StageRead, &c.StageWrite} {
		if *list, err = folders(*list); err != nil {
			return c, err
		}
	}
	c.Private = slices.Clone(c.Private)
	for i, dir := range c.Private { // may not exist yet
		if c.Private[i], err = filepath.Abs(dir); err != nil {
			return c, fmt.Errorf("nodeagent: folder %s: %w", dir, err)
		}
	}
	for _, dir := range c.StageWrite {
		for _, private := range append([]string{c.Dir}, c.Private...) {
			if within(private, dir) {
				return c, fmt.Errorf("nodeagent: stages cannot be allowed to change %s, because it contains %s: choose a folder of their own", dir, private)
			}
		}
	}
	for _, kv := range c.StageEnv {
		if name, _, ok := strings.Cut(kv, "="); !ok || name == "" {
			return c, fmt.Errorf("nodeagent: environment variable for stages: %q is not NAME=VALUE", kv)
		}
	}
	if c.StageQuota.Processes < 0 || c.StageQuota.FileBytes < 0 {
		return c, errors.New("nodeagent: the limits of a stage's processes and file size cannot be negative")
	}
	if c.Name == "" {
		if c.Name, err = os.Hostname(); err != nil || c.Name == "" {
			c.Name = "node"
		}
	}
	def(&c.Niceness, 5)
	def(&c.StopGrace, 2*time.Minute)
	def(&c.ExitGrace, 8*time.Second)
	def(&c.LeftoverTimeout, 2*time.Minute)
	def(&c.PollWait, 55*time.Second)
	def(&c.FlushInterval, 50*time.Millisecond)
	def(&c.ProbeInterval, 5*time.Second)
	def(&c.SpoolBytes, 1<<30)
	def(&c.RetryBase, 200*time.Millisecond)
	def(&c.RetryMax, 10*time.Second)
	def(&c.StallTimeout, time.Minute)
	def(&c.DetectInterval, 5*time.Minute)
	def(&c.CacheBytes, 20<<30)
	def(&c.KeepJobs, 7*24*time.Hour)
	def(&c.MinFreeBytes, 2<<30)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Detect == nil {
		c.Detect = capability.Detect
	}
	if c.GPULoads == nil {
		c.GPULoads = capability.GPULoads
	}
	return c, nil
}

// folders returns the absolute paths of existing folders, without symbolic links.
func folders(list []string) ([]string, error) {
	var out []string
	for _, dir := range list {
		path, err := filepath.Abs(dir)
		if err == nil {
			path, err = filepath.EvalSymlinks(path)
		}
		if err != nil {
			return nil, fmt.Errorf("nodeagent: folder for stages: %w", err)
		}
		out = append(out, path)
	}
	return out, nil
}

func def[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
