package export

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// Names of artifacts.
const (
	CardFile   = "model_card.json"
	ReadmeFile = "README.md"
)

// Card is the content of model_card.json: what the model is, how it was made, and the hashes of
// its files. Fields are empty if the pipeline lacks the stage that they come from.
type Card struct {
	RunID string    `json:"run_id"`
	Task  string    `json:"task"`
	Base  BaseModel `json:"base_model"`
	Data  *DataCard `json:"data,omitempty"`
	// Prepared is the summary of the preprocessing stage: splits, template, dropped rows
	// and redacted data. Validation and Training are the outputs of those stages.
	Prepared   *sample.Summary `json:"preprocessing,omitempty"`
	Validation json.RawMessage `json:"validation,omitempty"`
	Training   json.RawMessage `json:"training,omitempty"`
	// Settings is the job's config with defaults and the values that the stages chose.
	Settings contract.Config    `json:"settings"`
	Metrics  *evaluation.Report `json:"metrics,omitempty"`
	Parity   map[string]Parity  `json:"parity,omitempty"` // by exported form
	Files    []FileCard         `json:"files"`

	trained *training.Summary // Training, decoded
}

// BaseModel describes the base model.
type BaseModel struct {
	Name         string `json:"name"`
	Source       string `json:"source,omitempty"`       // hf:ORG/NAME@COMMIT or ollama:NAME, if known
	License      string `json:"license,omitempty"`      // from the model's own card
	LicenseLink  string `json:"license_link,omitempty"` // URL of the license text, or a file next to this card
	Architecture string `json:"architecture"`
	Parameters   int64  `json:"parameters"`
	Context      int    `json:"context"` // tokens
	DType        string `json:"dtype"`
	SHA256       string `json:"weights_sha256,omitempty"` // of its model.safetensors
}

// DataCard identifies the dataset.
type DataCard struct {
	Name    string   `json:"name,omitempty"` // the user's name for the file, if known
	File    string   `json:"file"`           // name in the mesh, derived from the hash
	SHA256  string   `json:"sha256"`
	Bytes   int64    `json:"bytes"`
	Rows    int64    `json:"rows"`
	Columns []string `json:"columns"`
	Input   string   `json:"input_column,omitempty"`
	Target  string   `json:"target_column,omitempty"`
}

// FileCard describes an exported file.
type FileCard struct {
	Name   string `json:"name"` // of the artifact
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// newCard fills a card from the outputs of the earlier stages.
func newCard(in contract.Input, c contract.Config, base string, cfg model.Config, dtype string) (Card, error) {
	card := Card{RunID: in.RunID, Task: c.Task, Parity: map[string]Parity{}, Files: []FileCard{}}
	var err error
	card.Base, err = describeBase(in, c, base, cfg, dtype)
	if err != nil {
		return Card{}, err
	}
	var data *profile.Profile
	if p := (profile.Profile{}); in.Previous(profile.OutputKey, &p) == nil {
		data, card.Task = &p, p.Task
		card.Data = &DataCard{Name: originalName(in), File: data.File, SHA256: data.SHA256,
			Bytes: data.Bytes, Rows: data.Rows, Input: data.Roles.Input.Column, Target: data.Roles.Target.Column}
		for _, column := range data.Columns {
			card.Data.Columns = append(card.Data.Columns, column.Name)
		}
	}
	var prepared sample.Summary
	if in.Previous(sample.OutputKey, &prepared) == nil {
		card.Prepared, card.Task = &prepared, prepared.Task
	}
	_ = in.Previous("validation", &card.Validation) // optional: the pipeline may lack these stages
	_ = in.Previous("training", &card.Training)
	if done, ok := readTrained(card.Training); ok {
		card.trained = &done
	}
	card.Settings = effectiveSettings(c, data, card.Prepared, card.trained)
	var report evaluation.Report
	if in.Previous(evaluation.OutputKey, &report) == nil {
		// Remove the user's texts, because a card is shared with others.
		report.Answers, report.Extremes = nil, nil
		card.Metrics = &report
	}
	return card, nil
}

// originalName returns the user's name for the dataset file, or "" if unknown.
func originalName(in contract.Input) string {
	for _, f := range in.Inputs {
		if f.Stage == contract.SourceInputs {
			return f.OriginalName
		}
	}
	return ""
}

func describeBase(in contract.Input, c contract.Config, dir string, cfg model.Config, dtype string) (BaseModel, error) {
	b := BaseModel{Name: c.Model, Source: in.BaseSource, Architecture: strings.Join(cfg.Architectures, ", "),
		Parameters: cfg.NumParams(), Context: cfg.MaxPositions, DType: weights.TorchNames[dtype]}
	for _, f := range in.Inputs {
		if f.Stage == contract.ModelInputs && f.Name == "model.safetensors" {
			b.SHA256 = f.SHA256
		}
	}
	var err error
	b.License, b.LicenseLink, err = readLicense(dir)
	return b, err
}

// frontMatter returns a plain field from the YAML between the first two lines of dashes, or ""
// if it is missing.
func frontMatter(text, field string) string {
	rest, ok := strings.CutPrefix(strings.ReplaceAll(text, "\r\n", "\n"), "---\n")
	if !ok {
		return ""
	}
	head, _, ok := strings.Cut(rest, "\n---")
	if !ok {
		return ""
	}
	for line := range strings.Lines(head) {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	return ""
}

// hashFiles describes all files below dir, sorted by their names relative to it.
func hashFiles(dir string) (out []FileCard, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		sum, size, err := filehash.Of(context.Background(), filepath.Join(dir, name))
		out = append(out, FileCard{name, size, sum})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("export: hash: %w", err)
	}
	slices.SortFunc(out, func(a, b FileCard) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}
