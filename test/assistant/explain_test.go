package assistant

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/assistant"
)

// run returns a recorded training as the mesh would see it.
func (f curveFile) run() assistant.Run {
	r := assistant.Run{Finished: true}
	for i, e := range f.Events {
		p := api.MetricPoint{Event: uint64(i + 1)}
		if e.Step != nil {
			p.Step = *e.Step
		}
		if e.Epoch != nil {
			p.Epoch = *e.Epoch
		}
		switch {
		case e.EvalLoss != nil:
			p.Value = *e.EvalLoss
			r.EvalLoss = append(r.EvalLoss, p)
		case e.Loss != nil:
			p.Value = *e.Loss
			r.Loss = append(r.Loss, p)
		case e.ErrorCode != "":
			r.Notes = append(r.Notes, assistant.Note{Code: e.ErrorCode, Message: e.Message, Event: p.Event})
		}
	}
	if f.Error != nil {
		r.Notes = append(r.Notes, assistant.Note{Code: f.Error.Code, Message: f.Error.Message})
	}
	if c := f.Conflicts; c != nil {
		if c.Duplicates > 0 {
			r.Notes = append(r.Notes, assistant.Note{Code: "DUPLICATE_ROWS", Share: float64(c.Duplicates) / float64(c.Rows)})
		}
		r.Notes = append(r.Notes, assistant.Note{Code: "CONFLICTING_LABELS", Message: c.Message, Share: float64(c.Count) / float64(c.Rows)})
	}
	return r
}

func TestExplainReadsTheCurve(t *testing.T) {
	files, err := filepath.Glob("curves/*.json")
	if err != nil {
		t.Fatal(err)
	}
	exam, err := filepath.Glob("exam/curves/*.json")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 60 || len(exam) < 60 {
		t.Errorf("only %d and %d curves", len(files), len(exam))
	}
	var readings scores
	for i, path := range append(files, exam...) {
		if i >= len(files) {
			i = seen
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var f curveFile
		if err := json.Unmarshal(data, &f); err != nil {
			t.Fatal(err)
		}
		list := assistant.Explain(f.run(), nil)
		if len(list) == 0 {
			readings.add(t, i, path, f.Reading, "", "no finding")
			continue
		}
		first := list[0]
		if f.Reading == "spike" { // the run recovered, so this comes last
			first = list[len(list)-1]
		}
		readings.add(t, i, path, f.Reading, first.Rule, first.Message)
	}
	readings.check(t, "reading", 0.97, 0.75)
}
