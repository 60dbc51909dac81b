package rest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// A node reported ../../../raw/ds.csv as its artifact. The key was that of its own attempt followed
// by the name, the object store resolved it to a dataset, and the server signed a link to it.
func TestANodeCannotClaimOtherObjectsByTheirNames(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "salaries.csv", "text,label\na,b\n")
	join(t, agent)
	job, err := user.SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID, Pipeline: twoStages()})
	if err != nil {
		t.Fatal(err)
	}
	fence := wantWork(t, agent, 0, 1).Attempts[0].Fence
	name := "../../../raw/" + d.ID + ".csv"
	claim := api.Artifact{Name: name, Size: d.Size, SHA256: d.SHA256,
		Bucket: api.BucketDatasets, Key: fmt.Sprintf("processed/%s/%d/%s", job.ID, fence, name)}
	got := faults(t, agent.ReportAttempt(t.Context(), fence, api.AttemptReport{State: api.AttemptSucceeded, Artifacts: []api.Artifact{claim}}))
	if !slices.Equal(got, []string{"artifacts[0].name"}) {
		t.Errorf("as an artifact: names %v", got)
	}
	claim.Bucket, claim.Key = api.BucketCheckpoints, fmt.Sprintf("%s/step_1/%d/%s", job.ID, fence, name)
	got = faults(t, agent.ReportCheckpoint(t.Context(), fence, api.CheckpointReport{Name: "step_1", Files: []api.Artifact{claim}}))
	if !slices.Equal(got, []string{"files[0].name"}) {
		t.Errorf("as a checkpoint: names %v", got)
	}
	if listed, err := user.Artifacts(t.Context(), job.ID); err != nil || len(listed) != 0 {
		t.Errorf("the job has the artifacts %+v, %v", listed, err)
	}
}

// A link to upload a file stays valid for hours. A node asked for links to the same file for two
// contents, reported the first, and replaced it with the second when the report was accepted.
func TestAnAcceptedArtifactCannotBeReplaced(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	attempt := assigned(t, m, agent)
	fence := attempt.Fence
	const good, bad = "reviewed weights", "hostile weights!"
	made := put(t, agent, fence, "", map[string]string{"weights.bin": good})
	link := func() (api.UploadReply, error) {
		return agent.RequestUploads(t.Context(), fence,
			api.UploadRequest{Files: []api.UploadFile{{Name: "weights.bin", Size: int64(len(bad)), SHA256: sum([]byte(bad))}}})
	}
	early, err := link()
	if got := faults(t, err); !slices.Equal(got, []string{"files[0].sha256"}) {
		t.Errorf("a link for other content: names %v", got)
	}
	if err := agent.ReportAttempt(t.Context(), fence, api.AttemptReport{State: api.AttemptSucceeded, Artifacts: made}); err != nil {
		t.Fatal(err)
	}
	for _, to := range early.Files {
		_ = agent.Put(t.Context(), to, strings.NewReader(bad))
	}
	if _, err := link(); err == nil {
		t.Error("the node gets links after its report")
	}
	list, err := user.Artifacts(t.Context(), attempt.JobID)
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	var got strings.Builder
	if err := user.Download(t.Context(), list[0].Artifact, &got); err != nil || got.String() != good {
		t.Errorf("the artifact contains %q, %v", got.String(), err)
	}
}
