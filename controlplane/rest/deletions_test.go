package rest_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// keysWith returns all keys in the object store that contain a text.
func (m *mesh) keysWith(t *testing.T, text string) (keys []string) {
	t.Helper()
	raw := m.raw(t)
	for _, bucket := range api.Buckets {
		for o := range raw.ListObjects(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true}) {
			if o.Err != nil {
				t.Fatal(o.Err)
			}
			if strings.Contains(o.Key, text) {
				keys = append(keys, bucket+"/"+o.Key)
			}
		}
	}
	return keys
}

// ran submits a job with one training stage, whose first attempt saves a checkpoint and fails, and
// whose second one ends in the given state.
func (m *mesh) ran(t *testing.T, user, agent *client.Client, dataset string, end api.AttemptState) api.JobDetail {
	t.Helper()
	job := training(t, user, dataset, `{}`)
	set := wantWork(t, agent, 0, 1)
	first := set.Attempts[0].Fence
	saved := put(t, agent, first, "epoch_1", map[string]string{"state.bin": strings.Repeat("s", 5000)})
	if err := agent.ReportCheckpoint(t.Context(), first, api.CheckpointReport{Name: "epoch_1", Files: saved}); err != nil {
		t.Fatal(err)
	}
	put(t, agent, first, "", map[string]string{"lost.bin": strings.Repeat("l", 700)})
	crash := &api.StageError{Class: "crashed", Code: "X", Message: "x", Retryable: true}
	if err := agent.ReportAttempt(t.Context(), first, api.AttemptReport{State: api.AttemptFailed, Error: crash}); err != nil {
		t.Fatal(err)
	}
	for set.Attempts[0].Fence == first {
		set = wantWork(t, agent, set.Index, 1)
	}
	second := set.Attempts[0].Fence
	report := api.AttemptReport{State: end,
		Artifacts: put(t, agent, second, "", map[string]string{"adapter/model.bin": strings.Repeat("a", 3000)})}
	if end == api.AttemptFailed {
		report.Error = &api.StageError{Class: "config", Code: "X", Message: "x"}
	}
	if err := agent.ReportAttempt(t.Context(), second, report); err != nil {
		t.Fatal(err)
	}
	job, err := user.Job(t.Context(), job.ID)
	if err != nil || !job.State.Terminal() {
		t.Fatalf("the job is %s, %v", job.State, err)
	}
	return job
}

func wantProblem(t *testing.T, err error, status int, words ...string) {
	t.Helper()
	var p *api.Problem
	if !errors.As(err, &p) || p.Status != status {
		t.Fatalf("got %v, want status %d", err, status)
	}
	for _, w := range words {
		if !strings.Contains(p.Detail+" "+p.Hint, w) {
			t.Errorf("%q (%s) does not mention %q", p.Detail, p.Hint, w)
		}
	}
}

func TestADeletedJobGivesItsSpaceBack(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	running := training(t, user, d.ID, `{}`)
	wantWork(t, agent, 0, 1)
	_, err := user.DeleteJob(t.Context(), running.ID, api.DeleteOptions{Force: true})
	wantProblem(t, err, http.StatusConflict, "cancel it first")
	if _, err := user.CancelJob(t.Context(), running.ID, ""); err != nil {
		t.Fatal(err)
	}
	wantWork(t, agent, 0, 0)

	job := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	if files := m.keysWith(t, job.ID); len(files) < 3 {
		t.Fatalf("the job has only the files %v", files)
	}
	deletion, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{})
	if err != nil || deletion.Pending || deletion.Files != 3 || deletion.Bytes != 5000+700+3000 {
		t.Errorf("%+v, %v", deletion, err)
	}
	if files := m.keysWith(t, job.ID); len(files) > 0 {
		t.Errorf("left: %v", files)
	}
	if at, err := m.events.Position(t.Context(), job.ID); err != nil || at.Last != 0 {
		t.Errorf("its events are still there: %+v, %v", at, err)
	}
	again, err := user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{})
	if err != nil || again.Bytes != deletion.Bytes || !again.DeletedAt.Equal(deletion.DeletedAt) {
		t.Errorf("again: %+v, %v", again, err)
	}
	_, err = user.Job(t.Context(), job.ID)
	wantProblem(t, err, http.StatusNotFound, "was deleted")
	_, err = user.DeleteJob(t.Context(), "nothing", api.DeleteOptions{})
	wantProblem(t, err, http.StatusNotFound)
}

func TestADatasetIsDeletedWithOrWithoutItsJobs(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	const content = "text,label\ndeleted,b\n"
	d := upload(t, user, "t.csv", content)
	join(t, agent)
	job := m.ran(t, user, agent, d.ID, api.AttemptFailed)
	_, err := user.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{})
	wantProblem(t, err, http.StatusConflict, job.ID, "failed", "--cascade", "--force")
	deletion, err := user.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{Force: true})
	if err != nil || deletion.Files != 1 || deletion.Bytes != int64(len(content)) || len(m.keysWith(t, d.ID)) > 0 {
		t.Errorf("%+v, %v", deletion, err)
	}
	_, err = user.ResumeJob(t.Context(), job.ID)
	wantProblem(t, err, http.StatusConflict, "dataset "+d.ID+" was deleted")

	if again := upload(t, user, "t.csv", content); again.ID != d.ID {
		t.Fatalf("the same file is dataset %s, was %s", again.ID, d.ID)
	}
	if _, err := user.ResumeJob(t.Context(), job.ID); err != nil {
		t.Errorf("resume with the dataset back: %v", err)
	}
	if _, err := user.CancelJob(t.Context(), job.ID, ""); err != nil {
		t.Fatal(err)
	}
	deletion, err = user.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{Cascade: true})
	if err != nil || !slices.Equal(deletion.Jobs, []string{job.ID}) || deletion.Bytes != int64(len(content))+5000+700+3000 {
		t.Errorf("with its jobs: %+v, %v", deletion, err)
	}
	if files := append(m.keysWith(t, job.ID), m.keysWith(t, d.ID)...); len(files) > 0 {
		t.Errorf("left: %v", files)
	}
}

func TestADeletedModelLeavesWhatOthersShare(t *testing.T) {
	m := newMesh(t)
	admin := m.client(api.RoleAdmin)
	put := func(content string) api.Artifact {
		a, err := m.store.PutBytes(t.Context(), api.BucketModels, artifacts.BlobKey(sum([]byte(content))), []byte(content))
		if err != nil {
			t.Fatal(err)
		}
		a.Name = content[:4]
		return a
	}
	shared, own := put("shared by two models"), put("only of the first model")
	for name, files := range map[string][]api.Artifact{"one": {shared, own}, "two": {shared}} {
		model := api.Model{Name: name, SHA256: sum([]byte(name)), Files: files}
		if _, err := m.node.Apply(t.Context(), state.CreateModel{Model: model}); err != nil {
			t.Fatal(err)
		}
		if err := m.store.PutManifest(t.Context(), model); err != nil {
			t.Fatal(err)
		}
	}
	_, err := m.client(api.RoleUser).DeleteModel(t.Context(), "one", api.DeleteOptions{})
	wantProblem(t, err, http.StatusForbidden)
	deletion, err := admin.DeleteModel(t.Context(), "one", api.DeleteOptions{})
	if err != nil || deletion.Files != 1 || deletion.Bytes != own.Size {
		t.Errorf("%+v, %v", deletion, err)
	}
	if left := append(m.keysWith(t, own.SHA256), m.keysWith(t, "base/one/")...); len(left) > 0 || len(m.keysWith(t, shared.SHA256)) != 1 {
		t.Errorf("left: %v; the shared file must stay", left)
	}
	if _, err := admin.DeleteModel(t.Context(), "two", api.DeleteOptions{}); err != nil || len(m.keysWith(t, shared.SHA256)) > 0 {
		t.Errorf("the shared file is left: %v", err)
	}
}

func TestOnlyTheOwnerOrAnAdminDeletes(t *testing.T) {
	m := newMesh(t)
	user := m.client(api.RoleUser)
	secret, token := auth.NewToken("bert", api.RoleUser, time.Now())
	if _, err := m.node.Apply(t.Context(), state.CreateToken{Token: token}); err != nil {
		t.Fatal(err)
	}
	m.tokens["bert"] = secret
	bert := m.client("bert")
	d := upload(t, user, "t.csv", "text,label\nowned,b\n")
	job := training(t, bert, d.ID, `{}`)
	if _, err := bert.CancelJob(t.Context(), job.ID, ""); err != nil {
		t.Fatal(err)
	}
	_, err := bert.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{Cascade: true})
	wantProblem(t, err, http.StatusForbidden, "only user or an admin")
	_, err = user.DeleteJob(t.Context(), job.ID, api.DeleteOptions{})
	wantProblem(t, err, http.StatusForbidden, "only bert or an admin")
	_, err = user.DeleteDataset(t.Context(), d.ID, api.DeleteOptions{Cascade: true})
	wantProblem(t, err, http.StatusForbidden, job.ID, "only bert or an admin")
	if _, err := m.client(api.RoleAdmin).DeleteDataset(t.Context(), d.ID, api.DeleteOptions{Cascade: true}); err != nil {
		t.Error(err)
	}
}

// garbageOf returns the items about one job or dataset as "kind files bytes".
func garbageOf(g api.Garbage, id string) (out []string) {
	for _, i := range g.Items {
		if i.ID == id {
			out = append(out, fmt.Sprintf("%s %d %d", i.Kind, i.Files, i.Bytes))
		}
	}
	slices.Sort(out)
	return out
}

func TestGarbageIsListedThenRemoved(t *testing.T) {
	m := newMesh(t)
	user, admin, agent := m.client(api.RoleUser), m.client(api.RoleAdmin), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\ncollected,b\n")
	join(t, agent)
	done := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	failed := m.ran(t, user, agent, d.ID, api.AttemptFailed)
	const stranger = "job_01JDCK3V5W8M2N4P6Q7R8STRNG" // of another mesh, or one that is restored later
	if _, err := m.store.PutBytes(t.Context(), api.BucketArtifacts, stranger+"/7/file", []byte("x")); err != nil {
		t.Fatal(err)
	}
	check := func(what string, g api.Garbage, err error) {
		t.Helper()
		if got, want := garbageOf(g, done.ID), []string{"checkpoints 1 5000", "leftovers 1 700"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: of the succeeded job %q, want %q (%v)", what, got, want, err)
		}
		// Its checkpoint and the artifacts of its last attempt are still of use.
		if got, want := garbageOf(g, failed.ID), []string{"leftovers 1 700"}; !slices.Equal(got, want) {
			t.Errorf("%s: of the failed job %q, want %q", what, got, want)
		}
		if g.UnknownFiles == 0 || len(garbageOf(g, stranger)) > 0 {
			t.Errorf("%s: the unknown job's file: %+v", what, g)
		}
	}
	found, err := user.FindGarbage(t.Context())
	check("found", found, err)
	var page api.Garbage
	m.get(t, "/api/v1/garbage?limit=1&sort=bytes", &page)
	if len(page.Items) != 1 || page.Next == "" || page.Bytes != found.Bytes || page.Items[0].Bytes > found.Items[0].Bytes {
		t.Errorf("the first page is %+v", page)
	}
	if _, err := user.CollectGarbage(t.Context()); err == nil {
		t.Error("a user may collect garbage")
	}
	removed, err := admin.CollectGarbage(t.Context())
	check("removed", removed, err)
	if left, err := user.FindGarbage(t.Context()); err != nil || len(garbageOf(left, done.ID))+len(garbageOf(left, failed.ID)) > 0 {
		t.Errorf("left: %+v, %v", left, err)
	}
	if got := len(m.keysWith(t, done.ID)); got != 1 || len(m.keysWith(t, failed.ID)) != 2 || len(m.keysWith(t, stranger)) != 1 {
		t.Errorf("%d files of the succeeded job are left, %v of the failed one", got, m.keysWith(t, failed.ID))
	}
	if _, err := user.ResumeJob(t.Context(), failed.ID); err != nil {
		t.Error(err)
	}
}

func TestRetentionIsVisibleBeforeItDeletes(t *testing.T) {
	m := newMesh(t)
	user, admin, agent := m.client(api.RoleUser), m.client(api.RoleAdmin), m.client(api.RoleNode)
	d, unused := upload(t, user, "t.csv", "text,label\nretained,b\n"), upload(t, user, "u.csv", "text,label\nunused,b\n")
	join(t, agent)
	old := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	younger := m.ran(t, user, agent, d.ID, api.AttemptSucceeded)
	limit := func(r api.Retention) api.Garbage {
		t.Helper()
		if _, err := admin.SetClusterSettings(t.Context(), api.ClusterSettings{Retention: r}); err != nil {
			t.Fatal(err)
		}
		g, err := user.FindGarbage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	isJob := func(g api.Garbage, id string) bool {
		return slices.ContainsFunc(garbageOf(g, id), func(s string) bool { return strings.HasPrefix(s, "job ") })
	}
	if g := limit(api.Retention{Jobs: 1}); !isJob(g, old.ID) || isJob(g, younger.ID) || len(garbageOf(g, unused.ID)) > 0 {
		t.Errorf("at most one job: %+v", g.Items)
	}
	if g := limit(api.Retention{Days: 30}); isJob(g, old.ID) || len(garbageOf(g, unused.ID)) > 0 {
		t.Errorf("30 days, too early: %+v", g.Items)
	}
	m.skew = 31 * 24 * time.Hour
	if g := limit(api.Retention{Days: 30}); !isJob(g, old.ID) || !isJob(g, younger.ID) ||
		len(garbageOf(g, unused.ID)) != 1 || len(garbageOf(g, d.ID)) != 1 {
		t.Errorf("30 days later: %+v", g.Items)
	}
	if _, err := admin.CollectGarbage(t.Context()); err != nil {
		t.Fatal(err)
	}
	jobs, err := user.Jobs(t.Context())
	if err != nil || len(jobs) > 0 || len(m.keysWith(t, old.ID))+len(m.keysWith(t, d.ID))+len(m.keysWith(t, unused.ID)) > 0 {
		t.Errorf("%d jobs are left, %v", len(jobs), err)
	}
}
