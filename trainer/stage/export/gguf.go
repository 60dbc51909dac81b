package export

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/stage/formats"
)

// ggufName returns the file name for a GGUF type: JOB_Q4_K_M.gguf.
func (e *exporter) ggufName(format string) string {
	return e.in.RunID + "_" + formats.GGUF[format] + ".gguf"
}

// writeGGUF converts the merged model and checks that the file matches the tuned model.
func (e *exporter) writeGGUF(ctx context.Context, format string, p *reference) error {
	name := e.ggufName(format)
	path := filepath.Join(e.in.OutputDir, name)
	display := e.in.RunID
	if e.config.Model != "" {
		display = e.config.Model + " " + e.in.RunID
	}
	merged, began, before := filepath.Join(e.in.OutputDir, MergedFolder), time.Now(), e.done
	err := gguf.Export(ctx, merged, path, gguf.Options{Type: formats.GGUF[format], Name: display,
		NoTemplate: p.plain, Progress: func(n int64) { e.report.At(min(before+n, before+e.layout.bytes)) }})
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		return &contract.Error{Class: contract.ClassUnsupported, Code: "NOT_CONVERTIBLE",
			Field: "export.gguf", Message: err.Error(), Hint: "set export.skip_merged to export only the adapter"}
	}
	e.step(e.layout.bytes)
	e.speeds[format] = float64(e.layout.bytes) / 1e6 / time.Since(began).Seconds()
	drift, err := p.checkFile(ctx, path, formats.GGUF[format], merged)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	what := judgeInput{name: name, model: path, bound: wider(limits[formats.GGUF[format]], p.bound), kind: formats.GGUF[format]}
	if drift.Judge, err = e.judge(ctx, what, p); err != nil {
		return err
	}
	e.card.Parity[name] = drift
	e.logParity(name, drift)
	e.step(e.layout.bytes)
	e.artifacts[name] = contract.Artifact{Path: name, Place: contract.PlaceGGUF}
	return nil
}
