package gguf

import (
	"fmt"
	"unsafe"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Source reads the model in a GGUF file with Hugging Face's names, without importing it.
// It decodes each tensor on demand.
type Source struct {
	file   *File
	config modelConfig
	vocab  vocabulary
	jobs   map[string]importJob
	names  []string
}

// OpenSource opens a GGUF file. It returns an error for files that Import does not support.
func OpenSource(path string) (*Source, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	s := &Source{file: f, jobs: map[string]importJob{}}
	if err := s.read(); err != nil {
		f.Close()
		return nil, fmt.Errorf("gguf: read %s: %w", path, err)
	}
	return s, nil
}

func (s *Source) read() error {
	m := metadata{s.file}
	var err error
	if s.config, err = m.config(); err != nil {
		return err
	}
	if s.vocab, err = m.vocabulary(); err != nil {
		return err
	}
	jobs, err := s.config.imports(s.file)
	for _, j := range jobs {
		s.jobs[j.target] = j
		s.names = append(s.names, j.target)
	}
	return err
}

// Close closes the file.
func (s *Source) Close() error { return s.file.Close() }

// File returns the underlying file.
func (s *Source) File() *File { return s.file }

// ConfigJSON returns the config.json for the file's metadata.
func (s *Source) ConfigJSON() ([]byte, error) { return s.config.json(s.vocab, weights.F32) }

// TokenizerJSON returns the tokenizer.json for the file's metadata.
func (s *Source) TokenizerJSON() ([]byte, error) { return s.vocab.tokenizerJSON() }

// TokenizerConfigJSON returns the tokenizer_config.json for the file's metadata.
func (s *Source) TokenizerConfigJSON() ([]byte, error) {
	return s.vocab.configJSON(s.config.MaxPositions)
}

// ChatTemplate returns the chat template in Jinja, or "" if there is none.
func (s *Source) ChatTemplate() string { return s.vocab.chatTemplate }

// Names returns a new slice with the names of the tensors.
func (s *Source) Names() []string { return append([]string(nil), s.names...) }

// Tensor returns one tensor as little-endian F32. It returns an error if a value is not finite.
func (s *Source) Tensor(name string) (dtype string, shape []int, data []byte, err error) {
	j, ok := s.jobs[name]
	if !ok {
		return "", nil, nil, fmt.Errorf("gguf: no tensor for %s", name)
	}
	values, err := j.values(s.file)
	if err != nil {
		return "", nil, nil, fmt.Errorf("gguf: tensor %s: %w", j.info.Name, err)
	}
	if len(values) > 0 {
		data = unsafe.Slice((*byte)(unsafe.Pointer(&values[0])), 4*len(values))
	}
	return weights.F32, append([]int(nil), j.info.Shape...), data, nil
}

// values decodes the whole tensor, in Hugging Face's order.
func (j importJob) values(f *File) ([]float32, error) {
	rows, err := f.Rows(j.info.Name)
	if err != nil {
		return nil, err
	}
	dst, step := make([]float32, rows.Count*rows.Width), j.step(rows)
	scratch := make([]float32, step*rows.Width)
	for first := 0; first < rows.Count; first += step {
		part := dst[first*rows.Width:][:min(step, rows.Count-first)*rows.Width]
		if err := j.read(rows, part, scratch, first); err != nil {
			return nil, err
		}
	}
	return dst, finite(dst, weights.F32)
}

// Added returns the difference between a tensor's values in the file and those from
// Tensor: 1 for the norms of Gemma, and otherwise 0.
func (s *Source) Added(name string) float32 { return s.jobs[name].minus }

// Kind returns a tensor's format in the file.
func (s *Source) Kind(name string) (Type, bool) {
	j, ok := s.jobs[name]
	return j.info.Type, ok
}
