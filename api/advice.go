package api

import "encoding/json"

// Advice is an answer of the assistant. Rules find the facts; a language model may only word the text.
type Advice struct {
	Text     string `json:"text" doc:"the answer in a few sentences"`
	WordedBy string `json:"worded_by,omitempty" doc:"language model that worded the text; absent if the rules did" example:"smollm2:1.7b"`
	// AnswerID is set while a language model words the text.
	AnswerID string          `json:"answer_id,omitempty" doc:"a language model is wording the text: GET /api/v1/ai/answers/{id} streams it"`
	Findings []AdviceFinding `json:"findings" doc:"what the rules found, the most important first"`
}

// AnswerPiece is a part of a language model's answer.
//
//	GET /api/v1/ai/answers/{id}
type AnswerPiece struct {
	Sentence string `json:"sentence,omitempty" doc:"the next sentence"`
	Done     bool   `json:"done,omitempty" doc:"the answer has ended"`
	Refused  bool   `json:"refused,omitempty" doc:"the answer was not faithful or did not come: keep the text of the rules"`
	WordedBy string `json:"worded_by,omitempty" example:"smollm2:1.7b"`
}

// AdviceFinding is one finding of the assistant.
type AdviceFinding struct {
	Rule       string         `json:"rule" doc:"rule that made the finding" example:"overfitting"`
	Message    string         `json:"message" doc:"what was found"`
	Fix        string         `json:"fix,omitempty" doc:"what to do about it"`
	Confidence float64        `json:"confidence" doc:"how sure the rule is, from 0 to 1" example:"0.9"`
	Evidence   AdviceEvidence `json:"evidence" doc:"what the finding rests on"`
	Setting    *PlanSetting   `json:"setting,omitempty" doc:"the one setting that the finding suggests, with its reason"`
	// ConfigPatch is merged into the job's config (RFC 7396).
	ConfigPatch json.RawMessage `json:"config_patch,omitempty" doc:"settings that put the advice into effect, to merge into a job's config"`
}

// AdviceEvidence says where the facts of a finding are.
type AdviceEvidence struct {
	Events  []uint64 `json:"events,omitempty" doc:"numbers of the job's events"`
	Steps   []int64  `json:"steps,omitempty" doc:"training steps"`
	Lines   []int    `json:"lines,omitempty" doc:"lines of the given log, counted from 1"`
	Rows    []int64  `json:"rows,omitempty" doc:"rows of the data, counted from 1; a header is row 1"`
	Columns []string `json:"columns,omitempty"`
	Jobs    []string `json:"jobs,omitempty" doc:"earlier jobs"`
}

// TaskRequest asks for the task of some data: a dataset in the mesh, or a few rows of a file.
//
//	POST /api/v1/ai/detect-task
type TaskRequest struct {
	DatasetID string            `json:"dataset_id,omitempty" example:"ds_3f2a9c41d07b8e65"`
	Samples   []json.RawMessage `json:"samples,omitempty" maxItems:"1000" doc:"rows as JSON objects; ten are enough"`
	Text      string            `json:"text,omitempty" doc:"the beginning of a CSV, TSV, JSON, JSONL or text file, with its header" maxLength:"4194304"`
	Name      string            `json:"name,omitempty" doc:"name of the file, whose extension helps to find its format" example:"tickets.csv"`
}

// TaskAdvice is the task that fits the data, with its columns.
type TaskAdvice struct {
	TaskType     string          `json:"task_type" doc:"classification, chat, summarization, qa, extraction or completion; empty if none fits" example:"classification"`
	Confidence   float64         `json:"confidence" example:"0.92"`
	InputColumn  string          `json:"input_column,omitempty" example:"body"`
	TargetColumn string          `json:"target_column,omitempty" example:"label"`
	Language     string          `json:"language,omitempty" doc:"ISO 639-1 code of the texts' language; absent if it is not clear" example:"en"`
	ConfigPatch  json.RawMessage `json:"config_patch,omitempty" doc:"settings for the task and its columns"`
	Advice
}

// ConfigRequest asks for the settings of a training run.
//
//	POST /api/v1/ai/suggest-config
type ConfigRequest struct {
	DatasetID  string          `json:"dataset_id,omitempty" example:"ds_3f2a9c41d07b8e65"`
	Data       *PlanData       `json:"data,omitempty" doc:"size of the data, if they are not in the mesh"`
	TaskType   string          `json:"task_type,omitempty" example:"classification"`
	Language   string          `json:"language,omitempty" doc:"ISO 639-1 code" example:"en"`
	Config     json.RawMessage `json:"config,omitempty" doc:"settings that are decided; the others are suggested"`
	MaxMinutes int             `json:"max_minutes,omitempty" minimum:"0" maximum:"100000" doc:"how long the training may take; 30 by default"`
}

// ConfigAdvice has settings for a training run, and what they cost.
type ConfigAdvice struct {
	Model        string          `json:"model,omitempty" example:"smollm2"`
	Epochs       int             `json:"epochs"`
	Rank         int             `json:"rank"`
	BatchSize    int             `json:"batch_size,omitempty"`
	LearningRate float64         `json:"learning_rate,omitempty"`
	Precision    string          `json:"precision,omitempty" example:"bf16"`
	Device       string          `json:"device,omitempty" doc:"node that the figures are for"`
	MemoryBytes  int64           `json:"memory_bytes,omitempty"`
	Time         *PlanTime       `json:"time,omitempty"`
	Settings     []PlanSetting   `json:"settings" doc:"each setting with its reason"`
	Choices      []ModelChoice   `json:"choices" doc:"base models, the suggested one first"`
	ConfigPatch  json.RawMessage `json:"config_patch,omitempty" doc:"the suggested settings, to submit a job with"`
	Advice
}

// ModelChoice is a base model that could be tuned, with what it costs.
type ModelChoice struct {
	Model       string  `json:"model" example:"smollm2"`
	Parameters  int64   `json:"parameters"`
	Seconds     float64 `json:"seconds,omitempty" doc:"expected duration of the training run; absent if it is unknown"`
	MemoryBytes int64   `json:"memory_bytes,omitempty"`
	Note        string  `json:"note" doc:"what speaks for or against it"`
	Better      bool    `json:"better,omitempty" doc:"it usually gives better results than the suggested model, and also finishes training in time"`
	Pull        string  `json:"pull,omitempty" doc:"command that adds the model to the mesh; absent if it is there" example:"tunemesh model pull hf:HuggingFaceTB/SmolLM2-135M-Instruct"`
}

// MetricsRequest asks what the curves of a training run mean: of a job, or of the given points.
//
//	POST /api/v1/ai/explain-metrics
type MetricsRequest struct {
	JobID    string        `json:"job_id,omitempty" example:"job_01JDCK3V5W8M2N4P6Q7R8S9T0V"`
	Loss     []MetricPoint `json:"loss,omitempty" maxItems:"100000"`
	EvalLoss []MetricPoint `json:"eval_loss,omitempty" maxItems:"100000" doc:"losses on the validation set"`
}

// MetricPoint is a measurement.
type MetricPoint struct {
	Step  int64   `json:"step"`
	Epoch float64 `json:"epoch,omitempty"`
	Value float64 `json:"value"`
	Event uint64  `json:"event,omitempty" doc:"number of the job's event with the measurement"`
}

// ErrorsRequest asks why something failed: a job, or a program with this log.
//
//	POST /api/v1/ai/diagnose-errors
type ErrorsRequest struct {
	JobID string `json:"job_id,omitempty" example:"job_01JDCK3V5W8M2N4P6Q7R8S9T0V"`
	Log   string `json:"log,omitempty" maxLength:"4194304" doc:"lines of a log; the last ones matter most"`
}

// MergePatch merges a JSON object into another one (RFC 7396): objects are merged, null deletes, and
// everything else replaces. An empty patch changes nothing.
func MergePatch(document, patch json.RawMessage) (json.RawMessage, error) {
	base, top := map[string]any{}, map[string]any{}
	for _, part := range []struct {
		data json.RawMessage
		into *map[string]any
	}{{document, &base}, {patch, &top}} {
		if len(part.data) == 0 {
			continue
		}
		if err := json.Unmarshal(part.data, part.into); err != nil {
			return nil, err
		}
	}
	return json.Marshal(mergeInto(base, top))
}

func mergeInto(base, patch map[string]any) map[string]any {
	if base == nil {
		base = map[string]any{}
	}
	for name, value := range patch {
		switch v := value.(type) {
		case nil:
			delete(base, name)
		case map[string]any:
			old, _ := base[name].(map[string]any)
			base[name] = mergeInto(old, v)
		default:
			base[name] = v
		}
	}
	return base
}
