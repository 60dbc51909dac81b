package contract

// PreviewModelFiles are the files of a base model that a preview reads.
var PreviewModelFiles = []string{"config.json", "tokenizer.json", "tokenizer_config.json",
	"chat_template.jinja", "generation_config.json", "special_tokens_map.json"}

// Preview describes the training data that the built-in stages would make of a
// file. `tunemesh dataset preview --json` prints it.
type Preview struct {
	File          string   `json:"file"`              // name
	Columns       []string `json:"columns,omitempty"` // the first 64 of the file
	Format        string   `json:"format"`            // "csv", "json, gzip"
	Task          string   `json:"task"`
	TaskWhy       string   `json:"task_why"` // the reason for Task
	InputColumn   string   `json:"input_column"`
	LabelColumn   string   `json:"label_column,omitempty"`
	ContextColumn string   `json:"context_column,omitempty"`
	ChatColumns   []string `json:"chat_columns,omitempty"` // with system messages, earlier turns, tools, rejected answers and judgments
	SplitColumn   string   `json:"split_column,omitempty"` // tells which rows are for training, validation and test
	Template      string   `json:"template,omitempty"`
	Instruction   string   `json:"instruction,omitempty"`
	Labels        []string `json:"labels,omitempty"`
	TokenLimit    int      `json:"token_limit"` // 0: no limit

	Rows       int64            `json:"rows"`
	Samples    int64            `json:"samples"`
	Dropped    map[string]int64 `json:"dropped"` // rows by reason
	Tokens     int64            `json:"tokens"`
	LossTokens int64            `json:"loss_tokens"`
	MaxTokens  int              `json:"max_tokens"`
	Estimated  bool             `json:"estimated,omitempty"` // Tokens and LossTokens, for a large file
	// A job drops or rejects the rows in CutOff, which exceed the token limit, and in
	// NothingLearned, which have no token with loss.
	CutOff         int64           `json:"cut_off"`
	NothingLearned int64           `json:"nothing_learned"`
	Longest        []PreviewLength `json:"longest,omitempty"` // the first few rows of CutOff
	// Faults are the reasons why a job would be rejected, in the order of the stages.
	Faults   []PreviewFault  `json:"faults,omitempty"`
	Warnings []string        `json:"warnings,omitempty"`
	Shown    []PreviewSample `json:"shown"`
	// Findings counts what a job would find in single rows, by code; FoundRows has the first of these
	// rows. Both are there only on request.
	Findings  map[string]int64 `json:"findings,omitempty"`
	FoundRows []PreviewRow     `json:"found_rows,omitempty"`
}

// PreviewRow is a row that a job would leave out or change, or that needs a look.
type PreviewRow struct {
	Row      int64            `json:"row"`      // in the file, counted from 1; a header is row 1
	LeftOut  bool             `json:"left_out"` // a job would not train on it
	Input    string           `json:"input"`    // the beginning of the text
	Target   string           `json:"target"`   // the beginning of the answer or the label
	Findings []PreviewFinding `json:"findings"`
}

// PreviewFinding is something about a row. Its message follows the words "the row".
type PreviewFinding struct {
	Code    string `json:"code"`     // missing, duplicate, conflicting_label, too_long, nothing_to_learn, personal_data, garbled or whitespace
	LeftOut bool   `json:"left_out"` // the reason why the row is left out
	Message string `json:"message"`
}

// PreviewFault is an error that a stage would fail with.
type PreviewFault struct {
	Stage   string `json:"stage"`
	Code    string `json:"code"`
	Message string `json:"message"` // includes the location in the file
	Row     int64  `json:"row,omitempty"`
	Column  string `json:"column,omitempty"`
	Hint    string `json:"hint,omitempty"`
}

// NewPreviewFault describes the error of a stage.
func NewPreviewFault(stage string, err error) PreviewFault {
	e := AsError(err)
	return PreviewFault{Stage: stage, Code: e.Code, Message: e.located(), Row: e.Row, Column: e.Column, Hint: e.Hint}
}

// PreviewLength is the length of a row that exceeds the token limit.
type PreviewLength struct {
	Row    int64 `json:"row"`
	Tokens int   `json:"tokens"`
}

// PreviewSample is a row in the form that the model is trained on.
type PreviewSample struct {
	Row    int64          `json:"row"`
	Split  string         `json:"split"`
	Pieces []PreviewPiece `json:"pieces"`
	// Rejected is the worse answer to the same prompt. Judged is good or bad if the answer was judged by
	// itself. Both are only for preference training.
	Rejected   []PreviewPiece `json:"rejected,omitempty"`
	Judged     string         `json:"judged,omitempty"`
	Tokens     int            `json:"tokens"`
	LossTokens int            `json:"loss_tokens"`
	CutOff     bool           `json:"cut_off,omitempty"`
	IDs        []int32        `json:"ids"`
	Loss       [][2]int       `json:"loss"` // half-open ranges of IDs
}

// PreviewPiece is a part of a sample's text. Loss reports whether it is trained on.
type PreviewPiece struct {
	Text string `json:"text"`
	Loss bool   `json:"loss"`
}
