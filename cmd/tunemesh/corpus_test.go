package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/builtin"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// corpus has the files, and a table of their outcomes in README.md.
const corpus = "../../test/data"

// outcome is what becomes of a data file.
type outcome struct {
	task, columns, samples string
	warnings               []string // messages
	codes                  []string // of the warnings; only known from the stages
	code, message          string   // of the error, if a job fails
	row                    int64
}

// cells returns the outcome as in the table.
func (o outcome) cells() []string {
	var notes []string
	for _, code := range o.codes {
		// Every file of the corpus is small, which has warnings of its own.
		if !slices.Contains([]string{"TOO_FEW_ROWS", "EMPTY_SPLIT", "RARE_CLASS", "CLASS_WITHOUT_SAMPLES"}, code) &&
			!slices.Contains(notes, code) {
			notes = append(notes, code)
		}
	}
	if o.code != "" {
		notes = []string{"**" + o.code + "**"}
		if o.row > 0 {
			notes[0] += fmt.Sprintf(" in row %d", o.row)
		}
	}
	return []string{o.task, o.columns, o.samples, strings.Join(notes, ", ")}
}

func columnsOf(names ...string) string {
	names = slices.DeleteFunc(names, func(n string) bool { return n == "" })
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// stagesOn runs the stages before the training, as a node does.
func stagesOn(t *testing.T, name string, data []byte) (o outcome) {
	t.Helper()
	in := stagetest.Input(t, "dataset", "ds_0123456789abcdef.data", data, "{}") // named as in the object store
	in.Inputs[0].OriginalName = name
	err := fs.WalkDir(bundled.Mini(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, ".safetensors") {
			return err
		}
		file, err := fs.ReadFile(bundled.Mini(), path)
		stagetest.AddFile(t, &in, contract.ModelInputs, path, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, stage := range []string{"dataset", "validation", "preprocessing"} {
		result, log, err := stagetest.Run(context.Background(), t, builtin.Stages[stage].Run, in)
		for _, e := range log.Events {
			if e.Level == contract.LevelWarn {
				o.warnings, o.codes = append(o.warnings, e.Message), append(o.codes, e.ErrorCode)
			}
		}
		if err != nil {
			e := contract.AsError(err)
			if e.Class != contract.ClassBadInput || e.Hint == "" {
				t.Errorf("the error must be about the file and have a hint: %+v", e)
			}
			o.code, o.message, o.row = e.Code, e.Message, e.Row
			return o
		}
		switch i {
		case 0:
			p := result.Output[profile.OutputKey].(profile.Profile)
			o.task = p.Task
			var names []string
			for _, r := range p.Roles.All() {
				names = append(names, r.Column)
			}
			o.columns = columnsOf(names...)
		case 2:
			s := result.Output[sample.OutputKey].(sample.Summary)
			o.samples = fmt.Sprintf("%d of %d", s.Train+s.Validation+s.Test, s.Rows)
		}
		in = stagetest.Next(t, in, result, []string{"validation", "preprocessing", "training"}[i])
	}
	return o
}

// agrees compares a preview with the stages.
func (o outcome) agrees(t *testing.T, who string, p *contract.Preview) {
	t.Helper()
	if len(p.Faults) > 0 || o.code != "" {
		if len(p.Faults) == 0 || p.Faults[0].Code != o.code || !strings.Contains(p.Faults[0].Message, o.message) || p.Faults[0].Row != o.row {
			t.Errorf("%s: %+v, but the stages say %s: %s", who, p.Faults, o.code, o.message)
		}
		return
	}
	if columns := columnsOf(append(p.ChatColumns, p.InputColumn, p.ContextColumn, p.LabelColumn, p.SplitColumn)...); p.Task != o.task ||
		columns != o.columns {
		t.Errorf("%s: %s on %s, but the stages say %s on %s", who, p.Task, columns, o.task, o.columns)
	}
	if samples := fmt.Sprintf("%d of %d", p.Samples, p.Rows); samples != o.samples {
		t.Errorf("%s: %s samples, but the stages make %s", who, samples, o.samples)
	}
	if !slices.Equal(p.Warnings, o.warnings) {
		t.Errorf("%s warns\n%q\nbut the stages\n%q", who, p.Warnings, o.warnings)
	}
}

// The stages, `dataset preview` and the API say the same about every file, and it is what the
// table says. To write the table anew: TUNEMESH_UPDATE=1 go test ./cmd/tunemesh -run Corpus
func TestTheCorpusHasItsOutcomes(t *testing.T) {
	t.Parallel()
	mesh, update := startMesh(t), os.Getenv("TUNEMESH_UPDATE") != ""
	readme, err := os.ReadFile(filepath.Join(corpus, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	known, lines := map[string]bool{"README.md": true}, strings.Split(string(readme), "\n")
	for i, before := range lines {
		cells := strings.Split(strings.Trim(before, "|"), "|")
		if len(cells) != 6 || !strings.HasPrefix(cells[0], " `") {
			continue
		}
		name := strings.Trim(cells[0], " `")
		known[name] = true
		t.Run(name, func(t *testing.T) {
			if !update {
				t.Parallel()
			}
			data, err := os.ReadFile(filepath.Join(corpus, name))
			if err != nil {
				t.Fatal(err)
			}
			o := stagesOn(t, name, data)
			row := "| `" + name + "` | " + strings.TrimSpace(cells[1]) + " | " + strings.Join(o.cells(), " | ") + " |"
			if update {
				lines[i] = row
			} else if row != before {
				t.Errorf("got\n%s\nwant\n%s", row, before)
			}
			ran := line(t.Context(), "dataset", "preview", filepath.Join(corpus, name), "--json")
			var p contract.Preview
			if json.Unmarshal([]byte(ran.out), &p) == nil {
				o.agrees(t, "dataset preview", &p)
			} else if o.code == "" || ran.code != 2 || !strings.Contains(titleOf(ran.err), o.message) && len(data) > 0 {
				t.Errorf("dataset preview: exit code %d, %s\nbut the stages say %s: %s", ran.code, ran.err, o.code, o.message)
			}
			if p := previewByAPI(t, mesh, name, data); p != nil {
				o.agrees(t, "the API", p)
			} else if o.code != "EMPTY_FILE" {
				t.Errorf("the API refuses the upload, but the stages say %q", o.code)
			}
		})
	}
	files, err := os.ReadDir(corpus)
	if err != nil || len(known) < 60 {
		t.Errorf("%d files, %v", len(known), err)
	}
	for _, f := range files {
		if !known[f.Name()] {
			t.Errorf("%s is not in the table", f.Name())
		}
	}
	if update {
		if err := os.WriteFile(filepath.Join(corpus, "README.md"), []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// titleOf returns the message of an error that the command line wrote as JSON.
func titleOf(said string) string {
	var problem struct{ Title string }
	_ = json.Unmarshal([]byte(said), &problem)
	return problem.Title
}

// previewing keeps parallel tests from filling the queue of the server's readers.
var previewing sync.Mutex

// previewByAPI uploads a file and requests its preview. It returns nil if the upload is refused.
func previewByAPI(t *testing.T, m mesh, name string, data []byte) *contract.Preview {
	t.Helper()
	previewing.Lock()
	defer previewing.Unlock()
	status, response := m.post(t, "datasets?name="+url.QueryEscape(name), string(data))
	if status >= 300 {
		return nil
	}
	var d api.Dataset
	if err := json.Unmarshal(response, &d); err != nil {
		t.Fatalf("upload: %v: %s", err, response)
	}
	var p contract.Preview
	if status, response := m.post(t, "datasets/"+d.ID+"/preview", `{"samples":1}`); status != 200 || json.Unmarshal(response, &p) != nil {
		t.Fatalf("preview: status %d, %s", status, response)
	}
	return &p
}

var example = regexp.MustCompile("(?ms)^`([a-z]+\\.[a-z]+)`\n```\\w+\n(.*?)^```")

// Every example in docs/data-formats.md is recognized as the task of its section, with all rows.
func TestTheExamplesOfTheDataFormats(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/data-formats.md")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		title, text, _ := strings.Cut(section, "\n")
		task := strings.ToLower(title)
		if task == "questions and answers" {
			task = "qa"
		}
		for _, m := range example.FindAllStringSubmatch(text, -1) {
			o := stagesOn(t, m[1], []byte(m[2]))
			notes := o.cells()[3]
			if o.task != task || o.samples != "3 of 3" || notes != "" {
				t.Errorf("%s: task %q, %s samples, %s %s", m[1], o.task, o.samples, notes, o.message)
			}
			seen[o.task] = true
		}
	}
	for _, task := range contract.Tasks {
		if !seen[task] {
			t.Errorf("the page has no example for the task %s", task)
		}
	}
}
