package weights

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/trainer/lm/jsonfault"
)

const (
	// SingleName is the weights file of a model that is not sharded.
	SingleName = "model.safetensors"
	// IndexName is the file that maps tensor names to shards.
	IndexName = "model.safetensors.index.json"

	maxIndexBytes = 100 << 20
)

// File is a read-only set of tensors from one safetensors file or from all shards in
// an index. It is safe for concurrent use until Close.
type File struct {
	shards   []*shard
	byName   map[string]entry
	names    []string
	metadata map[string]string
}

type entry struct {
	info TensorInfo
	data []byte // part of the shard's mapping
}

// Open maps the weights at path: a .safetensors file, an index, or a model's folder.
// In a folder, model.safetensors.index.json takes precedence over model.safetensors.
func Open(path string) (*File, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("weights: open: %w", err)
	}
	if !st.IsDir() {
		if filepath.Ext(path) == ".json" {
			return openIndex(path)
		}
		return openShards([]string{path}, nil)
	}
	index := filepath.Join(path, IndexName)
	if _, err := os.Stat(index); err == nil {
		return openIndex(index)
	}
	single := filepath.Join(path, SingleName)
	if _, err := os.Stat(single); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("weights: %s holds neither %s nor %s: %w", path, SingleName, IndexName, fs.ErrNotExist)
	}
	return openShards([]string{single}, nil)
}

// ReadIndex reads an index and returns the file name of each tensor.
func ReadIndex(path string) (map[string]string, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("weights: index: %w", err)
	}
	if st.Size() > maxIndexBytes {
		return nil, fmt.Errorf("weights: index %s is %d bytes, more than %d", path, st.Size(), maxIndexBytes)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("weights: index: %w", err)
	}
	if IsPointer(raw) {
		return nil, fmt.Errorf("weights: index %s: %s", path, PointerFault)
	}
	var index struct {
		WeightMap map[string]string `json:"weight_map"`
	}
	if err := json.Unmarshal(raw, &index); err != nil {
		return nil, fmt.Errorf("weights: index %s: %w", path, jsonfault.Explain(raw, err))
	}
	if len(index.WeightMap) == 0 {
		return nil, fmt.Errorf("weights: index %s lists no tensors; fetch or copy it again", path)
	}
	return index.WeightMap, nil
}

// openIndex opens the shards of an index and checks that they hold exactly the tensors
// that the index lists for them.
func openIndex(path string) (*File, error) {
	index, err := ReadIndex(path)
	if err != nil {
		return nil, err
	}
	var files []string
	for tensor, file := range index {
		// Accept only file names: a path could make this process read any file that
		// the model's author chooses.
		if file == "" || file != filepath.Base(file) || !filepath.IsLocal(file) {
			return nil, fmt.Errorf("weights: index %s: tensor %q: %q is not a file name", path, tensor, file)
		}
		files = append(files, filepath.Join(filepath.Dir(path), file))
	}
	slices.Sort(files)
	return openShards(slices.Compact(files), index)
}

func openShards(files []string, want map[string]string) (_ *File, err error) {
	f := &File{byName: map[string]entry{}, metadata: map[string]string{}}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	for _, path := range files {
		s, err := openShard(path)
		if want != nil && errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("weights: %s is missing, but %s lists it; fetch or copy that file too", path, IndexName)
		}
		if err != nil {
			return nil, err
		}
		f.shards = append(f.shards, s)
		maps.Copy(f.metadata, s.metadata)
		for _, e := range s.entries {
			name := e.info.Name
			if _, dup := f.byName[name]; dup {
				return nil, fmt.Errorf("weights: tensor %q is in more than one shard", name)
			}
			if want != nil && want[name] != filepath.Base(path) {
				return nil, fmt.Errorf("weights: %s holds tensor %q, but the index lists it in %q", path, name, want[name])
			}
			f.byName[name] = e
			f.names = append(f.names, name)
		}
	}
	for name, file := range want {
		if _, ok := f.byName[name]; !ok {
			return nil, fmt.Errorf("weights: shard %s lacks tensor %q, which the index lists", file, name)
		}
	}
	return f, nil
}

// Names returns a new slice with the names of the tensors, in the order of their data.
// Shards follow each other by file name.
func (f *File) Names() []string { return append([]string(nil), f.names...) }

// Tensor returns one tensor's dtype ("F32", "F16", "BF16", ...), its shape and its
// data, little-endian and row-major. The data is mapped memory: it is valid until
// Close, and writing to it crashes the program.
func (f *File) Tensor(name string) (dtype string, shape []int, data []byte, err error) {
	e, ok := f.byName[name]
	if !ok {
		return "", nil, nil, fmt.Errorf("weights: no tensor %q", name)
	}
	return e.info.DType, append([]int(nil), e.info.Shape...), e.data, nil
}

// Info returns a tensor's description. ok is false if there is no such tensor.
func (f *File) Info(name string) (_ TensorInfo, ok bool) {
	e, ok := f.byName[name]
	e.info.Shape = append([]int(nil), e.info.Shape...)
	return e.info, ok
}

// Metadata returns the free-form __metadata__ of the headers. If shards have different
// values for a key, the last shard wins.
func (f *File) Metadata() map[string]string { return maps.Clone(f.metadata) }

// Float32 returns one tensor converted to a new float32 slice, and its shape. It
// returns an error for dtypes other than F32, F16 and BF16.
func (f *File) Float32(name string) ([]float32, []int, error) {
	dtype, shape, data, err := f.Tensor(name)
	if err != nil {
		return nil, nil, err
	}
	out := make([]float32, Elements(shape))
	if err := ToF32(out, dtype, data); err != nil {
		return nil, nil, fmt.Errorf("weights: tensor %q: %w", name, err)
	}
	return out, shape, nil
}

// Close unmaps the files. Do not use slices returned by Tensor afterwards.
func (f *File) Close() error {
	var errs []error
	for _, s := range f.shards {
		errs = append(errs, s.close())
	}
	f.shards, f.byName, f.names = nil, nil, nil
	return errors.Join(errs...)
}
