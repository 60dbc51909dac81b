package gguf

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
)

// AdapterSource reads the LoRA adapter in a GGUF file, with PEFT's names and one matrix at a
// time, so that an engine can apply it to its base model.
type AdapterSource struct {
	Rank    int
	Alpha   float64  // the adapter is scaled by Alpha / Rank
	Targets []string // names of the target modules: q_proj, ...

	file *File
	jobs map[string]importJob // by PEFT's name
}

// OpenAdapter opens a GGUF adapter for the base model in baseDir. It reads the model's
// config.json and returns an error if llama.cpp's --lora would not accept the file: if a matrix
// does not belong to the model, has the wrong shape or lacks its counterpart. Layout:
// llama_adapter_lora_init_impl in llama.cpp's src/llama-adapter.cpp.
func OpenAdapter(path, baseDir string) (*AdapterSource, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	s := &AdapterSource{file: f, jobs: map[string]importJob{}}
	if err := s.read(baseDir); err != nil {
		f.Close()
		return nil, fmt.Errorf("gguf: read adapter %s: %w", path, err)
	}
	return s, nil
}

func (s *AdapterSource) read(baseDir string) error {
	config, err := readConfig(baseDir)
	if err != nil {
		return err
	}
	for _, want := range []KV{{"general.type", "adapter"}, {"adapter.type", "lora"}, {"general.architecture", config.family.name}} {
		if got, _ := s.file.Value(want.Key); got != want.Value {
			return fmt.Errorf("%s is %v, want %v", want.Key, got, want.Value)
		}
	}
	alpha, _ := s.file.Value("adapter.lora.alpha")
	value, ok := alpha.(float32)
	if s.Alpha = float64(value); !ok || !(s.Alpha > 0) || math.IsInf(s.Alpha, 0) {
		return fmt.Errorf("adapter.lora.alpha is %v, want a positive number", alpha)
	}
	for _, info := range s.file.Tensors() {
		if err := s.add(config, info); err != nil {
			return err
		}
	}
	return s.paired()
}

// add checks one tensor and records its name in PEFT.
func (s *AdapterSource) add(config modelConfig, info TensorInfo) error {
	weight, isA := strings.CutSuffix(info.Name, ".weight.lora_a")
	weight, isB := strings.CutSuffix(weight, ".weight.lora_b")
	layer, name, ok := layerOf("blk.", weight)
	at := slices.IndexFunc(config.projections(), func(p projection) bool { return p.name == name })
	if isA == isB || !ok || layer >= config.Layers || at < 0 {
		return fmt.Errorf("tensor %s does not belong to a linear layer of the %d layers", info.Name, config.Layers)
	}
	p := config.projections()[at]
	module := fmt.Sprintf("model.layers.%d.%s", layer, p.source)
	job, inner, outer, want := importJob{info: info, target: adapter.NameA(module)}, 0, 1, p.in
	if isB {
		job.target, job.heads = adapter.NameB(module), p.heads
		inner, outer, want = 1, 0, p.out
	}
	if len(info.Shape) != 2 || info.Shape[outer] != want || info.Shape[inner] < 1 || !info.Type.Decodes() {
		return fmt.Errorf("tensor %s is %s of shape %v, which does not fit the base model's weight of %d x %d", info.Name, info.Type, info.Shape, p.out, p.in)
	}
	if s.Rank == 0 {
		s.Rank = info.Shape[inner]
	}
	if info.Shape[inner] != s.Rank {
		return fmt.Errorf("tensor %s has rank %d, but others have rank %d", info.Name, info.Shape[inner], s.Rank)
	}
	if target := p.source[strings.LastIndexByte(p.source, '.')+1:]; !slices.Contains(s.Targets, target) {
		s.Targets = append(s.Targets, target)
	}
	s.jobs[job.target] = job
	return nil
}

// paired returns an error if the file has no matrices or if an A or B matrix lacks its
// counterpart.
func (s *AdapterSource) paired() error {
	if len(s.jobs) == 0 {
		return fmt.Errorf("the file contains no matrices")
	}
	for name, job := range s.jobs {
		module, isB, _ := adapter.Module(name)
		other := adapter.NameB(module)
		if isB {
			other = adapter.NameA(module)
		}
		if _, ok := s.jobs[other]; !ok {
			return fmt.Errorf("tensor %s has no counterpart: an adapter needs lora_a and lora_b", job.info.Name)
		}
	}
	return nil
}

// Close closes the file.
func (s *AdapterSource) Close() error { return s.file.Close() }

// Matrices returns the number of matrices in the file.
func (s *AdapterSource) Matrices() int { return len(s.jobs) }

// Matrix returns the matrix with the given PEFT name, with rows in Hugging Face's order. It
// returns an error if a value is not finite.
func (s *AdapterSource) Matrix(name string) ([]float32, error) {
	job, ok := s.jobs[name]
	if !ok {
		return nil, fmt.Errorf("gguf: the adapter has no matrix %s", name)
	}
	values, err := job.values(s.file)
	if err != nil {
		return nil, fmt.Errorf("gguf: tensor %s: %w", job.info.Name, err)
	}
	return values, nil
}
