package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// cutEveryThirdUpload starts a proxy that passes only half of every third upload to the store and
// then breaks both connections. It returns the proxy's address.
func cutEveryThirdUpload(t *testing.T, store string, cuts *atomic.Int64) string {
	var uploads atomic.Int64
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport:    &http.Transport{DisableKeepAlives: true, DisableCompression: true},
		ErrorLog:     log.New(io.Discard, "", 0),
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", store // the Host header stays, because it is signed
			if r.In.Method == http.MethodPut && r.In.ContentLength > 0 && uploads.Add(1)%3 == 0 {
				cuts.Add(1)
				r.Out.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.In.Body, r.In.ContentLength/2), iotest.ErrReader(errors.New("cut"))))
			}
		},
	})
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

// TUNEMESH_E2E_DATA=FILE runs a job with the default settings on that file instead of a short one
// on the example.
func TestEveryArtifactIsRightWhenTheStoreCutsEveryThirdUpload(t *testing.T) {
	file, config := os.Getenv("TUNEMESH_E2E_DATA"), "{}"
	if file == "" {
		file, config = "../../examples/support-tickets.csv", `{"training":{"max_steps":10,"checkpoint_steps":5},"evaluation":{"max_samples":8}}`
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var direct string
	var cuts atomic.Int64
	c := newClusterWith(t, func(store string) string {
		direct = store
		return cutEveryThirdUpload(t, store, &cuts)
	})
	line, err := c.cli("token", "create", "--role", "node")
	if err != nil {
		t.Fatal(err)
	}
	c.join(line, "ws1")
	c.awaitNodes(1)

	ctx := t.Context()
	dataset, err := c.client().UploadDataset(ctx, filepath.Base(file), bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	job, err := c.client().SubmitJob(ctx, api.JobSpec{DatasetID: dataset.ID, Config: []byte(config)})
	if err != nil {
		t.Fatal(err)
	}
	if job = c.await(job.ID, 20*time.Minute); job.State != api.JobSucceeded {
		t.Fatalf("the job is %s: %s\n%s", job.State, job.Reason, pretty(job.Stages))
	}

	store, err := artifacts.New(artifacts.Config{Endpoint: direct, AccessKey: s3Access, SecretKey: s3Secret})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	sum := sha256.Sum256(data)
	named := []api.Artifact{{Name: file, Bucket: api.BucketDatasets,
		Key: dataset.Key, Size: int64(len(data)), SHA256: hex.EncodeToString(sum[:])}}
	for _, s := range job.Stages {
		named = append(named, s.Artifacts...)
	}
	named = append(named, awaitEventArchive(t, store, job.ID))
	if err := store.VerifyContent(ctx, named); err != nil {
		t.Error(err)
	}
	if cuts.Load() < int64(len(named))/3 {
		t.Errorf("only %d uploads were cut for %d artifacts", cuts.Load(), len(named))
	}
	t.Logf("%d uploads were cut; %d artifacts were checked", cuts.Load(), len(named))
}

// awaitEventArchive waits until the server has uploaded the events of a job. It returns them with
// the hash of the stored bytes, which Verify compares with the hash that the server announced.
func awaitEventArchive(t *testing.T, store *artifacts.Store, job string) api.Artifact {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		all, err := store.ListBucket(t.Context(), api.BucketArtifacts)
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(all, func(a api.Artifact) bool { return strings.HasPrefix(a.Key, job+"/events/") })
		if i < 0 {
			continue
		}
		content, err := store.Get(t.Context(), all[i].Bucket, all[i].Key)
		if err != nil {
			t.Fatal(err)
		}
		defer content.Close()
		sum := sha256.New()
		if _, err := io.Copy(sum, content); err != nil {
			t.Fatal(err)
		}
		all[i].SHA256 = hex.EncodeToString(sum.Sum(nil))
		return all[i]
	}
	t.Fatalf("timed out waiting for the event archive of job %s", job)
	return api.Artifact{}
}
