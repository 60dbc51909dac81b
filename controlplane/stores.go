package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/events/redis"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// storesFile is the file in the data folder that keeps the cluster's stores for the next start,
// because a server needs them before it can read Raft.
const storesFile = "stores.json"

// givenStores returns the stores in this server's configuration.
func (s *Server) givenStores() api.Stores {
	c := s.config.S3
	given := api.Stores{RedisURL: s.config.RedisURL}
	given.S3 = api.ObjectStore{Endpoint: c.Endpoint, Public: c.Public, TLS: c.Secure, AccessKey: c.AccessKey, SecretKey: c.SecretKey}
	if c.Endpoint == "" {
		given.Embedded = s.id
	}
	return given
}

func objectStore(s api.ObjectStore) artifacts.Config {
	return artifacts.Config{Endpoint: s.Endpoint, Public: s.Public, Secure: s.TLS, AccessKey: s.AccessKey, SecretKey: s.SecretKey}
}

// findStores decides which stores this server uses: those of its cluster, or those of its
// configuration if it starts a new cluster. With joins, there is a cluster to fetch them from.
func (s *Server) findStores(ctx context.Context, joins bool) error {
	given := s.givenStores()
	s.stores = given
	kept, err := readPrivate(filepath.Join(s.config.Dir, storesFile))
	switch {
	case err == nil:
		s.stores = api.Stores{}
		if err := json.Unmarshal([]byte(kept), &s.stores); err != nil {
			return fmt.Errorf("controlplane: %s is damaged: %w", filepath.Join(s.config.Dir, storesFile), err)
		}
		s.member = true
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case joins:
		if err := s.fetchStores(ctx); err != nil {
			return err
		}
	}
	for _, warning := range ignoredStores(given, s.stores) {
		s.config.Log.Warn(warning)
	}
	return nil
}

// ignoredStores explains which of the given stores a server does not use, because its cluster has
// others. It says what the cluster uses and how to change it.
func ignoredStores(given, used api.Stores) (warnings []string) {
	say := func(flag, uses, change string) {
		warnings = append(warnings, fmt.Sprintf("ignoring %s: the cluster uses %s; to change that, run `tunemesh cluster settings %s`", flag, uses, change))
	}
	switch {
	case given.S3.Endpoint == "":
	case used.Embedded != "":
		say("--s3-endpoint "+given.S3.Endpoint, "the object store that is embedded in server "+used.Embedded, "--s3-endpoint "+given.S3.Endpoint)
	case given.S3.Endpoint != used.S3.Endpoint:
		say("--s3-endpoint "+given.S3.Endpoint, "the object store at "+used.S3.Endpoint, "--s3-endpoint "+given.S3.Endpoint)
	case given.S3.AccessKey != used.S3.AccessKey || given.S3.SecretKey != used.S3.SecretKey:
		say("TUNEMESH_S3_ACCESS_KEY and TUNEMESH_S3_SECRET_KEY", "other keys for the object store", "--s3-endpoint "+used.S3.Endpoint)
	}
	if given.RedisURL != "" && given.RedisURL != used.RedisURL {
		log := "event logs on the servers' disks"
		if used.RedisURL != "" {
			log = "the event log at " + used.WithoutSecrets().RedisURL
		}
		say("the Redis server "+given.WithoutSecrets().RedisURL, log, "--redis-url URL")
	}
	return warnings
}

// fetchStores gets the stores from the cluster. It waits until the cluster responds. But the first
// servers of a new cluster need each other to elect a leader, so they use their own configuration
// if there is none yet.
func (s *Server) fetchStores(ctx context.Context) error {
	for {
		var err error
		for _, address := range s.config.Join {
			if s.peers.base(address) == s.url {
				continue
			}
			var got api.Stores
			if err = s.peers.call(ctx, http.MethodGet, address, "/peer/v1/stores/keys", nil, &got); err == nil {
				s.stores, s.member = got, true
				return s.keepStores(got)
			}
			if statusOf(err) == http.StatusConflict {
				return fmt.Errorf("controlplane: this server cannot join: %w", err)
			}
		}
		if s.config.Expect > 1 {
			return nil
		}
		s.waiting(fmt.Sprintf("waiting for the cluster to say where its object store is: %v", err))
		if err := wait.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (s *Server) keepStores(stores api.Stores) error {
	data, err := json.Marshal(stores)
	if err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	return writePrivate(filepath.Join(s.config.Dir, storesFile), string(data))
}

// recordStores records the stores of the first leader for all servers.
func (s *Server) recordStores(ctx context.Context) error {
	if _, err := s.raft.Store().Stores(); err == nil {
		return nil
	}
	_, err := s.raft.Apply(ctx, state.SetStores{Stores: s.stores})
	return err
}

// followStores saves the cluster's stores for the next start. If this server uses others, it must
// restart.
func (s *Server) followStores(life context.Context) {
	var kept api.Stores
	for wait.Sleep(life, keyPoll) == nil {
		want, err := s.raft.Store().Stores()
		if err != nil || want == kept {
			continue
		}
		if err := s.keepStores(want); err != nil {
			s.config.Log.Warn("cannot save where the object store is; retrying", "error", err)
			continue
		}
		kept = want
		if want == s.stores {
			continue
		}
		s.config.Log.Warn("the cluster uses another object store or event log; restarting this server",
			"object_store", want.S3.Endpoint, "event_log", want.WithoutSecrets().RedisURL)
		if s.config.OnStoresChanged == nil {
			s.config.Fatal(errors.New("controlplane: the cluster uses another object store or event log: start this server again"))
			return
		}
		s.config.OnStoresChanged()
		return
	}
}

// Stores implements rest.Cluster.
func (c *cluster) Stores() (api.Stores, error) {
	stores, err := c.s.raft.Store().Stores()
	switch {
	case errors.Is(err, state.ErrNotFound):
		return stores, refusal(http.StatusServiceUnavailable, api.ProblemNotLeader, "%v", err)
	case err != nil:
		return stores, err
	case stores.Embedded != "":
		name := stores.Embedded
		if known, err := c.s.raft.Store().Server(name); err == nil {
			name = known.Name
		}
		return stores, conflict("copy its buckets to an S3 server such as MinIO, then run `tunemesh cluster settings --s3-endpoint HOST:PORT`",
			"this cluster can have only one server, because its files are in the embedded object store of %s", name)
	}
	return stores, nil
}

// ChangeStores implements rest.Cluster. It refuses stores that this server cannot use.
func (c *cluster) ChangeStores(ctx context.Context, change api.StoresChange, index uint64) error {
	stores, err := c.s.raft.Store().Stores()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, objectsStartTimeout)
	defer cancel()
	const unchanged = "nothing was changed"
	if change.S3 != nil {
		stores.S3, stores.Embedded = *change.S3, ""
		objects, err := artifacts.Open(ctx, objectStore(stores.S3))
		if err != nil {
			return invalid(unchanged, "this server cannot use the object store at %s: %v", stores.S3.Endpoint, err)
		}
		objects.Close()
	}
	if change.RedisURL != nil {
		stores.RedisURL = *change.RedisURL
		if err := c.checkRedis(ctx, stores.RedisURL); err != nil {
			return invalid(unchanged, "this server cannot use Redis: %v", err)
		}
	}
	_, err = c.s.raft.Apply(ctx, state.IfUnchanged(state.SetStores{Stores: stores, Replace: true}, state.KindStores, "", index))
	return err
}

// checkRedis returns an error if Redis cannot be used. An empty URL means no Redis.
func (c *cluster) checkRedis(ctx context.Context, url string) error {
	if url == "" {
		return nil
	}
	log, err := redis.Open(ctx, redis.Config{URL: url, Log: c.s.config.Log})
	if err != nil {
		return err
	}
	_, err = log.ConnectedClients(ctx)
	return errors.Join(err, log.Close())
}
