package inference

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Loaded is a loaded model with its tokenizer and chat template.
type Loaded struct {
	Network   *model.Model // only one goroutine may compute with it at a time
	Tokenizer *tokenizer.Tokenizer
	Template  *template.Template
	Name      string
	Tuned     bool
	Precision PrecisionChoice
	Adapter   *Adapter      // nil if there is none
	Took      time.Duration // to load the model

	stop  []int32 // tokens that end a text
	close func() error
}

// Adapter is the LoRA adapter of a loaded model.
type Adapter struct {
	BaseModel  string // from the adapter's config
	LoRA       model.LoRAConfig
	Parameters int64
	Bytes      int64 // in memory
}

// Load loads a base model, optionally with an adapter in PEFT's layout or with all weights from a
// full fine-tuning. templateName is the name of a built-in chat template, or empty for the model's
// own. choice is the result of ChoosePrecision for the same folders.
func Load(name string, f tuned.Files, templateName string, choice PrecisionChoice) (*Loaded, error) {
	began := time.Now()
	p, ok := precisions[choice.Name]
	if !ok {
		return nil, fmt.Errorf("inference: unknown precision %q", choice.Name)
	}
	m, err := f.OpenAs(p)
	if err != nil {
		return nil, err
	}
	l := &Loaded{Network: m.Model, Name: name, Tuned: f.Adapter != "" || f.Full != "", Precision: choice, close: m.Close}
	if f.Adapter != "" {
		l.Adapter, err = describe(m.Model, f.Adapter)
	}
	if err == nil {
		err = l.loadText(f, templateName)
	}
	if err != nil {
		m.Close()
		return nil, err
	}
	l.Took = time.Since(began)
	return l, nil
}

// describe returns a description of the model's adapter, which was loaded from dir. It also frees
// the memory of the gradients.
func describe(m *model.Model, dir string) (*Adapter, error) {
	cfg, err := adapter.ReadConfig(dir)
	if err != nil {
		return nil, fmt.Errorf("inference: %w", err)
	}
	a := &Adapter{BaseModel: cfg.BaseModel, LoRA: *m.LoRA()}
	for _, p := range m.Params() {
		p.Grad = nil
		a.Parameters += int64(len(p.Data))
	}
	a.Bytes = 4 * a.Parameters
	return a, nil
}

// loadText loads the tokenizer and the chat template. Unless another template is chosen, a tuned model
// is prompted in the same way as in its training run.
func (l *Loaded) loadText(f tuned.Files, templateName string) (err error) {
	dir := f.Base
	if l.Tokenizer, _, err = tuned.Tokenizer(dir); err != nil {
		return err
	}
	if templateName == "" || templateName == template.Auto {
		l.Template, err = template.ForUse(dir, cmp.Or(f.Adapter, f.Full))
	} else {
		l.Template, err = template.Open(dir, templateName)
	}
	if err != nil {
		return fmt.Errorf("inference: chat template of %s: %w", filepath.Base(dir), err)
	}
	_, eos, err := template.Source(dir)
	if err != nil {
		return fmt.Errorf("inference: %w", err)
	}
	l.stop = tuned.Stops(l.Tokenizer, l.Network.Config(), l.Template, eos)
	return nil
}

// AskLike makes l use the chat template of other, to compare a base model with its tuned model.
func (l *Loaded) AskLike(other *Loaded) {
	l.Template = other.Template
	l.stop = append(l.stop, other.stop...)
}

// Close unmaps the weights.
func (l *Loaded) Close() error { return l.close() }
