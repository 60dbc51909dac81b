package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// namesakes returns a mesh with several things of similar names.
func namesakes() *fakeMesh {
	m := demoMesh()
	m.jobs[0].Name, m.jobs[2].Name = "nightly", "nightly"
	m.datasets = append(m.datasets, api.Dataset{ID: "ds_00000000000000bb", Name: "small.csv"})
	m.models = append(m.models, api.Model{Name: "smollm2-135m"}, api.Model{Name: "smollm2-360m"})
	return m
}

func TestThingsAreNamedByIdNameOrTheirStart(t *testing.T) {
	for line, want := range map[string]string{
		"job show 01JDCK3":            jobID,
		"job show 01jdck3":            jobID,
		"job show support tickets":    jobID,
		"job show sup":                jobID,
		"dataset show small.csv":      "ds_00000000000000bb",
		"dataset show ds_3f":          "ds_3f2a9c41d07b8e65",
		"node show gpu":               "node_aaaaaaaaaaaa",
		"node show 5f0c":              "node_5f0c2b9a7e31",
		"model show tune":             "tunemesh-mini",
		"artifact list 01JDCK3":       "metrics.json",
		"job cancel 01JDCK99":         runningID,
		"job resume 01JDCK88":         failedID,
		"job logs 01JDCK3 --tail 1":   "has succeeded",
		"job delete 01JDCK3":          "Deleted job " + jobID,
		"model delete tunemesh-mini":  "Deleted model tunemesh-mini",
		"dataset delete ds_0 --force": "Deleted dataset ds_00000000000000bb",
		"checkpoint list sup":         "epoch_1",
		"checkpoint delete 01JDCK3":   "Deleted checkpoints of job " + jobID,
	} {
		args := strings.SplitN(line, " ", 3)
		if i := strings.Index(line, " --"); i > 0 {
			args = append(strings.SplitN(line[:i], " ", 3), strings.Fields(line[i:])...)
		}
		if r := (cmdline{t: t, mesh: namesakes()}).run(args...); r.code != 0 || !strings.Contains(r.out, want) {
			t.Errorf("%s: exit code %d, %s%s", line, r.code, r.out, r.err)
		}
	}
}

func TestAnAmbiguousNameListsTheCandidates(t *testing.T) {
	for line, want := range map[string][]string{
		"job show nightly":     {"can mean 2 jobs", runningID, failedID, "running, submitted 2m", "write more of the name, or the id"},
		"job cancel 01JDCK":    {"can mean 3 jobs", "support tickets, succeeded"},
		"model show smol":      {"smollm2-135m", "smollm2-360m"},
		"model get smol":       {"can mean 2 models"},
		"model delete smol":    {"\"smol\" is only the start of the model smollm2-135m", "write the whole name"},
		"dataset delete ds_0":  {`"ds_00000000000000bb" is used by`},
		"job delete nightly":   {"can mean 2 jobs"},
		"chat nightly hi":      {"can mean 2 models", runningID, failedID},
		"job show nothing":     {"there is no job \"nothing\"", "tunemesh job list"},
		"node drain elsewhere": {"there is no node"},
	} {
		m := namesakes()
		r := cmdline{t: t, mesh: m}.run(strings.Fields(line)...)
		if r.code == 0 || m.cancelled != "" {
			t.Errorf("%s: exit code %d", line, r.code)
		}
		for _, part := range want {
			if !strings.Contains(r.err, part) {
				t.Errorf("%s: %q lacks %q", line, r.err, part)
			}
		}
	}
}

func TestASubmissionCanUseNames(t *testing.T) {
	m := namesakes()
	r := cmdline{t: t, mesh: m}.run("job", "submit", "--dataset", "small.csv",
		"--model", "smollm2-1", "--set", "training.init_adapter=support tickets")
	if r.code != 0 {
		t.Fatal(r.err)
	}
	if got := m.submitted[0]; got.DatasetID != "ds_00000000000000bb" ||
		!sameJSON(t, string(got.Config), `{"model":"smollm2-135m","training":{"init_adapter":"`+jobID+`"}}`) {
		t.Errorf("submitted %+v %s", got, got.Config)
	}
	if r := (cmdline{t: t, mesh: m}).run("job", "submit", "--dataset", "small.csv", "--model", "smol"); r.code != app.ExitUsage ||
		!strings.Contains(r.err, "smollm2-360m") {
		t.Errorf("an ambiguous model: exit code %d, %s", r.code, r.err)
	}
}

func TestARerunKeepsEverythingButTheChanges(t *testing.T) {
	m := demoMesh()
	m.jobs[1].Labels = map[string]string{"team": "a"}
	r := cmdline{t: t, mesh: m}.run("job", "rerun", "01JDCK3", "--set", "training.epochs=5", "--label", "try=2")
	if r.code != 0 {
		t.Fatal(r.err)
	}
	got := m.submitted[0]
	if got.ID == "" || got.ID == jobID || got.DatasetID != "ds_3f2a9c41d07b8e65" || got.Name != "support tickets" || len(got.Labels) != 2 {
		t.Errorf("submitted %+v", got)
	}
	if !sameJSON(t, string(got.Config), `{"model":"tunemesh-mini","training":{"epochs":5,"rank":16}}`) {
		t.Errorf("config %s", got.Config)
	}
}

func TestTwoJobsAreCompared(t *testing.T) {
	m := demoMesh()
	other := m.jobs[1]
	other.ID, other.Name, other.Config = "job_01JDCK7777777777777777D1FF", "", json.RawMessage(`{"training":{"rank":32,"epochs":3},"seed":1}`)
	m.jobs = append(m.jobs, other)
	r := cmdline{t: t, mesh: m}.run("job", "diff", jobID, "01JDCK7")
	if r.code != 0 {
		t.Fatal(r.err)
	}
	golden(t, "job-diff.golden", r.out)
	r = cmdline{t: t, mesh: m}.run("job", "diff", jobID, "01JDCK7", "--json")
	var report api.Comparison
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || len(report.Jobs) != 2 ||
		len(report.Settings) != 3 || len(report.Scores) != 3 || report.SameTest == nil || *report.SameTest {
		t.Errorf("%v: %s", err, r.out)
	}
}

func TestCancelingWaitsForTheCheckpoint(t *testing.T) {
	cancelled := func() *fakeMesh {
		m := demoMesh()
		j := &m.jobs[0]
		j.State, j.Stages[2] = api.JobCancelled, api.Stage{StageSpec: api.StageSpec{Name: "training", Kind: api.KindTraining},
			State: api.StageCancelled, Attempt: 1, Fence: 7, Checkpoints: []api.Checkpoint{{Name: "step_42"}}}
		m.attempts = []api.Attempt{{Fence: 3, State: api.AttemptCancelled, Stage: "training"},
			{Fence: 7, State: api.AttemptCancelled, Stage: "training", NodeID: "node_5f0c2b9a7e31", StartedAt: &noon}}
		return m
	}
	r := cmdline{t: t, mesh: cancelled()}.run("job", "cancel", runningID)
	for _, want := range []string{"training saves a checkpoint and stops",
		"would continue from checkpoint step_42", "tunemesh job resume " + runningID} {
		if r.code != 0 || !strings.Contains(r.err, want) {
			t.Errorf("exit code %d, %q lacks %q", r.code, r.err, want)
		}
	}
	if r := (cmdline{t: t, mesh: cancelled()}).run("job", "cancel", runningID, "--now"); r.code != 0 || strings.Contains(r.err, "checkpoint") {
		t.Errorf("with --now: exit code %d, %s", r.code, r.err)
	}
	m := cancelled()
	m.attempts[1].NodeID = "node_aaaaaaaaaaaa"
	if r := (cmdline{t: t, mesh: m}).run("job", "cancel", runningID); r.code != 0 || !strings.Contains(r.err, "gpu-box is disconnected") {
		t.Errorf("on a disconnected node: exit code %d, %s", r.code, r.err)
	}
	placed, early := cancelled(), cancelled()
	placed.attempts[1].StartedAt = nil
	early.jobs[0].Stages[2].Kind = api.KindValidation
	for name, m := range map[string]*fakeMesh{"a stage that has not started": placed, "a stage without checkpoints": early} {
		if r := (cmdline{t: t, mesh: m}).run("job", "cancel", runningID); r.code != 0 || strings.Contains(r.err, "Ctrl-C") {
			t.Errorf("it waits for %s: exit code %d, %s", name, r.code, r.err)
		}
	}
}

func TestResumingARunningJobSaysSo(t *testing.T) {
	r := cmdline{t: t, mesh: demoMesh()}.run("job", "resume", runningID)
	if r.code != 0 || !strings.Contains(r.out, "is running already, so there is nothing to resume") {
		t.Errorf("exit code %d, %s%s", r.code, r.out, r.err)
	}
}

func TestAWrongKindOfNameGetsAHint(t *testing.T) {
	m := demoMesh()
	m.own = routes{"GET /api/v1/tokens": []api.Token{{ID: "q7f3k2m5x4ab", Name: "nightly"}}}
	for want, args := range map[string][]string{
		"tunemesh token revoke q7f3k2m5x4ab": {"token", "revoke", "nightly"},
		"tunemesh token list":                {"token", "revoke", "weekly"},
		"tunemesh dataset preview FILE":      {"dataset", "check", file(t, "local.csv", "a,b")},
	} {
		if r := (cmdline{t: t, mesh: m}).run(args...); r.code != app.ExitRefused || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
}
