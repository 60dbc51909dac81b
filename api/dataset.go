package api

import "time"

// Dataset describes an uploaded file. It never changes.
type Dataset struct {
	ID        string    `json:"id" doc:"ds_ and 16 hex digits, which depend on the bytes of the file and on the workspace" example:"ds_3f2a9c41d07b8e65"`
	Workspace string    `json:"workspace,omitempty" doc:"absent for the workspace default" example:"vision"`
	Name      string    `json:"name" example:"support-tickets.csv"`
	Format    string    `json:"format" doc:"csv, tsv, jsonl, json or parquet, according to the file extension; auto if the content decides" example:"csv"`
	Size      int64     `json:"size" doc:"bytes"`
	SHA256    string    `json:"sha256"`
	Key       string    `json:"key" doc:"key in the bucket datasets" example:"raw/ds_3f2a9c41d07b8e65.csv"`
	Notes     string    `json:"notes,omitempty" doc:"what people wrote about it"`
	Owner     Owner     `json:"owner,omitzero" doc:"who uploaded it"`
	CreatedAt time.Time `json:"created_at"`
	Index     uint64    `json:"index"`
}

// Model is a base model.
type Model struct {
	Kind         string     `json:"kind,omitempty" enum:"base,tuned"`
	Name         string     `json:"name" example:"tunemesh-mini" doc:"of a tuned model: the id of its job"`
	Workspace    string     `json:"workspace,omitempty" doc:"absent if all workspaces share the model" example:"vision"`
	ChargedTo    string     `json:"charged_to,omitempty" doc:"workspace for whose quota a shared model counts; only its members see this"`
	Architecture string     `json:"architecture" example:"LlamaForCausalLM"`
	Parameters   int64      `json:"parameters,omitempty"`
	Files        []Artifact `json:"files"`
	SHA256       string     `json:"sha256" doc:"hash of the sorted list of file names and hashes"`
	License      string     `json:"license,omitempty"`
	Source       string     `json:"source,omitempty" doc:"where the files were downloaded from, if not imported from a disk" example:"hf:org/name@0a1b2c3d"`
	Bundled      bool       `json:"bundled,omitempty" doc:"part of the Tunemesh release; the next release may replace it"`
	Notes        string     `json:"notes,omitempty" doc:"what people wrote about it"`
	CreatedAt    time.Time  `json:"created_at"`
	Index        uint64     `json:"index"`
	// Tuned is nil for a base model.
	Tuned *TunedModel `json:"tuned,omitempty"`
}

// Buckets of the object store.
const (
	BucketDatasets    = "datasets"
	BucketModels      = "models"
	BucketCheckpoints = "checkpoints"
	BucketArtifacts   = "artifacts"
)

// Buckets lists all buckets of the object store.
var Buckets = []string{BucketDatasets, BucketModels, BucketCheckpoints, BucketArtifacts}

// Artifact is a file in the object store.
type Artifact struct {
	Name   string `json:"name" example:"adapter/adapter_model.safetensors"`
	Bucket string `json:"bucket" example:"models"`
	Key    string `json:"key" example:"adapters/01JD.../41/adapter/adapter_model.safetensors"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// URL is a presigned URL, if the response includes one.
	URL string `json:"url,omitempty"`
}

// StageArtifact is an artifact with the stage that produced it.
type StageArtifact struct {
	Stage string `json:"stage"`
	Artifact
	// OriginalName is the name of the uploaded file. Only the dataset has it.
	OriginalName string `json:"original_name,omitempty"`
}
