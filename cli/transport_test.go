package cli_test

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// fakeMesh is the transport of the real client in tests. It responds from memory.
type fakeMesh struct {
	mu        sync.Mutex
	datasets  []api.Dataset
	jobs      []api.JobDetail
	nodes     []api.Node
	models    []api.Model
	artifacts []api.StageArtifact
	letters   []api.DeadLetter
	attempts  []api.Attempt // they have stopped when they are listed again
	events    []api.Event
	bytes     map[string]string // by artifact name
	objects   map[string][]api.Artifact
	garbage   api.Garbage
	// own has responses that a test adds to those of routes, or that replace them.
	own routes

	submitted []api.JobSpec
	planned   []api.JobSpec
	jobPlan   *api.JobPlan // the plan, if not the usual one
	uploads   []string
	knownAs   string // the name under which the mesh has the uploaded file already
	manifests []api.ModelManifest
	stored    []string // SHA-256 of files that the mesh has of other models
	lost      int      // how often a model's files are missing when it is registered
	cancelled string

	submitError error
	full        string // the artifact for which there is no room on the disk
	// onJob changes a job before it is sent. It gets the number of the request, starting at 1.
	onJob func(n int, j *api.JobDetail) error
	calls int
	// hold keeps a stream of events open after the last one.
	hold chan struct{}
	// breakAfter is the event after which the stream breaks once.
	breakAfter uint64
}

// routes maps patterns of http.ServeMux to responses. A response is a value to send as JSON, a slice to send
// as a page, an io.Reader, an *api.Problem, an error of the network, or a handler that returns one of these.
type routes map[string]any

type handler = func(r *http.Request) any

var notFound = &api.Problem{Type: api.ProblemNotFound, Title: "Not Found", Status: 404, Detail: "there is no such thing in the mesh"}

func (m *fakeMesh) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.routes()
	maps.Copy(all, m.own)
	var response any = notFound
	mux := http.NewServeMux()
	for pattern, v := range all {
		if fixed, _, _ := strings.Cut(pattern[strings.Index(pattern, "/"):], "{"); !strings.HasPrefix(r.URL.Path, fixed) {
			continue // registering all patterns for each request would take most of the time of the tests
		}
		mux.HandleFunc(pattern, func(_ http.ResponseWriter, r *http.Request) {
			if response = v; reflect.TypeOf(v) == reflect.TypeFor[handler]() {
				response = v.(handler)(r)
			}
		})
	}
	mux.ServeHTTP(httptest.NewRecorder(), r.Clone(r.Context()))

	out := &http.Response{StatusCode: http.StatusOK, Request: r, ContentLength: -1, Header: http.Header{"Content-Type": {"application/json"}}}
	switch v := response.(type) {
	case *api.Problem:
		out.StatusCode = v.Status
	case error:
		return nil, v
	case io.Reader:
		out.Body = io.NopCloser(v)
		return out, nil
	default:
		if reflect.TypeOf(v).Kind() == reflect.Slice {
			response = map[string]any{"items": v}
		}
	}
	data, err := json.Marshal(response)
	out.Body = io.NopCloser(bytes.NewReader(data))
	return out, err
}

// client returns a client that does not retry.
func (m *fakeMesh) client() *client.Client {
	return client.New(client.Config{Servers: []string{"http://mesh.test"}, HTTP: &http.Client{Transport: m}, Retries: -1})
}

// body decodes the body of a request.
func body[T any](r *http.Request) (v T) {
	if err := json.NewDecoder(r.Body).Decode(&v); err != nil {
		panic(err)
	}
	return v
}

// one returns a handler for the item of a list that has the id in the path, changed by the request.
func one[T any](list []T, id func(T) string, change func(*http.Request, *T) error) handler {
	return func(r *http.Request) any {
		i := slices.IndexFunc(list, func(v T) bool { return id(v) == r.PathValue("id") })
		if i < 0 {
			return notFound
		}
		v := list[i]
		if change != nil {
			if err := change(r, &v); err != nil {
				return err
			}
		}
		return v
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
