package artifacts_test

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
)

// A fault changes a request on its way to the store, or responds in the store's place and returns
// true.
type fault func(w http.ResponseWriter, r *http.Request) (responded bool)

var faults = map[string]fault{
	"a byte is changed": func(_ http.ResponseWriter, r *http.Request) bool {
		data, _ := io.ReadAll(r.Body)
		data[len(data)/2] ^= 1
		r.Body = io.NopCloser(bytes.NewReader(data))
		return false
	},
	"the connection is cut": func(_ http.ResponseWriter, r *http.Request) bool {
		r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, r.ContentLength/2), iotest.ErrReader(errors.New("cut"))))
		return false
	},
	"the store is busy and reads nothing": func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	},
}

// behindFault returns a Store whose uploads meet a fault on their first tries.
func behindFault(t *testing.T, config artifacts.Config, f fault, tries int) *artifacts.Store {
	t.Helper()
	store := config.Endpoint
	forward := &httputil.ReverseProxy{
		Transport:    &http.Transport{DisableKeepAlives: true},
		ErrorLog:     log.New(io.Discard, "", 0),
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", store },
	}
	var mu sync.Mutex
	seen := map[string]int{}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && r.ContentLength > 0 {
			part := r.URL.Path + "#" + r.URL.Query().Get("partNumber")
			mu.Lock()
			seen[part]++
			hit := seen[part] <= tries
			mu.Unlock()
			if hit && f(w, r) {
				return
			}
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	config.Endpoint, config.Public = proxy.Listener.Addr().String(), "agents-only.invalid:9000"
	s, err := artifacts.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestARetriedUploadStoresTheRightBytes(t *testing.T) {
	direct, e := s3test.Shared(t)
	onePart, twoParts := noise(1<<20), noise(17<<20)
	file := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(file, twoParts, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, f := range faults {
		t.Run(name, func(t *testing.T) {
			s := behindFault(t, e.Config(), f, 1)
			check := func(bucket, key string, want []byte, err error) {
				t.Helper()
				if err != nil {
					t.Error(err)
					return
				}
				r, err := direct.Get(t.Context(), bucket, key)
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
					t.Errorf("%s: the store has other bytes (%d of %d, %v)", key, len(got), len(want), err)
				}
			}
			a, err := s.PutBytes(t.Context(), api.BucketArtifacts, name+"/bytes", onePart)
			check(a.Bucket, a.Key, onePart, err)
			a, err = s.PutFile(t.Context(), api.BucketArtifacts, name+"/file", file)
			check(a.Bucket, a.Key, twoParts, err)
			d, err := s.PutDataset(t.Context(), name, "x.csv", iotest.HalfReader(bytes.NewReader(onePart)), int64(len(onePart)))
			check(api.BucketDatasets, d.Key, onePart, err)
		})
	}
}

func TestAnUploadThatIsAlwaysDamagedFailsAndStoresNothing(t *testing.T) {
	direct, e := s3test.Shared(t)
	s := behindFault(t, e.Config(), faults["a byte is changed"], 1000)
	a, err := s.PutBytes(t.Context(), api.BucketArtifacts, "always-damaged", noise(1000))
	if err == nil {
		t.Error("the upload succeeded")
	}
	var missing *artifacts.MissingError
	if err := direct.Verify(t.Context(), []api.Artifact{a}); !errors.As(err, &missing) || missing.Got >= 0 {
		t.Errorf("got %v, want no object", err)
	}
}

func TestAnUploadMayEndExactlyAtAPartBoundary(t *testing.T) {
	s, _ := s3test.Shared(t)
	a, err := s.PutBytes(t.Context(), api.BucketArtifacts, "boundary", noise(16<<20))
	if err == nil {
		err = s.VerifyContent(t.Context(), []api.Artifact{a})
	}
	if err != nil {
		t.Error(err)
	}
}
