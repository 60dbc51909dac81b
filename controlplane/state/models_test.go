package state_test

import (
	"slices"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// mini returns a base model named mini with one file, which has this hash.
func mini(sum string) api.Model {
	return api.Model{Name: "mini", SHA256: sum, Architecture: "LlamaForCausalLM",
		Files: []api.Artifact{{Name: "model.safetensors", Bucket: api.BucketModels, Key: "blobs/" + sum, Size: 2, SHA256: sum}}}
}

// base returns the hash of the only base model file of a job.
func base(t *testing.T, v state.View, job string) string {
	t.Helper()
	files, err := v.Base(job)
	if err != nil || len(files) != 1 {
		t.Fatalf("job %s uses the files %+v, %v", job, files, err)
	}
	return files[0].SHA256
}

func needed(v state.View) []string {
	var out []string
	for _, f := range v.BaseFiles() {
		out = append(out, f.SHA256)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func TestAJobKeepsItsModelWhenTheModelIsReplaced(t *testing.T) {
	m := newMesh(t)
	m.must(state.UpsertNode{At: m.now, Node: api.Node{ID: "n1", Capability: api.Capability{CPU: api.CPU{Cores: 3}}}})
	m.must(state.CreateModel{Model: mini("aa")})
	submit := func(id string) {
		m.must(state.CreateJob{Spec: api.JobSpec{ID: id}, Pipeline: chain("a"), Model: "mini", At: m.now})
	}
	submit("done")
	fence := m.placed(state.Placement{JobID: "done", Stage: "a", NodeID: "n1", Devices: api.Devices{CPUCores: 1}, At: m.now})
	m.must(state.ReportAttempts{Reports: []state.Report{{Fence: fence, Report: succeeded(`{}`), At: m.now}}})
	submit("waits")
	submit("cancelled")
	m.must(state.CancelJob{JobID: "cancelled", At: m.now})
	m.must(state.CreateModel{Model: mini("bb"), Replace: true})
	submit("later")
	m.must(state.CreateModel{Model: mini("cc"), Replace: true})
	for job, want := range map[string]string{"done": "cc", "waits": "aa", "cancelled": "aa", "later": "bb"} {
		if got := base(t, m.store.View, job); got != want {
			t.Errorf("job %s uses %s, want %s", job, got, want)
		}
	}
	if got := needed(m.store.View); !slices.Equal(got, []string{"aa", "bb", "cc"}) {
		t.Errorf("the files %v are needed", got)
	}
	for _, id := range []string{"waits", "later"} {
		fence := m.placed(state.Placement{JobID: id, Stage: "a", NodeID: "n1", Devices: api.Devices{CPUCores: 1}, At: m.now})
		m.must(state.ReportAttempts{Reports: []state.Report{{Fence: fence, Report: succeeded(`{}`), At: m.now}}})
	}
	// A cancelled job can be resumed, so its files stay. Files that only succeeded jobs used are no
	// longer needed.
	if got := needed(m.store.View); !slices.Equal(got, []string{"aa", "cc"}) {
		t.Errorf("the files %v are needed after the jobs have succeeded", got)
	}
}

func TestTheDescriptionOfAModelCanBeCompleted(t *testing.T) {
	m := newMesh(t)
	m.must(state.CreateModel{Model: mini("aa")})
	described := mini("aa")
	described.Parameters, described.License, described.Bundled = 7, "mit", true
	described.Files[0].Key = "elsewhere"
	m.must(state.CreateModel{Model: described, Replace: true})
	if got, _ := m.store.Model("mini"); got.Parameters != 0 {
		t.Errorf("the description changed without Amend: %+v", got)
	}
	m.must(state.CreateModel{Model: described, Amend: true})
	got, err := m.store.Model("mini")
	if err != nil || got.Parameters != 7 || got.License != "mit" || !got.Bundled || got.Files[0].Key != "blobs/aa" || got.Index != m.index {
		t.Errorf("amended: %+v, %v", got, err)
	}
	m.must(state.CreateModel{Model: described, Amend: true})
	if again, _ := m.store.Model("mini"); again.Index != got.Index {
		t.Error("the same description was written again")
	}
}
