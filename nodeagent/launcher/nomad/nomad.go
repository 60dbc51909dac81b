package nomad

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	nomad "github.com/hashicorp/nomad/api"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// DefaultJob is the name of the job in nomad/tunemesh-stage.nomad.hcl.
const DefaultJob = "tunemesh-stage"

// Config configures a Cluster. The address, region, namespace and certificates come from the
// environment variables that all of Nomad's tools use: NOMAD_ADDR, NOMAD_REGION, NOMAD_NAMESPACE,
// NOMAD_CACERT, NOMAD_CLIENT_CERT, NOMAD_CLIENT_KEY, NOMAD_TOKEN.
type Config struct {
	// Job is the parameterized job for stages; DefaultJob by default.
	Job string
	// TokenFile has the ACL token. It is read before every request, because tokens expire.
	TokenFile string
}

// Cluster is a Nomad cluster. It implements remote.Backend.
type Cluster struct {
	cfg    Config
	client *nomad.Client

	mu   sync.Mutex
	jobs map[string]string // Nomad's job ids by the names of tasks
}

// Open returns a cluster. It does not connect yet.
func Open(c Config) (*Cluster, error) {
	c.Job = cmp.Or(c.Job, DefaultJob)
	client, err := nomad.NewClient(nomad.DefaultConfig())
	if err != nil {
		return nil, fmt.Errorf("nomad: %w", err)
	}
	return &Cluster{cfg: c, client: client, jobs: map[string]string{}}, nil
}

// Close closes idle connections.
func (c *Cluster) Close() error {
	c.client.Close()
	return nil
}

// Name implements remote.Backend.
func (c *Cluster) Name() string { return "nomad" }

// token returns the ACL token, or "" to use that in the environment.
func (c *Cluster) token() (string, error) {
	if c.cfg.TokenFile == "" {
		return "", nil
	}
	data, err := os.ReadFile(c.cfg.TokenFile)
	if err != nil {
		return "", fmt.Errorf("nomad: ACL token: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

func (c *Cluster) reading(ctx context.Context) (*nomad.QueryOptions, error) {
	token, err := c.token()
	return (&nomad.QueryOptions{AuthToken: token}).WithContext(ctx), err
}

func (c *Cluster) writing(ctx context.Context) (*nomad.WriteOptions, error) {
	token, err := c.token()
	return (&nomad.WriteOptions{AuthToken: token}).WithContext(ctx), err
}

// status returns the HTTP status of an error, or 0.
func status(err error) int {
	if unexpected, ok := errors.AsType[nomad.UnexpectedResponseError](err); ok {
		return unexpected.StatusCode()
	}
	return 0
}

// Submit implements remote.Backend.
func (c *Cluster) Submit(ctx context.Context, t remote.Task) error {
	job, err := c.variant(ctx, t)
	if err != nil {
		return err
	}
	write, err := c.writing(ctx)
	if err != nil {
		return err
	}
	write.IdempotencyToken = t.Name // Nomad returns the job that it has if the task is dispatched again
	reply, _, err := c.client.Jobs().DispatchOpts(&nomad.DispatchOptions{
		JobID: job, IdPrefixTemplate: t.Name, Payload: []byte(t.Ticket), Priority: priority(t.Priority),
		Meta: map[string]string{"job": t.Job, "stage": t.Stage, "attempt": strconv.Itoa(t.Attempt), "fence": strconv.FormatUint(t.Fence, 10)},
	}, write)
	if err != nil {
		return refused(fmt.Errorf("nomad: dispatch: %w", err))
	}
	c.remember(t.Name, reply.DispatchedJobID)
	return nil
}

// refused turns errors that the next try would get too into a failure of the attempt. Tokens may be
// replaced at any time, so those errors count as temporary.
func refused(err error) error {
	if s := status(err); s == http.StatusBadRequest || s == http.StatusNotFound || s == http.StatusRequestEntityTooLarge {
		return &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED", Message: err.Error(),
			Hint: "check the job for stages: nomad job run nomad/tunemesh-stage.nomad.hcl"}
	}
	return err
}

// priority translates the priority of a job in the mesh, -100 to 100, to Nomad's 1 to 100.
func priority(p int) int { return max(1, 50+p/2) }

func (c *Cluster) remember(task, job string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs[task] = job
}

// find returns Nomad's id for a task, or "" if Nomad does not know it.
func (c *Cluster) find(ctx context.Context, task string) (string, error) {
	c.mu.Lock()
	id := c.jobs[task]
	c.mu.Unlock()
	if id != "" {
		return id, nil
	}
	read, err := c.reading(ctx)
	if err != nil {
		return "", err
	}
	read.Filter = fmt.Sprintf("DispatchIdempotencyToken == %q", task)
	list, _, err := c.client.Jobs().List(read)
	if err != nil {
		return "", fmt.Errorf("nomad: find the task: %w", err)
	}
	if len(list) == 0 {
		return "", nil
	}
	c.remember(task, list[0].ID)
	return list[0].ID, nil
}

// Stop implements remote.Backend.
func (c *Cluster) Stop(ctx context.Context, task string) error {
	id, err := c.find(ctx, task)
	if err != nil || id == "" {
		return err
	}
	write, err := c.writing(ctx)
	if err != nil {
		return err
	}
	if _, _, err := c.client.Jobs().Deregister(id, false, write); err != nil && status(err) != http.StatusNotFound {
		return fmt.Errorf("nomad: stop: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.jobs, task)
	return nil
}

const (
	// runningWait is how long a request for a change may wait. It is short, because Nomad does not
	// respond early when the job is purged.
	runningWait = 10 * time.Second
	// pendingWait is shorter, because the reason for waiting changes without an allocation.
	pendingWait = 5 * time.Second
)

// Await implements remote.Backend.
func (c *Cluster) Await(ctx context.Context, task string, last remote.State) (remote.State, error) {
	id, err := c.find(ctx, task)
	if err != nil {
		return last, err
	}
	if id == "" {
		return remote.State{Phase: remote.Ended}, nil // removed, also by garbage collection
	}
	read, err := c.reading(ctx)
	if err != nil {
		return last, err
	}
	read.WaitIndex, read.WaitTime = last.Since, runningWait
	if last.Phase == remote.Pending {
		read.WaitTime = pendingWait
	}
	allocs, meta, err := c.client.Jobs().Allocations(id, true, read)
	if err != nil {
		return last, fmt.Errorf("nomad: follow the task: %w", err)
	}
	var state remote.State
	if len(allocs) == 0 {
		if state, err = c.unplaced(ctx, id); err != nil {
			return last, err
		}
	} else {
		state = stateOf(slices.MaxFunc(allocs, func(a, b *nomad.AllocationListStub) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) }))
	}
	// The index goes back if Nomad was restored from a backup.
	if state.Since = meta.LastIndex; state.Since < last.Since {
		state.Since = 0
	}
	return state, nil
}

// unplaced returns the state of a job that has no allocation.
func (c *Cluster) unplaced(ctx context.Context, id string) (remote.State, error) {
	read, err := c.reading(ctx)
	if err != nil {
		return remote.State{}, err
	}
	job, _, err := c.client.Jobs().Info(id, read)
	if status(err) == http.StatusNotFound {
		return remote.State{Phase: remote.Ended}, nil
	}
	if err != nil {
		return remote.State{}, fmt.Errorf("nomad: follow the task: %w", err)
	}
	if job.Stop != nil && *job.Stop || job.Status != nil && *job.Status == "dead" {
		return remote.State{Phase: remote.Ended}, nil
	}
	evals, _, err := c.client.Jobs().Evaluations(id, read)
	if err != nil {
		return remote.State{}, fmt.Errorf("nomad: follow the task: %w", err)
	}
	reason := "waits for Nomad to place it"
	var newest uint64
	for _, e := range evals {
		for _, m := range e.FailedTGAllocs {
			if e.CreateIndex >= newest {
				newest, reason = e.CreateIndex, waits(m)
			}
		}
	}
	return remote.State{Phase: remote.Pending, Reason: reason}, nil
}
