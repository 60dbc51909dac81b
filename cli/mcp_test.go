package cli_test

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// mcpClient runs `tunemesh mcp` and connects to it as an assistant would. ask is the dialog of that
// assistant; nil if it has none.
func mcpClient(t *testing.T, mesh *fakeMesh, ask func(string) string, args ...string) *mcp.ClientSession {
	t.Helper()
	fromClient, toServer := io.Pipe()
	fromServer, toClient := io.Pipe()
	l := cmdline{t: t, mesh: mesh, stdin: fromClient,
		env: map[string]string{"TUNEMESH_SERVER": "http://mesh.test", "XDG_CONFIG_HOME": t.TempDir()}}
	var said strings.Builder
	ended := make(chan int, 1)
	go func() {
		ended <- app.Run(t.Context(), l.root(toClient, &said), append([]string{"mcp"}, args...), &said)
		toClient.Close()
	}()
	o := &mcp.ClientOptions{}
	if ask != nil {
		o.ElicitationHandler = func(_ context.Context, r *mcp.ElicitRequest) (*mcp.ElicitResult, error) {
			return &mcp.ElicitResult{Action: ask(r.Params.Message)}, nil
		}
	}
	s, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, o).Connect(t.Context(),
		&mcp.IOTransport{Reader: fromServer, Writer: toServer}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Close()
		if code := <-ended; code != 0 {
			t.Errorf("exit status %d: %s", code, said.String())
		}
	})
	return s
}

// use calls a tool and returns its text.
func use(t *testing.T, s *mcp.ClientSession, tool string, args any) (text string, failed bool) {
	t.Helper()
	r, err := s.CallTool(t.Context(), &mcp.CallToolParams{Name: tool, Arguments: args})
	if err != nil {
		return err.Error(), true
	}
	return r.Content[0].(*mcp.TextContent).Text, r.IsError
}

func TestMCPReadsTheMesh(t *testing.T) {
	mesh := &fakeMesh{jobs: []api.JobDetail{{Job: api.Job{JobSpec: api.JobSpec{ID: jobID, Name: "nightly"}, State: api.JobRunning}}}}
	s := mcpClient(t, mesh, nil)
	tools, err := s.ListTools(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tool := range tools.Tools {
		if !tool.Annotations.ReadOnlyHint {
			t.Errorf("%s changes something without --allow-changes", tool.Name)
		}
	}
	text, failed := use(t, s, "show_job", map[string]any{"job": "nightly"})
	var job api.JobDetail
	if err := json.Unmarshal([]byte(text), &job); err != nil || failed || job.ID != jobID {
		t.Errorf("show_job: %s (%v)", text, err)
	}
	if text, failed := use(t, s, "show_job", map[string]any{"job": "weekly"}); !failed || !strings.Contains(text, `there is no job "weekly"`) {
		t.Errorf("an unknown job: %s", text)
	}
}

// Only a person's answer to a question about exactly this change lets it happen.
func TestMCPChangesNeedTheUser(t *testing.T) {
	for _, c := range []struct {
		answer, want string
		done         bool
	}{
		{"accept", `"state":"cancelled"`, true},
		{"decline", "the user did not accept it", false},
		{"cancel", "the user did not accept it", false},
		{"", "elicitation", false}, // the assistant has no dialog
	} {
		mesh := &fakeMesh{jobs: []api.JobDetail{{Job: api.Job{JobSpec: api.JobSpec{ID: jobID, Name: "nightly"}, State: api.JobRunning}}}}
		question := ""
		ask := func(q string) string { question = q; return c.answer }
		if c.answer == "" {
			ask = nil
		}
		s := mcpClient(t, mesh, ask, "--allow-changes")
		text, failed := use(t, s, "cancel_job", map[string]any{"job": "nightly"})
		if !strings.Contains(text, c.want) || failed == c.done || (mesh.cancelled != "") != c.done {
			t.Errorf("answer %q: %s; cancelled: %q", c.answer, text, mesh.cancelled)
		}
		if ask != nil && question != "Cancel the job "+jobID+"?" {
			t.Errorf("asked %q", question)
		}
	}
}

// A client cannot use an answer for another change, nor make one up.
func TestMCPRefusesAnAnswerToAnotherQuestion(t *testing.T) {
	mesh := &fakeMesh{jobs: []api.JobDetail{{Job: api.Job{JobSpec: api.JobSpec{ID: jobID}, State: api.JobRunning}}}}
	s := mcpClient(t, mesh, nil, "--allow-changes")
	r, err := s.CallTool(t.Context(), &mcp.CallToolParams{Name: "cancel_job", Arguments: map[string]any{"job": jobID}, RequestState: "made up",
		InputResponses: mcp.InputResponseMap{"confirm": &mcp.ElicitResult{Action: "accept"}}})
	if err != nil {
		t.Fatal(err)
	}
	if text := r.Content[0].(*mcp.TextContent).Text; !r.IsError ||
		!strings.Contains(text, "was not asked about this change") || mesh.cancelled != "" {
		t.Errorf("%s; cancelled: %q", text, mesh.cancelled)
	}
}
