package cli_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
)

// fakePreview returns the file's text as a sample, and its own input as the instruction.
func fakePreview(_ context.Context, r app.PreviewRequest) (*contract.Preview, error) {
	data, err := os.ReadFile(r.File)
	if err != nil {
		return nil, err
	}
	files, _ := filepath.Glob(filepath.Join(r.ModelDir, "*.json"))
	for i := range files {
		files[i] = filepath.Base(files[i])
	}
	if r.ModelDir == "" {
		files = nil
	}
	p := &contract.Preview{
		Format: "jsonl", Task: "qa", TaskWhy: "the columns say so", InputColumn: "question", LabelColumn: "answer",
		Template: "own", Instruction: r.Name + " " + string(r.Config) + " " + strings.Join(files, ","),
		TokenLimit: 128, Rows: 100, Samples: 98, Tokens: 9800, LossTokens: 980,
		MaxTokens: 120, CutOff: 2, Warnings: []string{"2 samples are longer"},
		Longest: []contract.PreviewLength{{Row: 7, Tokens: 1234}},
		Shown: []contract.PreviewSample{{Row: 2, Split: "train", Tokens: 12,
			LossTokens: 3, CutOff: true, IDs: []int32{1, 2}, Loss: [][2]int{{1, 2}},
			Pieces: []contract.PreviewPiece{{Text: "<user>\n" + string(data) + "\x1b[31m</user>"},
				{Text: "answer\nin two lines<end>", Loss: true}, {Text: "\n"}}}},
	}
	if strings.Contains(string(data), "why?") {
		p.Faults = []contract.PreviewFault{{Stage: "preprocessing",
			Code: "ANSWERS_CUT_OFF", Message: "too many at row 7", Row: 7, Hint: "shorten them"}}
	}
	return p, nil
}

// A file that a job cannot use is named before anything is sent.
func TestDataAreCheckedBeforeTheyAreSent(t *testing.T) {
	bad, good := file(t, "bad.jsonl", "why?"), file(t, "good.jsonl", "because")
	for _, c := range []struct {
		args             []string
		stdin            string
		code             int
		uploaded, jobs   int
		said, mustNotSay string
	}{
		{[]string{"job", "submit", "--dataset", bad}, "", app.ExitUsage, 0, 0, "the job would fail on its data: too many at row 7", "Uploaded"},
		{[]string{"job", "submit", "--dataset", "-"}, "why?", app.ExitUsage,
			0, 0, "the job would fail on its data: too many at row 7", "Uploaded"},
		{[]string{"job", "submit", "--dataset", someDataset}, "", app.ExitUsage,
			0, 0, "the job would fail on its data: too many at row 7", "Uploaded"},
		{[]string{"job", "submit", "--dataset", good}, "", 0, 1, 1, "Data: jsonl, 100 rows, task qa (the columns say so)", "would fail"},
		{[]string{"job", "submit", "--dry-run", "--dataset", bad}, "", app.ExitUsage,
			0, 0, "the job would fail on its data: too many at row 7", "Uploaded"},
		{[]string{"dataset", "upload", bad}, "", 0, 1, 0, "A job with default settings would fail: too many at row 7", "Error"},
		{[]string{"dataset", "upload", "-"}, "why?", 0, 1, 0, "A job with default settings would fail: too many at row 7", "Error"},
		{[]string{"dataset", "upload", bad}, "", 0, 1, 0, "uploaded all the same. Delete it: tunemesh dataset delete ds_", "Next:"},
		{[]string{"dataset", "upload", good}, "", 0, 1, 0, "Warning: 2 samples are longer", "would fail"},
	} {
		m := demoMesh()
		m.bytes = map[string]string{someDataset: "why?"}
		r := cmdline{t: t, mesh: m, stdin: strings.NewReader(c.stdin)}.run(c.args...)
		said := strings.Join(strings.Fields(r.err), " ")
		if r.code != c.code || len(m.uploads) != c.uploaded || len(m.submitted) != c.jobs ||
			!strings.Contains(said, c.said) || strings.Contains(said, c.mustNotSay) {
			t.Errorf("%v: exit code %d, %d uploads, %d jobs: %s", c.args, r.code, len(m.uploads), len(m.submitted), r.err)
		}
	}
}

func TestAPreviewMarksTheTokensTrainedOn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "qa.jsonl")
	if err := os.WriteFile(file, []byte("why?"), 0o644); err != nil {
		t.Fatal(err)
	}
	r := cmdline{t: t}.run("dataset", "preview", file)
	if r.code != app.ExitUsage { // a job would be refused
		t.Fatalf("%+v", r)
	}
	golden(t, "dataset-preview.golden", r.out+r.err)
	r = cmdline{t: t}.run("dataset", "preview", file, "--json", "--task", "qa", "--set", "preprocessing.max_length=64")
	var p contract.Preview
	if err := json.Unmarshal([]byte(r.out), &p); err != nil || r.code != app.ExitUsage ||
		r.err != "" || len(p.Faults) != 1 || len(p.Shown) != 1 || !p.Shown[0].Pieces[1].Loss {
		t.Fatalf("%+v, %v", r, err)
	}
	if !strings.HasPrefix(p.Instruction, "qa.jsonl {") || !strings.Contains(p.Instruction, `"task":"qa"`) ||
		!strings.Contains(p.Instruction, `"max_length":64`) || !strings.HasSuffix(p.Instruction, "} ") {
		t.Errorf("asked for %s", p.Instruction)
	}
}

// A preview reads its input more than once, which a pipe does not allow.
func TestAPreviewReadsStandardInput(t *testing.T) {
	r := cmdline{t: t, stdin: strings.NewReader("why?")}.run("dataset", "preview", "-", "--name", "qa.jsonl", "--json")
	var p contract.Preview
	if err := json.Unmarshal([]byte(r.out), &p); err != nil ||
		!strings.Contains(p.Shown[0].Pieces[0].Text, "why?") || !strings.HasPrefix(p.Instruction, "qa.jsonl ") {
		t.Errorf("%+v, %v", r, err)
	}
	for want, args := range map[string][]string{
		"standard input is empty": {"-"},
		"is a directory":          {t.TempDir()},
		"only one of FILE and":    {"-", "--config", "-"},
	} {
		if r := (cmdline{t: t}).run(append([]string{"dataset", "preview"}, args...)...); r.code != app.ExitUsage ||
			!strings.Contains(r.err, want) {
			t.Errorf("%v: %+v", args, r)
		}
	}
}

// A preview downloads a dataset of the mesh, and only the small files of a model.
func TestAPreviewDownloadsOnlyWhatItNeeds(t *testing.T) {
	mesh := demoMesh()
	id := mesh.datasets[0].ID
	mesh.bytes = map[string]string{id: "of the mesh", "config.json": "{}", "tokenizer.json": "{}", "model.safetensors": "large"}
	mesh.objects = map[string][]api.Artifact{"files of mine": {{Name: "config.json", Size: 2},
		{Name: "tokenizer.json", Size: 2}, {Name: "model.safetensors", Size: 5}}}
	r := cmdline{t: t, mesh: mesh}.run("dataset", "preview", id, "--model", "mine", "--json")
	var p contract.Preview
	if err := json.Unmarshal([]byte(r.out), &p); err != nil || !strings.Contains(p.Shown[0].Pieces[0].Text, "of the mesh") ||
		!strings.HasSuffix(p.Instruction, " config.json,tokenizer.json") {
		t.Errorf("%+v, %v", r, err)
	}
	for want, args := range map[string][]string{
		"unknown model": {id, "--model", "other"},
		"nothing.csv is neither a file nor a dataset": {"nothing.csv"},
		"want 0 to 1,000": {id, "--samples", "9999"},
	} {
		if r := (cmdline{t: t, mesh: mesh}).run(append([]string{"dataset", "preview"}, args...)...); r.code != app.ExitUsage ||
			!strings.Contains(r.err, want) {
			t.Errorf("%v: %+v", args, r)
		}
	}
}
