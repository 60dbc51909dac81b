package rest

import (
	"mime"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

func describeJobFile(o *huma.Operation) {
	o.Description = "Sends the bytes of an artifact, also in parts (Range). path is the artifact's name, or STAGE/NAME if several stages have a file of that name. For large files, the presigned URLs of the artifacts are faster, because the bytes then do not pass through the server."
	text := &huma.Schema{Type: "string"}
	o.Parameters = []*huma.Param{
		{Name: "id", In: "path", Required: true, Description: "id of the job", Schema: text},
		{Name: "path", In: "path", Required: true,
			Description: "name of the artifact; it may contain slashes", Schema: text, Example: "metrics.json"},
		{Name: "Range", In: "header", Description: "part of the file", Schema: text, Example: "bytes=0-1023"},
	}
	bytes := map[string]*huma.MediaType{"application/octet-stream": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}
	o.Responses = map[string]*huma.Response{"200": {Description: "The file", Content: bytes},
		"206": {Description: "The requested part", Content: bytes},
		"304": {Description: "The client has the file already"}, "416": {Description: "The file does not have the requested part"}}
}

// fileTypes are the content types of files that a page shows. Files of jobs may come from anybody, so
// no type is among them that a browser would run in the page's origin.
var fileTypes = map[string]string{
	".json": "application/json", ".png": "image/png", ".jpg": "image/jpeg",
	".jsonl": "text/plain; charset=utf-8", ".txt": "text/plain; charset=utf-8",
	".csv": "text/plain; charset=utf-8", ".md": "text/plain; charset=utf-8", ".log": "text/plain; charset=utf-8",
}

// serveJobFile sends a file of a job from the server's own origin.
func (s *Server) serveJobFile(w http.ResponseWriter, r *http.Request) error {
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	file, err := catalog.File(s.view(r.Context()), r.PathValue("id"), r.PathValue("path"))
	if err != nil {
		return err
	}
	if !s.mayRead(r.Context(), r.PathValue("id"), file) {
		return problem.Forbidden("reading %s requires the role user, because it may contain training data", file.Name)
	}
	object, err := s.Objects.Open(r.Context(), file.Bucket, file.Key)
	if err != nil {
		return s.storeFailed("cannot read "+file.Name, err)
	}
	defer object.Close()
	name := path.Base(file.Name)
	kind := fileTypes[strings.ToLower(path.Ext(name))]
	if kind == "" {
		kind = "application/octet-stream"
	}
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	h.Set("Content-Security-Policy", "sandbox; default-src 'none'")
	h.Set("Cache-Control", "private, no-cache") // a new attempt may replace the file
	h.Set("ETag", `"`+file.SHA256+`"`)
	http.ServeContent(&idleTimeoutWriter{w, http.NewResponseController(w)}, r, "", time.Time{}, object)
	return nil
}

// idleTimeoutWriter sends a body of any size, but fails if the client reads nothing for
// uploadIdleTime.
type idleTimeoutWriter struct {
	http.ResponseWriter
	rc *http.ResponseController
}

func (w *idleTimeoutWriter) Write(b []byte) (int, error) {
	_ = w.rc.SetWriteDeadline(time.Now().Add(uploadIdleTime))
	defer func() { _ = w.rc.SetWriteDeadline(time.Time{}) }()
	return w.ResponseWriter.Write(b)
}
