package rest_test

import (
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

func TestAChatGoesThroughTheAgent(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	join(t, agent)
	spec := api.DeploymentSpec{Model: modelName}
	d, err := user.CreateDeployment(t.Context(), spec)
	if err != nil || d.State != api.DeploymentStarting || d.Models[0] != modelName {
		t.Fatalf("%v: %+v", err, d)
	}
	if again, err := user.CreateDeployment(t.Context(), spec); err != nil || again.ID != d.ID {
		t.Errorf("%v: the model is served twice: %+v", err, again)
	}
	a := wantWork(t, agent, 0, 1).Attempts[0]
	if a.JobID != d.ID || a.Stage.Kind != api.KindInference || a.Stage.Requires.MemoryBytes == 0 {
		t.Fatalf("the assignment is %+v", a)
	}
	var agentSide sync.WaitGroup
	agentSide.Go(func() {
		r, err := agent.NextRequest(t.Context(), a.Fence, 10*time.Second)
		if err != nil || !strings.Contains(string(r.Body), "hello") {
			t.Errorf("%v: the agent got %s", err, r.Body)
			return
		}
		answer, pieces := io.Pipe()
		agentSide.Go(func() {
			for _, text := range []string{"one ", "two"} {
				_, _ = io.WriteString(pieces, `data: {"model":"tiny","choices":[{"delta":{"content":"`+text+`"}}]}`+"\n\n")
				time.Sleep(20 * time.Millisecond)
			}
			_, _ = io.WriteString(pieces, "data: [DONE]\n\n")
			pieces.Close()
		})
		if err := agent.AnswerRequest(t.Context(), a.Fence, r.ID, 200, "text/event-stream", answer); err != nil {
			t.Error(err)
		}
	})
	var got []string
	out, err := user.Chat(t.Context(), d.ID, api.ChatRequest{Messages: []api.ChatMessage{{Role: "user", Content: "hello"}}},
		func(piece string) { got = append(got, piece) })
	agentSide.Wait()
	if err != nil || strings.Join(got, "|") != "one |two" || out.Model != "tiny" {
		t.Errorf("%v: %q from %q", err, got, out.Model)
	}
	if d, err = user.DeleteDeployment(t.Context(), d.ID); err != nil || d.State != api.DeploymentStopped {
		t.Errorf("%v: %+v", err, d)
	}
	if _, err := user.Chat(t.Context(), d.ID, api.ChatRequest{Messages: []api.ChatMessage{{Role: "user", Content: "hello"}}},
		func(string) {}); err == nil || !strings.Contains(err.Error(), "stopped") {
		t.Errorf("a stopped deployment responds: %v", err)
	}
}

func TestAServedModelCannotBeDeleted(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	job := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	served, err := user.CreateDeployment(t.Context(), api.DeploymentSpec{Model: job.ID, WithBase: true})
	if err != nil || len(served.Models) != 2 {
		t.Fatalf("%v: %+v", err, served)
	}
	inputs := wantWork(t, agent, 0, 1).Attempts[0].Inputs
	if !slices.ContainsFunc(inputs, func(a api.StageArtifact) bool { return a.Stage == "tuned" && a.Name == "adapter/model.bin" }) {
		t.Errorf("the stage gets %+v", inputs)
	}
	if _, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{}); err == nil || !strings.Contains(err.Error(), served.ID) {
		t.Errorf("deleting a served model: %v", err)
	}
	if _, err := user.DeleteDeployment(t.Context(), served.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{}); err != nil {
		t.Errorf("deleting it afterwards: %v", err)
	}
}
