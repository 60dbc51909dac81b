package app

import (
	"context"
	"encoding/json"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/assistant"
)

// ThrowAway is an empty mesh on this machine that Stop deletes.
type ThrowAway struct {
	Context
	Stop func() error
}

// Loader loads a model into this process, and with LoadRequest.WithBase also its base model, which
// is then asked in the same way.
type Loader func(ctx context.Context, r LoadRequest) ([]Talker, error)

// LoadRequest is the input of a Loader.
type LoadRequest struct {
	LocalModel
	Precision string // one of contract.ServedPrecisions
	WithBase  bool
}

// Talker is a loaded model.
type Talker interface {
	// Answer answers the last message of a conversation and calls piece with each part of the
	// text. Its error is context.Canceled if ctx ends.
	Answer(ctx context.Context, q Conversation, piece func(string)) (Answer, error)
	// SingleQuestions reports whether the model was trained on single questions. Earlier
	// ones would confuse it.
	SingleQuestions() bool
	Close() error
}

// Conversation is a conversation to continue.
type Conversation struct {
	Messages    []ChatMessage
	Temperature float32
	MaxTokens   int
}

// ChatMessage is a message of the role system, user or assistant.
type ChatMessage struct{ Role, Content string }

// Answer says how an answer ended.
type Answer struct {
	Tokens    int
	CutOff    bool // there was no room for more tokens
	Forgotten int  // number of messages at the beginning that did not fit into the context
}

// Recoverer reads the data folder of a stopped server. With do, it makes that server
// the only voter of its cluster.
type Recoverer func(ctx context.Context, dir string, do bool) (Recovery, error)

// Recovery describes the data folder and what the Recoverer changed.
type Recovery struct {
	Server    RecoveryServer   `json:"server"`
	Others    []RecoveryServer `json:"others"`
	LastIndex uint64           `json:"last_index"`
	LastTerm  uint64           `json:"last_term"`
	OpenJobs  int              `json:"open_jobs"`
	Attempts  int              `json:"attempts"`
	Datasets  int              `json:"datasets"`
	// Done reports whether the folder was changed. If so, Backup is the copy of the old
	// Raft folder, and the cluster continues from Index.
	Done   bool   `json:"done"`
	Backup string `json:"backup,omitempty"`
	Index  uint64 `json:"index,omitempty"`
}

// RecoveryServer is a server of the cluster, as recorded in the data folder.
type RecoveryServer struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	URL   string `json:"url"`
	Voter bool   `json:"voter"`
}

// Previewer reads a file as a job would and describes the result.
type Previewer func(ctx context.Context, r PreviewRequest) (*contract.Preview, error)

// PreviewRequest holds the input of a Previewer.
type PreviewRequest struct {
	File, Name string          // path of the data; the extension of its name determines the format
	ModelDir   string          // the base model's folder; "" for the bundled model
	Config     json.RawMessage // a job's config
	Samples    int             // number of samples to show
}

// Name is a name in a text.
type Name = assistant.Name

// NameFinder returns the names of persons, places and organizations in each text.
type NameFinder func(ctx context.Context, r NamesRequest) ([][]Name, error)

// NamesRequest holds the input of a NameFinder.
type NamesRequest struct {
	// Model says where the model is: a folder or hf:ORG/NAME. The phases of its Progress are "download"
	// and "read", in bytes.
	Model ImportRequest
	Texts []string
}

// Importer reads a model from any supported source and writes it to OutDir in the mesh's
// format for base models.
type Importer func(ctx context.Context, r ImportRequest) (Imported, error)

// ImportRequest holds the input of an Importer.
type ImportRequest struct {
	// Source is a Hugging Face folder or a GGUF file on this machine, or a Remote source.
	Source   string
	Name     string // the source as the user wrote it, for errors
	OutDir   string // created by the Importer
	DType    string // "F32", "F16", "BF16", or "" for the default
	CacheDir string // for partial downloads; "" for the user's cache folder
	// Progress is called with the current phase, "download" or "convert".
	Progress func(phase string, done, total int64)
	// Notice is called with messages about what the import is waiting for.
	Notice func(text string)
}

// Imported describes an imported model.
type Imported struct {
	Architecture string          `json:"architecture"`
	Parameters   int64           `json:"parameters"`
	DType        string          `json:"dtype"`
	SourceDType  string          `json:"source_dtype"`
	Context      int             `json:"context"`
	Tokenizer    string          `json:"tokenizer"`
	Template     string          `json:"template"`
	License      string          `json:"license,omitempty"`
	Notes        []string        `json:"notes,omitempty"`
	Warnings     []string        `json:"warnings,omitempty"`
	Files        []api.ModelFile `json:"files"`
	Source       string          `json:"source,omitempty"` // of a remote source, with the commit
	// Done, if set, is called after the upload. It may delete the downloaded files.
	Done func() `json:"-"`
}

// LocalModel is a model in folders on this machine.
type LocalModel struct {
	Name    string
	Base    string // the base model
	Adapter string // LoRA adapter on it, or ""
	Full    string // fully fine-tuned weights in place of the base model's, or ""
}

// Tuned reports whether the model is a tuned one.
func (m LocalModel) Tuned() bool { return m.Adapter != "" || m.Full != "" }
