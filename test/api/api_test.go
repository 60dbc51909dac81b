package apitest

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/examples"
)

// tools returns the folder with the Python and npm packages that the suite installs.
func tools(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("TUNEMESH_API")
	if dir == "" {
		t.Skip("needs PyPI and npm: run make suite NAME=api")
	}
	return dir
}

// mesh is a running `tunemesh dev`.
type mesh struct{ dir, url, token string }

func start(t *testing.T) mesh {
	t.Helper()
	free := func() string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return l.Addr().String()
	}
	m := mesh{dir: t.TempDir()}
	address := free()
	m.url = "http://" + address
	var log bytes.Buffer
	cmd := exec.Command("../../bin/tunemesh", "dev", "--data-dir", m.dir, "--http-addr", address, "--raft-addr", free())
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+filepath.Join(m.dir, "config"))
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run make build first", err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of the mesh:\n%s", log.String())
		}
	})
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		resp, err := http.Get(m.url + "/readyz")
		if err == nil {
			resp.Body.Close()
		}
		token, missing := os.ReadFile(filepath.Join(m.dir, "controlplane", "admin.token"))
		if err == nil && resp.StatusCode == http.StatusOK && missing == nil {
			m.token = strings.TrimSpace(string(token))
			return m
		}
		if time.Now().After(deadline) {
			t.Fatalf("the mesh does not start: %v", err)
		}
	}
}

// run runs a program against the mesh and returns what it prints.
func (m mesh) run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	path := filepath.Join(os.Getenv("TUNEMESH_API"), "bin") + string(os.PathListSeparator) + os.Getenv("PATH")
	cmd.Env = append(os.Environ(), "PATH="+path, "TUNEMESH_SERVER="+m.url, "TUNEMESH_TOKEN="+m.token)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// tickets writes a small dataset into a folder and returns its path.
func tickets(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "tickets.csv")
	lines := bytes.SplitAfterN(examples.SupportTickets, []byte("\n"), 202)
	if err := os.WriteFile(path, bytes.Join(lines[:201], nil), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

var script = regexp.MustCompile("(?s)```python\n(.*?)```")

func TestTheScriptOfTheDocs(t *testing.T) {
	tools(t)
	docs, err := os.ReadFile("../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	found := script.FindSubmatch(docs)
	if found == nil {
		t.Fatal("docs/api.md has no script")
	}
	m, dir := start(t), t.TempDir()
	tickets(t, dir)
	for range 2 { // the second time, it finds the same job
		m.run(t, dir, "python3", "-c", string(found[1]))
		if _, err := os.Stat(filepath.Join(dir, "adapter", "adapter_model.safetensors")); err != nil {
			t.Error(err)
		}
		if err := os.RemoveAll(filepath.Join(dir, "adapter")); err != nil {
			t.Fatal(err)
		}
	}
	if jobs := m.run(t, dir, "curl", "-sS", "-H", "Authorization: Bearer "+m.token,
		m.url+"/api/v1/jobs"); strings.Count(jobs, `"dataset_id"`) != 1 {
		t.Errorf("want one job: %s", jobs)
	}
}

func TestGeneratedClients(t *testing.T) {
	tools := tools(t)
	m, dir := start(t), t.TempDir()
	file := tickets(t, dir)
	m.run(t, dir, "curl", "-sSf", "-o", "openapi.json", m.url+"/openapi.json")
	t.Run("Python", func(t *testing.T) {
		m.run(t, dir, filepath.Join(tools, "bin", "openapi-python-client"), "generate", "--path",
			"openapi.json", "--meta", "none", "--output-path", "tunemesh_client", "--fail-on-warning")
		story, err := os.ReadFile("story.py")
		if err != nil {
			t.Fatal(err)
		}
		wantAdapter(t, m.run(t, dir, filepath.Join(tools, "bin", "python"), "-c", string(story), file))
	})
	t.Run("TypeScript", func(t *testing.T) {
		story, err := os.ReadFile("story.ts")
		if err == nil { // beside the packages that it imports
			err = os.WriteFile(filepath.Join(tools, "story.ts"), story, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		m.run(t, tools, "npx", "openapi-typescript", filepath.Join(dir, "openapi.json"), "--output", "api.d.ts")
		m.run(t, tools, "npx", "tsc", "--strict", "--module", "nodenext", "--target", "es2022", "--skipLibCheck", "story.ts")
		wantAdapter(t, m.run(t, tools, "node", "story.js", file))
	})
}

func wantAdapter(t *testing.T, printed string) {
	t.Helper()
	if !strings.Contains(printed, "adapter/adapter_model.safetensors") {
		t.Errorf("the story ended without an adapter: %s", printed)
	}
}

// TestEveryOperation sends valid and invalid requests to every operation of the document. No response
// may be a server error, or one that the document does not describe.
func TestEveryOperation(t *testing.T) {
	tools := tools(t)
	seconds := os.Getenv("TUNEMESH_API_SECONDS")
	if seconds == "" {
		seconds = "240"
	}
	m := start(t)
	t.Log(m.run(t, t.TempDir(), filepath.Join(tools, "bin", "schemathesis"), "run", m.url+"/openapi.json",
		"--header", "Authorization: Bearer "+m.token, "--max-time", seconds, "--seed",
		cmp.Or(os.Getenv("SEED"), "1"), "--phases", "examples,coverage,fuzzing", "--request-timeout", "30",
		"--checks", "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,ignored_auth",
		"--exclude-operation-id", "leave", "--continue-on-failure", "--warnings", "off", "--no-color"))
}
