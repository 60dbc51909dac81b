package rest

import (
	"embed"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

// page is the HTML documentation of the API. It loads nothing from other hosts, so it works
// without Internet access.
//
//go:embed page
var page embed.FS

// problemPage describes the types of problems. Their addresses are in the problem documents.
var problemPage = template.Must(template.New("problems").Parse(`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Problems - Tunemesh API</title>
<link rel="stylesheet" href="/docs/docs.css">
</head>
<body>
<header>
<h1>Problems</h1>
<p>Every error of the <a href="/docs">API</a> is a problem document (RFC 9457). Its type is one of these.</p>
</header>
<main>
{{range .}}<section id="{{.Name}}">
<h2>{{.Name}} <small>{{.Status}}</small></h2>
<p>{{.Meaning}}</p>
</section>
{{end}}</main>
</body>
</html>
`))

const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// plainRoutes registers the routes that are not in the OpenAPI description.
func (s *Server) plainRoutes() error {
	files := map[string][2]string{"/docs": {"docs.html", "text/html; charset=utf-8"},
		"/docs/docs.js":  {"docs.js", "text/javascript; charset=utf-8"},
		"/docs/docs.css": {"docs.css", "text/css; charset=utf-8"}, "/docs/start.py": {"start.py", "text/plain; charset=utf-8"}}
	for path, file := range files {
		data, err := fs.ReadFile(page, "page/"+file[0])
		if err != nil {
			return fmt.Errorf("rest: docs page: %w", err)
		}
		s.public(path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", file[1])
			w.Header().Set("Content-Security-Policy", pagePolicy)
			_, _ = w.Write(data)
		})
	}
	var problems strings.Builder
	if err := problemPage.Execute(&problems, api.ProblemTypes); err != nil {
		return fmt.Errorf("rest: page of problems: %w", err)
	}
	s.public("/docs/problems", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", pagePolicy)
		_, _ = io.WriteString(w, problems.String())
	})
	need := api.RoleMetrics // the metrics contain job ids
	if s.PublicMetrics {
		need = auth.Public
	}
	s.plain("/metrics", need, func(w http.ResponseWriter, r *http.Request) {
		s.metrics.Prune()
		promhttp.HandlerFor(s.metricsFor(r.Context()), promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
	return nil
}

func (s *Server) public(path string, handle http.HandlerFunc) { s.plain(path, auth.Public, handle) }

func (s *Server) plain(path string, need api.Role, handle http.HandlerFunc) {
	s.rules["GET "+path] = need
	s.mux.HandleFunc("GET "+path, handle)
}
