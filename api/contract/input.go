package contract

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Version is the version of the contract. It increases when stages written for the
// previous version have to change.
const Version = 1

// Environment variables that a stage process receives. The input document also
// arrives on standard input.
const (
	EnvInput  = "TUNEMESH_INPUT"  // path of the input document
	EnvResult = "TUNEMESH_RESULT" // path that the stage writes its result to
)

// EnvExportJudge is the command, with arguments separated by spaces, that the export
// stage uses to check GGUF files with an independent reader. test/gguf/llamacpp.mjs is such
// a program; it uses llama.cpp. The program reads
//
//	{"model": path, "loras": [{"filePath": path, "scale": 1}], "sequences": [[ids]]}
//
// from its standard input (loras only if an adapter is to be applied) and writes
// {"sequences": [[{"logprobs": [nats by id]}]]}: for every token of a sequence, the
// distribution of the next one.
//
// The node sets this variable, never a job, because it runs a program. The agent passes
// it only to the built-in export stage.
const EnvExportJudge = "TUNEMESH_EXPORT_JUDGE"

// Pseudo-stages of the inputs that no stage made.
const (
	SourceInputs = "source" // the job's dataset, one file
	ModelInputs  = "model"  // the base model's files
	// AdapterInputs are the files of the adapter that a training run continues from. They
	// keep their names: adapter/adapter_config.json.
	AdapterInputs = "init_adapter"
)

// Input is the input document of a stage process.
type Input struct {
	Contract int    `json:"contract"`
	RunID    string `json:"run_id"` // the job's id
	Stage    string `json:"stage"`  // the stage's name in the pipeline
	Kind     string `json:"kind"`   // training, custom, ...
	Attempt  int    `json:"attempt"`
	Fence    uint64 `json:"fence"`

	// Config is the job's config. Top-level fields of the stage's own config in the
	// pipeline replace those of the job.
	Config json.RawMessage `json:"config"`
	// PreviousOutput holds the output of every ancestor stage, by stage name.
	PreviousOutput map[string]json.RawMessage `json:"previous_output"`

	// Inputs are the artifacts of all ancestors, the source file and the base
	// model, already on the local disk under InputDir as STAGE/NAME.
	Inputs   []File `json:"inputs"`
	InputDir string `json:"input_dir"`
	// BaseSource is where the base model came from, hf:ORG/NAME@COMMIT or ollama:NAME;
	// empty if unknown.
	BaseSource string `json:"base_source,omitempty"`
	// OutputDir is empty at the start. Artifacts are written here.
	OutputDir string `json:"output_dir"`
	// CheckpointDir survives the attempt: it holds the checkpoints of earlier
	// attempts of this stage, also if they ran on another node.
	CheckpointDir string `json:"checkpoint_dir"`
	// ScratchDir is deleted when the attempt ends.
	ScratchDir string `json:"scratch_dir"`

	Devices Devices `json:"devices"`

	// TraceParent is the parent span as a W3C traceparent; empty if tracing is off.
	// The environment variable TRACEPARENT has the same value.
	TraceParent string `json:"trace_parent,omitempty"`
}

// File is an input artifact on the local disk.
type File struct {
	Stage  string `json:"stage"` // the stage that made it, or source, or model
	Name   string `json:"name"`  // may contain slashes: adapter/adapter_config.json
	Path   string `json:"path"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// OriginalName is the user's name for the dataset file; empty for other files.
	OriginalName string `json:"original_name,omitempty"`
}

// Devices are the resources reserved for the attempt.
type Devices struct {
	CPUCores    int   `json:"cpu_cores"`              // 0: all
	MemoryBytes int64 `json:"memory_bytes,omitempty"` // 0: no limit
	GPUs        []int `json:"gpus,omitempty"`         // device indexes
	// GPUMemoryBytes is the memory of the smallest of the GPUs; 0: unknown.
	GPUMemoryBytes int64 `json:"gpu_memory_bytes,omitempty"`
	// SharedGPU means that other stages use the same GPU, and this one only GPUMemoryBytes of it.
	SharedGPU bool   `json:"shared_gpu,omitempty"`
	Engine    string `json:"engine,omitempty"` // native, peft
}

// ReadInput reads and checks the input document at the path in TUNEMESH_INPUT.
func ReadInput() (Input, error) {
	path := os.Getenv(EnvInput)
	if path == "" {
		return Input{}, fmt.Errorf("contract: %s is not set: the node agent sets it; to run a stage by hand, see docs/stage-contract.md", EnvInput)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return Input{}, fmt.Errorf("contract: read input: %w", err)
	}
	return ParseInput(data)
}

// ParseInput decodes an input document. It ignores unknown fields, so that new
// fields do not break existing stages.
func ParseInput(data []byte) (Input, error) {
	var in Input
	if err := json.Unmarshal(data, &in); err != nil {
		return Input{}, fmt.Errorf("contract: input document: %w", err)
	}
	if in.Contract != Version {
		return Input{}, fmt.Errorf("contract: input document has version %d, this stage supports version %d", in.Contract, Version)
	}
	if in.RunID == "" || in.Stage == "" || in.OutputDir == "" {
		return Input{}, fmt.Errorf("contract: run_id, stage or output_dir is missing in the input document")
	}
	return in, nil
}

// missing returns an error about the pipeline, which a retry cannot fix.
func (in Input) missing(format string, args ...any) *Error {
	return &Error{
		Class: ClassConfig, Code: "MISSING_INPUT", Field: "pipeline.edges",
		Message: fmt.Sprintf("stage %q: ", in.Stage) + fmt.Sprintf(format, args...),
		Hint:    "add the missing edge to the pipeline: a stage gets the outputs of its ancestors only",
	}
}

// Find returns an input artifact by stage and name.
func (in Input) Find(stage, name string) (File, error) {
	for _, f := range in.Inputs {
		if f.Stage == stage && f.Name == name {
			return f, nil
		}
	}
	return File{}, in.missing("input %s/%s is missing", stage, name)
}

// madeByStage reports whether a file is the output of an ancestor stage.
func madeByStage(f File) bool {
	return f.Stage != SourceInputs && f.Stage != ModelInputs && f.Stage != AdapterInputs
}

// FindName returns the input artifact with a name from any ancestor, because users
// can name their stages freely. It is an error if two ancestors made an artifact of
// that name.
func (in Input) FindName(name string) (File, error) {
	var found []File
	for _, f := range in.Inputs {
		if f.Name == name && madeByStage(f) {
			found = append(found, f)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return File{}, in.missing("no earlier stage made the artifact %q", name)
	default:
		return File{}, in.missing("%d earlier stages made an artifact %q: %s and %s", len(found), name, found[0].Stage, found[1].Stage)
	}
}

// Source returns the job's dataset file.
func (in Input) Source() (File, error) {
	for _, f := range in.Inputs {
		if f.Stage == SourceInputs {
			return f, nil
		}
	}
	return File{}, in.missing("the dataset file is missing")
}

// Dir returns the local folder with a stage's artifacts under a name prefix:
// Dir("model", ""), Dir("training", "adapter").
func (in Input) Dir(stage, prefix string) (string, error) {
	for _, f := range in.Inputs {
		if f.Stage == stage && (prefix == "" || strings.HasPrefix(f.Name, prefix+"/")) {
			return filepath.Join(in.InputDir, stage, filepath.FromSlash(prefix)), nil
		}
	}
	return "", in.missing("input folder %s/%s is missing", stage, prefix)
}

// DirName is like Dir, for a folder from any ancestor.
func (in Input) DirName(prefix string) (string, error) {
	for _, f := range in.Inputs {
		if madeByStage(f) && strings.HasPrefix(f.Name, prefix+"/") {
			return in.Dir(f.Stage, prefix)
		}
	}
	return "", in.missing("no earlier stage made the folder %q", prefix)
}

// Previous finds the ancestor with key in its output and decodes that value into
// out.
func (in Input) Previous(key string, out any) error {
	for stage, raw := range in.PreviousOutput {
		var fields map[string]json.RawMessage
		if json.Unmarshal(raw, &fields) != nil {
			continue
		}
		if value, ok := fields[key]; ok {
			if err := json.Unmarshal(value, out); err != nil {
				return fmt.Errorf("contract: output %q of stage %s: %w", key, stage, err)
			}
			return nil
		}
	}
	return in.missing("no earlier stage has %q in its output", key)
}
