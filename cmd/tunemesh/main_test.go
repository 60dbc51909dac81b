package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/builtin"
)

// TestMain also runs the child processes of servers and agents. It keeps the tests away from the user's login.
func TestMain(m *testing.M) {
	if code, ours := runChild(os.Args[1:]); ours {
		os.Exit(code)
	}
	home, err := os.MkdirTemp("", "tunemesh-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(home)
	_ = os.Setenv("XDG_CONFIG_HOME", home)
	m.Run()
}

// ran is the result of a command line.
type ran struct {
	code     int
	out, err string
}

// line runs a command line in this process.
func line(ctx context.Context, args ...string) ran {
	var out, said bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&said)
	code := app.Run(ctx, root, args, &said)
	return ran{code, out.String(), strings.Join(strings.Fields(said.String()), " ")}
}

// mesh is a running `tunemesh dev`.
type mesh struct {
	dir, url, token string
	said            string // at its start
}

// startMesh runs `tunemesh dev` in this process until the test ends.
func startMesh(t *testing.T, flags ...string) mesh {
	t.Helper()
	m := mesh{dir: t.TempDir()}
	output, w := io.Pipe()
	root := newRoot()
	root.SetOut(w)
	args := append([]string{"dev", "--data-dir", m.dir, "--http-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0"}, flags...)
	args = append(args, "--log-level", "error")
	ended := make(chan int, 1)
	go func() {
		ended <- app.Run(t.Context(), root, args, w)
		w.Close()
	}()
	t.Cleanup(func() {
		if rest, _ := io.ReadAll(output); <-ended != 0 {
			t.Errorf("the mesh failed: %s", rest)
		}
	})
	for lines := bufio.NewScanner(output); !strings.Contains(m.said, "Ctrl-C stops the mesh") && lines.Scan(); {
		m.said += lines.Text() + "\n"
	}
	login := regexp.MustCompile(`tunemesh login (\S+) <`).FindStringSubmatch(m.said)
	token, err := os.ReadFile(filepath.Join(m.dir, "controlplane", "admin.token"))
	if login == nil || err != nil {
		t.Fatalf("the mesh did not start: %v\n%s", err, m.said)
	}
	m.url, m.token = login[1], strings.TrimSpace(string(token))
	return m
}

// post sends a request to a path below /api/v1/ and returns the response.
func (m mesh) post(t *testing.T, path, body string) (status int, response []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "POST", m.url+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+m.token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if response, err = io.ReadAll(resp.Body); err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, response
}

// All commands report wrong flags and arguments alike: with exit code 2, and as a document
// with --json.
func TestEveryCommandReportsUsageErrorsTheSameWay(t *testing.T) {
	t.Parallel()
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			walk(child)
		}
		if c.Hidden {
			return
		}
		verb := strings.Fields(c.CommandPath())[1:]
		wrong := append(verb, "--no-such-flag", "--json")
		r := line(t.Context(), wrong...)
		var p struct{ Title string }
		if err := json.Unmarshal([]byte(r.err), &p); err != nil || r.code != app.ExitUsage || !strings.Contains(p.Title, "unknown flag") {
			t.Errorf("%v: exit code %d, %s", wrong, r.code, r.err)
		}
		if c.HasSubCommands() {
			wrong = append(verb, "no-such-command")
		} else {
			wrong = append(verb, "one", "two", "three", "four", "five")
		}
		switch strings.Join(verb, " ") {
		case "artifact get", "checkpoint delete", "job diff", "job metrics", "node limit":
			return // accepts any number of arguments
		}
		if r := line(t.Context(), wrong...); r.code != app.ExitUsage || !strings.Contains(r.err, "Hint: ") {
			t.Errorf("%v: exit code %d, %s", wrong, r.code, r.err)
		}
	}
	walk(newRoot())
}

func TestEveryKindOfStageIsBuiltIn(t *testing.T) {
	kinds, built := slices.Sorted(slices.Values(api.KindNames())), slices.Sorted(maps.Keys(builtin.Stages))
	if !slices.Equal(kinds, built) {
		t.Errorf("api.StageKinds has %v, but builtin.Stages has %v", kinds, built)
	}
}
