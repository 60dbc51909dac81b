package trainer

import (
	"context"
	"strings"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/lm/ner"
)

// FindNames implements `dataset redact`.
func (m Models) FindNames(ctx context.Context, r app.NamesRequest) ([][]app.Name, error) {
	dir := r.Model.Source
	if strings.HasPrefix(dir, "hf:") {
		got, _, err := m.fetch(ctx, r.Model, func(path string, _ int64) error { return ner.Check(path) })
		if err != nil {
			return nil, err
		}
		dir = got.Path
	}
	finder, err := ner.Open(dir)
	if err != nil {
		return nil, app.Invalid("choose a BERT model for token classification with --model, such as hf:dslim/bert-base-NER", "cannot find names with %s: %v", r.Model.Name, err)
	}
	ends := make([]int64, len(r.Texts)+1) // bytes up to each text
	for i, text := range r.Texts {
		ends[i+1] = ends[i] + int64(len(text))
	}
	found, err := finder.Find(ctx, r.Texts, func(done int) { r.Model.Progress("read", ends[done], ends[len(r.Texts)]) })
	if err != nil {
		return nil, err
	}
	out := make([][]app.Name, len(found))
	for i, names := range found {
		for _, n := range names {
			out[i] = append(out[i], app.Name{Kind: string(n.Kind), Start: n.Start, End: n.End})
		}
	}
	return out, nil
}
