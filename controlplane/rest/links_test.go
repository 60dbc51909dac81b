package rest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// linkLife returns how long a presigned URL is valid, according to its signature.
func linkLife(t *testing.T, link string) time.Duration {
	t.Helper()
	u, err := url.Parse(link)
	if err != nil {
		t.Fatal(err)
	}
	seconds, err := strconv.Atoi(u.Query().Get("X-Amz-Expires"))
	if err != nil {
		t.Fatalf("%s: %v", link, err)
	}
	return time.Duration(seconds) * time.Second
}

// The API refuses a dataset to viewers. The artifacts of a job contain the same rows.
func TestViewersGetNoLinksToTrainingData(t *testing.T) {
	m := newMesh(t)
	agent := m.client(api.RoleNode)
	attempt := assigned(t, m, agent)
	if life := linkLife(t, attempt.Inputs[0].URL); life < time.Hour {
		t.Errorf("an agent's link is valid for %s, but an attempt takes longer", life)
	}
	made := put(t, agent, attempt.Fence, "", map[string]string{"training_log.json": "{}", "metrics.json": "{}"})
	train := sum([]byte("rows"))
	reply, err := agent.RequestUploads(t.Context(), attempt.Fence,
		api.UploadRequest{Files: []api.UploadFile{{Name: "train.jsonl", Place: "processed", Size: 4, SHA256: train}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := agent.Put(t.Context(), reply.Files[0], strings.NewReader("rows")); err != nil {
		t.Fatal(err)
	}
	if err := agent.ReportAttempt(t.Context(), attempt.Fence,
		api.AttemptReport{State: api.AttemptSucceeded, Artifacts: append(made, reply.Files...),
			Output: json.RawMessage(`{"evaluation":{"answers":[{"input":"a row"}],"loss":1.5}}`)}); err != nil {
		t.Fatal(err)
	}

	for role, readable := range map[api.Role]int{api.RoleViewer: 1, api.RoleUser: 3, api.RoleAdmin: 3} {
		list, err := m.client(role).Artifacts(t.Context(), attempt.JobID)
		if err != nil || len(list) != 3 {
			t.Fatalf("%s: %+v, %v", role, list, err)
		}
		links := 0
		for _, a := range list {
			if a.URL == "" {
				err := m.client(role).Download(t.Context(), a.Artifact, &strings.Builder{})
				wantProblem(t, err, http.StatusForbidden, "role user")
				continue
			}
			links++
			if role == api.RoleViewer && a.Name != "training_log.json" {
				t.Errorf("a viewer gets a link to %s", a.Name)
			}
			if life := linkLife(t, a.URL); life > 15*time.Minute {
				t.Errorf("the link of a person with the role %s is valid for %s, want minutes", role, life)
			}
		}
		shown, err := m.client(role).Job(t.Context(), attempt.JobID)
		if err != nil {
			t.Fatal(err)
		}
		if output := string(shown.Stages[0].Output); strings.Contains(output, "a row") != (role != api.RoleViewer) ||
			!strings.Contains(output, "1.5") {
			t.Errorf("%s: the output is shown as %s", role, output)
		}
		if links != readable {
			t.Errorf("%s: %d links, want %d", role, links, readable)
		}
	}

	short := m.newToken(t, api.TokenRequest{Role: api.RoleUser, TTL: "1m"})
	list, err := m.with(short.Token).Artifacts(t.Context(), attempt.JobID)
	if err != nil {
		t.Fatal(err)
	}
	if life := linkLife(t, list[0].URL); life > time.Minute {
		t.Errorf("the link is valid for %s, but its token only for 1m", life)
	}
}

func TestJobConfigsShowNoSecrets(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	pipeline := twoStages()
	pipeline.Stages[0].MaxAttempts = 1
	pipeline.Stages[0].Config = json.RawMessage(`{"mine":{"db_password":"s3cret-b \"quoted\""},"credentials":{"any":["s3cret-c"]}}`)
	config := json.RawMessage(`{"hf_token":"s3cret-a","eos_token":"END","secret":"","note":"a \"token\": \"x\"","steps":[1,"token"]}`)
	job, err := user.SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID, Config: config, Pipeline: pipeline})
	if err != nil {
		t.Fatal(err)
	}
	attempt := wantWork(t, agent, 0, 1).Attempts[0]
	for _, secret := range []string{"s3cret-a", "s3cret-b", "s3cret-c"} {
		if !strings.Contains(string(attempt.Config), secret) {
			t.Errorf("the agent does not get %s: %s", secret, attempt.Config)
		}
	}
	failure := &api.StageError{Class: "config", Code: "X", Message: "x"}
	if err := agent.ReportAttempt(t.Context(), attempt.Fence, api.AttemptReport{State: api.AttemptFailed, Error: failure}); err != nil {
		t.Fatal(err)
	}

	for _, path := range []string{"/api/v1/jobs", "/api/v1/jobs/" + job.ID,
		"/api/v1/jobs/" + job.ID + "/stages", "/api/v1/jobs/" + job.ID + "/dead-letters", "/api/v1/dead-letters"} {
		var answer json.RawMessage
		m.get(t, path, &answer)
		if text := string(answer); strings.Contains(text, "s3cret") ||
			path != "/api/v1/jobs" && !strings.Contains(text, "(hidden)") { // the list has no settings
			t.Errorf("%s: %s", path, text)
		}
	}
	got, err := user.Job(t.Context(), job.ID)
	if err != nil {
		t.Fatal(err)
	}
	if want := strings.Replace(string(config), "s3cret-a", "(hidden)", 1); string(got.Config) != want {
		t.Errorf("the config is shown as %s, want %s", got.Config, want)
	}
	// Submitting the response again must not train with "(hidden)" as the secret.
	again := got.JobSpec
	again.ID = ""
	_, err = user.SubmitJob(t.Context(), again)
	if fields := strings.Join(faults(t, err), " "); !strings.Contains(fields, "config.hf_token") ||
		!strings.Contains(fields, "pipeline.stages[0].config.db_password") {
		t.Errorf("a config with hidden secrets: names %q, %v", fields, err)
	}
}
