package rest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/shape"
)

// Limits of request bodies in bytes. Uploads have their own limits.
const (
	maxBody       = 1 << 20
	maxEventsBody = 8 << 20
	maxFilesBody  = 8 << 20 // a list of 10,000 files
)

// drainBytes is how much of a body that is too large is read and discarded.
const drainBytes = 16 << 20

// bodyTime is the time limit for reading a body that is not an upload.
const bodyTime = 30 * time.Second

// streamed reports whether a route reads its body as a stream.
func streamed(pattern string) bool {
	return pattern == "POST /api/v1/datasets" || pattern == "POST /agent/v1/attempts/{fence}/requests/{id}" ||
		pattern == "POST /api/v1/snapshot/restore"
}

func bodyLimit(pattern string) int64 {
	switch pattern {
	case "POST /agent/v1/attempts/{fence}/events":
		return maxEventsBody
	case "POST /agent/v1/attempts/{fence}/uploads", "POST /agent/v1/attempts/{fence}/checkpoints", "POST /agent/v1/attempts/{fence}/report":
		return maxFilesBody
	}
	return maxBody
}

// bodyShape returns what the JSON of a route may contain.
func bodyShape(pattern string) shape.Limits {
	const values, nameBytes = 20_000, 1024
	switch {
	case bodyLimit(pattern) > maxBody: // lists of events and files, with whatever a stage has put into them
		return shape.Limits{Values: 2 * values, Levels: 2}
	case pattern == "POST /api/v1/ai/detect-task": // rows of data, which may have a column twice
		return shape.Limits{Values: 10 * values, NameBytes: nameBytes, UniqueLevels: 2}
	case pattern == "POST /api/v1/ai/explain-metrics": // points of curves
		return shape.Limits{Values: 10 * values, NameBytes: nameBytes, UniqueLevels: shape.MaxDepth}
	}
	return shape.Limits{Values: values, NameBytes: nameBytes, UniqueLevels: shape.MaxDepth}
}

// readBody reads a body completely before the handler runs, so that a body that is too large,
// too slow or broken gets an error of its own.
func (s *Server) readBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pattern := s.route(r)
		if r.Body == nil || r.Body == http.NoBody || pattern == "" || streamed(pattern) {
			next.ServeHTTP(w, r)
			return
		}
		limit := bodyLimit(pattern)
		rc := http.NewResponseController(w)
		_ = rc.SetReadDeadline(time.Now().Add(bodyTime))
		data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
		if err == nil && r.Header.Get("Content-Encoding") != "" {
			data, err = s.decompressor.decode(data, r.Header.Get("Content-Encoding"), limit)
			r.Header.Del("Content-Encoding")
			r.ContentLength = int64(len(data))
		}
		if tooLarge := new(http.MaxBytesError); errors.As(err, &tooLarge) {
			// A client that is still sending would see a reset connection instead of the
			// response, so keep reading for a while.
			_, _ = io.CopyN(io.Discard, r.Body, drainBytes)
		}
		_ = rc.SetReadDeadline(time.Time{})
		if err != nil {
			writeProblem(w, r, bodyProblem(err, limit))
			return
		}
		if err := bodyShape(pattern).Check(data); err != nil {
			writeProblem(w, r, &problem.New(http.StatusBadRequest, api.ProblemInvalid, "the request's body %v", err).Problem)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(data))
		next.ServeHTTP(w, r)
	})
}

func bodyProblem(err error, limit int64) *api.Problem {
	var tooLarge *http.MaxBytesError
	var timeout net.Error
	var encoding *encodingError
	switch {
	case errors.As(err, &encoding):
		return &problem.New(http.StatusUnsupportedMediaType, api.ProblemMediaType, "the request's body cannot be read: %v", err).Problem
	case errors.As(err, &tooLarge):
		return &problem.New(http.StatusRequestEntityTooLarge, api.ProblemTooLarge, "the request's body is larger than %d bytes", limit).Problem
	case errors.As(err, &timeout) && timeout.Timeout():
		return &problem.New(http.StatusRequestTimeout, api.ProblemTimeout, "the request's body did not arrive in time").Problem
	}
	return &problem.New(http.StatusBadRequest, api.ProblemMalformed, "the request's body cannot be read: %v", err).Problem
}

// notFound responds if no route matches a request: with the web UI if a browser wants a page,
// otherwise with a problem document.
func (s *Server) notFound(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		var found statusOnly
		mux.ServeHTTP(&found, r)
		if found.status == http.StatusMethodNotAllowed {
			w.Header().Set("Allow", found.Header().Get("Allow"))
			writeProblem(w, r,
				&problem.New(found.status, api.ProblemMethod, "%s is not allowed here; allowed: %s", r.Method, found.Header().Get("Allow")).Problem)
			return
		}
		if r.URL.Path == "/v1" || strings.HasPrefix(r.URL.Path, "/v1/") {
			p := problem.New(http.StatusNotFound, api.ProblemNotFound, "/v1 is reserved for an API that is compatible with OpenAI's, to ask models; this version does not have it yet")
			p.Hint = "the API of Tunemesh itself is at /api/v1; see /docs"
			writeProblem(w, r, &p.Problem)
			return
		}
		if !versioned(r.URL.Path) && s.ui.Serve(w, r) {
			return
		}
		writeProblem(w, r,
			&problem.New(http.StatusNotFound, api.ProblemNotFound, "%s does not exist; see /docs for all routes", r.URL.Path).Problem)
	})
}

// statusOnly is a ResponseWriter that keeps only the status and the headers.
type statusOnly struct {
	header http.Header
	status int
}

func (s *statusOnly) Header() http.Header {
	if s.header == nil {
		s.header = http.Header{}
	}
	return s.header
}
func (s *statusOnly) WriteHeader(status int)      { s.status = status }
func (s *statusOnly) Write(p []byte) (int, error) { return len(p), nil }

// recoverPanics responds with status 500 if a handler panics, and keeps the server running.
func (s *Server) recoverPanics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			switch p := recover(); p {
			case nil:
			case http.ErrAbortHandler:
				panic(p)
			default:
				s.Log.Error("request handler panicked", "method", r.Method, "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
				writeProblem(w, r, &problem.New(http.StatusInternalServerError, api.ProblemInternal, "internal error; see the server's log").Problem)
			}
		}()
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}
