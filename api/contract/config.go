package contract

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Tasks are the tasks that the built-in stages support.
var Tasks = []string{"classification", "chat", "summarization", "qa", "extraction", "completion", "preference"}

// TaskAuto stands for the task that fits the data. The dataset stage finds it.
const TaskAuto = "auto"

// Objectives are the losses that a training run can minimize.
var Objectives = []string{"auto", "cross_entropy", "dpo", "orpo", "kto"}

// TargetModules are the modules that LoRA can adapt.
var TargetModules = []string{"q_proj", "k_proj", "v_proj", "o_proj", "gate_proj", "up_proj", "down_proj"}

// Computes are the number formats for products with frozen weights.
var Computes = []string{"auto", "f32", "bf16"}

// Precisions are the formats that the frozen base weights can have in memory.
var Precisions = []string{"auto", "f32", "bf16", "int8", "int4"}

// Config is the job's config as the built-in stages read it. WithDefaults fills in
// the default of every field that is missing or null in the document. An explicit
// zero stays zero.
type Config struct {
	Task  string `json:"task,omitempty" doc:"auto, classification, chat, summarization, qa, extraction, completion or preference; auto finds the task that fits the columns and their values" example:"classification"`
	Model string `json:"model,omitempty" doc:"name of the base model" example:"tunemesh-mini"`
	Seed  uint64 `json:"seed,omitempty" doc:"random seed for the split, the shuffling and the adapter's initial weights; default 42"`

	TextColumn  string `json:"text_column,omitempty" doc:"input column; if empty, detected by name and content. For the task completion without a target column, the model trains on the whole text"`
	LabelColumn string `json:"label_column,omitempty" doc:"target column; if empty, detected by name and content"`
	Instruction string `json:"instruction,omitempty" doc:"instruction in every prompt; if empty, the task's default instruction. For the task chat, the system message of conversations without one"`
	Template    string `json:"template,omitempty" doc:"chat template: auto, chatml, llama, alpaca or zephyr; auto takes the base model's own template"`

	Dataset       DatasetConfig       `json:"dataset,omitzero"`
	Validation    ValidationConfig    `json:"validation,omitzero"`
	Preprocessing PreprocessingConfig `json:"preprocessing,omitzero"`
	Training      TrainingConfig      `json:"training,omitzero"`
	Evaluation    EvaluationConfig    `json:"evaluation,omitzero"`
	Export        ExportConfig        `json:"export,omitzero"`
	Inference     InferenceConfig     `json:"inference,omitzero"`

	given given // nil for a config that was not parsed
}

// DatasetConfig sets how to read the dataset file.
type DatasetConfig struct {
	Format       string `json:"format,omitempty" doc:"file format: auto, csv, tsv, jsonl, json, parquet, text or fasttext"`
	MaxCellBytes int64  `json:"max_cell_bytes,omitempty" doc:"maximum size of a cell in bytes; default 1 MiB"`
	MaxRows      int64  `json:"max_rows,omitempty" doc:"maximum number of rows; default 10,000,000"`
}

// ValidationConfig sets the limits beyond which a dataset is refused.
type ValidationConfig struct {
	MaxMissingFraction float64 `json:"max_missing_fraction,omitempty" doc:"maximum fraction of rows without an input or target; default 0.2"`
	MinRows            int64   `json:"min_rows,omitempty" doc:"minimum number of usable rows; default 1"`
	MaxClasses         int     `json:"max_classes,omitempty" doc:"maximum number of classes; default 200"`
}

// PreprocessingConfig sets cleaning, splitting and tokenization.
type PreprocessingConfig struct {
	PII                string  `json:"pii,omitempty" doc:"what to do with e-mail addresses, telephone, card and social security numbers: warn reports them, redact replaces them with placeholders such as [EMAIL], keep does not look for them"`
	PIIReason          string  `json:"pii_reason,omitempty" doc:"why pii is redact, if a policy of the cluster has set it; set by the mesh"`
	KeepDuplicates     bool    `json:"keep_duplicates,omitempty" doc:"keep duplicate rows"`
	ExactLabels        bool    `json:"exact_labels,omitempty" doc:"labels that differ only in case, hyphens or underscores, such as US and us, are different classes; if not set, they are one class with the most frequent spelling"`
	MaxLength          int     `json:"max_length,omitempty" doc:"maximum tokens per sample; if not set, the model's context length"`
	MaxTooLongFraction float64 `json:"max_too_long_fraction,omitempty" doc:"maximum fraction of samples that can be left out because they are longer than max_length; with more, the job fails"`
	TestFraction       float64 `json:"test_fraction,omitempty" doc:"fraction of the rows in the test set, which only the evaluation uses"`
	ValidationFraction float64 `json:"validation_fraction,omitempty" doc:"fraction of the rows in the validation set, for the validation loss during training"`
}

// TrainingConfig sets how to train.
type TrainingConfig struct {
	Method              string   `json:"method,omitempty" doc:"lora trains an adapter, full trains all weights"`
	Objective           string   `json:"objective,omitempty" doc:"what training minimizes: auto, cross_entropy, dpo, orpo or kto. auto is dpo for pairs of a chosen and a rejected answer, kto for answers that are marked as good or bad, and otherwise cross_entropy, which learns the answers"`
	Beta                float64  `json:"beta,omitempty" doc:"for preference training: with dpo and kto, how strongly the model is held to what it was before; with orpo, how much the rejected answers count; default 0.1"`
	Rank                int      `json:"rank,omitempty" doc:"rank of the LoRA matrices"`
	Alpha               float64  `json:"alpha,omitempty" doc:"LoRA scaling: the adapter's output is multiplied by alpha/rank; if not set, twice the rank"`
	Dropout             float64  `json:"dropout,omitempty" doc:"dropout rate on the adapter's input; default 0"`
	RSLoRA              bool     `json:"use_rslora,omitempty" doc:"scale by alpha/sqrt(rank) instead of alpha/rank (arXiv 2312.03732)"`
	TargetModules       []string `json:"target_modules,omitempty" doc:"modules to adapt: all-linear, or any of q_proj, k_proj, v_proj, o_proj, gate_proj, up_proj, down_proj"`
	InitAdapter         string   `json:"init_adapter,omitempty" doc:"continue training an existing adapter: the id of the job that trained it on the same base model (for a stage started by hand, a folder in PEFT layout). rank, alpha, use_rslora and target_modules come from that adapter"`
	Epochs              int      `json:"epochs,omitempty" doc:"passes over the training set"`
	MaxSteps            int      `json:"max_steps,omitempty" doc:"stop training after this many steps, even if epochs are left; if not set, epochs decides"`
	BatchSize           int      `json:"batch_size,omitempty" doc:"samples per micro-batch; if not set, as many as fit into memory, at most 8"`
	GradientAccum       int      `json:"gradient_accumulation,omitempty" doc:"micro-batches per optimizer step; if neither this nor batch_size is set, enough for 8 samples per step"`
	PackingTokens       int      `json:"packing_tokens,omitempty" doc:"maximum tokens per micro-batch: the samples of a step (batch_size times gradient_accumulation) are packed into micro-batches of this size instead of batch_size samples each. A longer sample gets its own micro-batch. If neither this nor batch_size is set, samples are packed when 8 of the longest do not fit into memory"`
	LearningRate        float64  `json:"learning_rate,omitempty" doc:"peak learning rate; if not set, it depends on the size of the base model: 0.002 below 20 million parameters, 0.0005 below a billion, 0.0002 above, and a tenth of that for preference training"`
	Schedule            string   `json:"schedule,omitempty" doc:"learning rate schedule: cosine, linear or constant"`
	WarmupRatio         float64  `json:"warmup_ratio,omitempty" doc:"fraction of the steps over which the learning rate rises to its peak"`
	WeightDecay         float64  `json:"weight_decay,omitempty" doc:"decoupled weight decay (AdamW); default 0"`
	MaxGradNorm         float64  `json:"max_grad_norm,omitempty" doc:"clip gradients to this global norm; 0 turns clipping off"`
	CheckpointSteps     int      `json:"checkpoint_steps,omitempty" doc:"steps between checkpoints; each epoch also ends with one; if not set, 25, or as many as keep checkpoints below 5 % of the time"`
	LoggingSteps        int      `json:"logging_steps,omitempty" doc:"steps between training metrics in the log"`
	EvaluationsPerEpoch int      `json:"evaluations_per_epoch,omitempty" doc:"how often per epoch the validation loss is computed; default 1"`
	Engine              string   `json:"engine,omitempty" doc:"training engine: auto, native or peft; auto is peft on a GPU, otherwise native" example:"native"`
	GPUs                int      `json:"gpus,omitempty" doc:"number of GPUs to train on, all on one node; 0 trains on the CPU. If not set, a GPU is used if a node has one that can train the model"`
	Workers             int      `json:"workers,omitempty" doc:"worker processes of the engine peft, one GPU each, which split every batch; if not set, one for each GPU"`
	Sharding            string   `json:"sharding,omitempty" doc:"none: each worker holds the whole model; fsdp: each worker holds a part of it"`
	MaxEvalSamples      int      `json:"max_eval_samples,omitempty" doc:"maximum number of validation samples for each validation loss, drawn at random"`
	BasePrecision       string   `json:"base_precision,omitempty" doc:"precision of the frozen weights in memory: auto, f32, bf16, int8 or int4; auto keeps the stored precision if it fits into memory"`
	Compute             string   `json:"compute,omitempty" doc:"precision of the engine native for products with frozen weights: auto, f32 or bf16; auto is f32. bf16 rounds activations and their gradients to bf16 and sums in f32, for weights that are bf16 in memory. It is faster on processors with AVX512_BF16 and slower on others"`
	Patience            int      `json:"early_stopping_patience,omitempty" doc:"stop training after this many validations without a better loss; if not set, never"`
	MinDelta            float64  `json:"early_stopping_min_delta,omitempty" doc:"how much lower (in nats) a validation loss must be to count as better; default 0"`
	LoadBest            bool     `json:"load_best,omitempty" doc:"export the checkpoint with the lowest validation loss instead of the last one"`
	OnDivergence        string   `json:"on_divergence,omitempty" doc:"what to do when the loss explodes or stays flat, or the throughput collapses: auto, warn or stop; auto is warn. A NaN or infinite loss always stops the stage"`
}

// EvaluationConfig sets the evaluation.
type EvaluationConfig struct {
	MaxSamples    int `json:"max_samples,omitempty" doc:"maximum number of test samples to evaluate; if not set, all"`
	MaxAnswers    int `json:"max_answers,omitempty" doc:"maximum number of answers that each model writes to be scored, for all tasks except classification; default 64"`
	SampleAnswers int `json:"sample_answers,omitempty" doc:"number of sample answers to show from the base and the tuned model; default 3"`
}

// ExportConfig sets what is exported.
type ExportConfig struct {
	SkipMerged bool     `json:"skip_merged,omitempty" doc:"export only the adapter, without a merged model"`
	GGUF       []string `json:"gguf,omitempty" doc:"GGUF files to write: f16, bf16, f32, q8_0, q4_k_m"`
}

// FieldError is an invalid field of a config, named by its path.
type FieldError struct {
	Field   string
	Message string
}

func (e FieldError) Error() string { return e.Field + ": " + e.Message }

// ParseConfig decodes a job's config. With strict set, an unknown field is an
// error. The API is strict; a stage is not, because the config may hold fields for
// custom stages.
func ParseConfig(data []byte, strict bool) (Config, error) {
	var c Config
	if len(bytes.TrimSpace(data)) == 0 {
		return c, nil
	}
	d := json.NewDecoder(bytes.NewReader(data))
	if strict {
		d.DisallowUnknownFields()
	}
	if err := d.Decode(&c); err != nil {
		var typeErr *json.UnmarshalTypeError
		if errors.As(err, &typeErr) {
			return c, FieldError{typeErr.Field, wrongType(typeErr)}
		}
		if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
			return c, unknownField(unknownPath(data, strings.Trim(name, `"`)))
		}
		return c, fmt.Errorf("config: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return c, fmt.Errorf("config: unexpected data after the JSON object")
	}
	c.given = givenIn(data)
	return c, nil
}

// WithDefaults returns c with the default in every field that was not set.
func (c Config) WithDefaults() Config {
	g := c.given
	text(&c.Task, TaskAuto)
	def(g, "seed", &c.Seed, 42)
	text(&c.Template, "auto")
	text(&c.Dataset.Format, "auto")
	def(g, "dataset.max_cell_bytes", &c.Dataset.MaxCellBytes, 1<<20)
	def(g, "dataset.max_rows", &c.Dataset.MaxRows, 10_000_000)
	def(g, "validation.max_missing_fraction", &c.Validation.MaxMissingFraction, 0.2)
	def(g, "validation.min_rows", &c.Validation.MinRows, 1)
	def(g, "validation.max_classes", &c.Validation.MaxClasses, 200)
	text(&c.Preprocessing.PII, "warn")
	def(g, "preprocessing.max_too_long_fraction", &c.Preprocessing.MaxTooLongFraction, 0.1)
	def(g, "preprocessing.test_fraction", &c.Preprocessing.TestFraction, 0.15)
	def(g, "preprocessing.validation_fraction", &c.Preprocessing.ValidationFraction, 0.05)
	c.Training.defaults(g)
	c.Training.engineDefaults()
	def(g, "evaluation.max_answers", &c.Evaluation.MaxAnswers, 64)
	def(g, "evaluation.sample_answers", &c.Evaluation.SampleAnswers, 3)
	if len(c.Export.GGUF) == 0 {
		c.Export.GGUF = []string{"f16", "q8_0", "q4_k_m"}
	}
	text(&c.Inference.Address, defaultInferenceAddress)
	text(&c.Inference.Precision, "auto")
	def(g, "inference.concurrent", &c.Inference.Concurrent, 4)
	return c
}

// defaults does not set batch size, gradient accumulation and learning rate:
// trainer/plan derives them from the model and the node.
func (t *TrainingConfig) defaults(g given) {
	text(&t.Method, "lora")
	text(&t.Objective, "auto")
	def(g, "training.beta", &t.Beta, 0.1)
	def(g, "training.rank", &t.Rank, 16)
	def(g, "training.alpha", &t.Alpha, 2*float64(max(t.Rank, 1)))
	if len(t.TargetModules) == 0 && !g.has("training.target_modules") {
		t.TargetModules = []string{"all-linear"}
	}
	def(g, "training.epochs", &t.Epochs, DefaultEpochs)
	text(&t.Schedule, "cosine")
	def(g, "training.warmup_ratio", &t.WarmupRatio, 0.05)
	def(g, "training.max_grad_norm", &t.MaxGradNorm, 1)
	def(g, "training.checkpoint_steps", &t.CheckpointSteps, 25)
	def(g, "training.logging_steps", &t.LoggingSteps, 10)
	def(g, "training.evaluations_per_epoch", &t.EvaluationsPerEpoch, 1)
	def(g, "training.max_eval_samples", &t.MaxEvalSamples, 512)
	text(&t.BasePrecision, "auto")
	text(&t.Compute, "auto")
	def(g, "training.load_best", &t.LoadBest, true)
	text(&t.OnDivergence, "auto")
}

// Validate returns all invalid fields. Call WithDefaults first.
func (c Config) Validate() []FieldError { return c.check(func(string, limit) {}) }

// limit is what a field accepts: one of some words, or a number in a range.
type limit struct {
	oneOf     []string
	low, high float64
}

// check is Validate. It calls note with the limit of each field.
func (c Config) check(note func(field string, l limit)) []FieldError {
	var faults []FieldError
	fail := func(field, format string, args ...any) {
		faults = append(faults, FieldError{field, fmt.Sprintf(format, args...)})
	}
	oneOf := func(field, value string, allowed ...string) {
		note(field, limit{oneOf: allowed})
		if !slices.Contains(allowed, value) {
			fail(field, "is %q, want one of %s", value, strings.Join(allowed, ", "))
		}
	}
	between := func(field string, value, low, high float64) {
		note(field, limit{low: low, high: high})
		if !(value >= low && value <= high) {
			fail(field, "is %v, want %v to %v", value, low, high)
		}
	}
	// open is like between, for optional fields without a default.
	open := func(field string, value, low, high float64) {
		if value != 0 || c.given.has(field) {
			between(field, value, low, high)
			return
		}
		note(field, limit{low: low, high: high})
	}
	oneOf("task", c.Task, append([]string{TaskAuto}, Tasks...)...)
	oneOf("template", c.Template, "auto", "chatml", "llama", "alpaca", "zephyr")
	oneOf("dataset.format", c.Dataset.Format, "auto", "csv", "tsv", "jsonl", "json", "parquet", "text", "fasttext")
	between("dataset.max_cell_bytes", float64(c.Dataset.MaxCellBytes), 1, 64<<20)
	between("dataset.max_rows", float64(c.Dataset.MaxRows), 1, 1e9)
	between("validation.max_missing_fraction", c.Validation.MaxMissingFraction, 0, 1)
	between("validation.min_rows", float64(c.Validation.MinRows), 1, 1e9)
	between("validation.max_classes", float64(c.Validation.MaxClasses), 2, 100_000)
	oneOf("preprocessing.pii", c.Preprocessing.PII, "redact", "warn", "keep")
	open("preprocessing.max_length", float64(c.Preprocessing.MaxLength), 1, 1<<20)
	between("preprocessing.max_too_long_fraction", c.Preprocessing.MaxTooLongFraction, 0, 1)
	between("preprocessing.test_fraction", c.Preprocessing.TestFraction, 0.01, 0.9)
	between("preprocessing.validation_fraction", c.Preprocessing.ValidationFraction, 0.01, 0.9)
	if sum := c.Preprocessing.TestFraction + c.Preprocessing.ValidationFraction; sum > 0.95 {
		fail("preprocessing.test_fraction", "and validation_fraction leave only %.2f of the rows for training", 1-sum)
	}
	t := c.Training
	oneOf("training.method", t.Method, "lora", "full")
	oneOf("training.objective", t.Objective, Objectives...)
	between("training.beta", t.Beta, 1e-6, 1e3)
	between("training.rank", float64(t.Rank), 1, 1024)
	between("training.alpha", t.Alpha, 1e-6, 1e6)
	between("training.dropout", t.Dropout, 0, 0.95)
	if len(t.TargetModules) == 0 {
		fail("training.target_modules", "is empty, want all-linear or at least one module")
	}
	for i, m := range t.TargetModules {
		if m == "all-linear" && len(t.TargetModules) == 1 {
			continue
		}
		oneOf(fmt.Sprintf("training.target_modules[%d]", i), m, TargetModules...)
	}
	if t.InitAdapter != "" && t.Method == "full" {
		fail("training.init_adapter", "is %q, but method full does not train an adapter: use method lora, or remove init_adapter", t.InitAdapter)
	}
	oneOf("training.engine", t.Engine, Engines...)
	open("training.gpus", float64(t.GPUs), 0, 64)
	between("training.workers", float64(t.Workers), 1, 64)
	oneOf("training.sharding", t.Sharding, "none", "fsdp")
	t.engineFaults(fail)
	between("training.epochs", float64(t.Epochs), 1, 10_000)
	open("training.max_steps", float64(t.MaxSteps), 1, 1e9)
	open("training.batch_size", float64(t.BatchSize), 1, 4096)
	open("training.gradient_accumulation", float64(t.GradientAccum), 1, 4096)
	open("training.packing_tokens", float64(t.PackingTokens), 1, 1<<24)
	open("training.learning_rate", t.LearningRate, 1e-12, 1)
	oneOf("training.schedule", t.Schedule, "cosine", "linear", "constant")
	between("training.warmup_ratio", t.WarmupRatio, 0, 1)
	between("training.weight_decay", t.WeightDecay, 0, 1)
	if t.MaxGradNorm != 0 {
		between("training.max_grad_norm", t.MaxGradNorm, 1e-6, 1e6)
	}
	note("training.max_grad_norm", limit{low: 0, high: 1e6})
	between("training.checkpoint_steps", float64(t.CheckpointSteps), 1, 1e9)
	between("training.logging_steps", float64(t.LoggingSteps), 1, 1e9)
	between("training.evaluations_per_epoch", float64(t.EvaluationsPerEpoch), 1, 1000)
	between("training.max_eval_samples", float64(t.MaxEvalSamples), 1, 1e9)
	oneOf("training.base_precision", t.BasePrecision, Precisions...)
	if t.Method == "full" && t.BasePrecision != "auto" && t.BasePrecision != "f32" {
		fail("training.base_precision", "is %q, but method full trains in f32: use auto or f32", t.BasePrecision)
	}
	oneOf("training.compute", t.Compute, Computes...)
	if t.Method == "full" && t.Compute == "bf16" {
		fail("training.compute", "is %q, but method full trains in f32: use auto or f32", t.Compute)
	}
	open("training.early_stopping_patience", float64(t.Patience), 1, 1e6)
	between("training.early_stopping_min_delta", t.MinDelta, 0, 1e3)
	oneOf("training.on_divergence", t.OnDivergence, "auto", "warn", "stop")
	open("evaluation.max_samples", float64(c.Evaluation.MaxSamples), 1, 1e9)
	between("evaluation.max_answers", float64(c.Evaluation.MaxAnswers), 1, 1e9)
	between("evaluation.sample_answers", float64(c.Evaluation.SampleAnswers), 0, 100)
	for i, q := range c.Export.GGUF {
		oneOf(fmt.Sprintf("export.gguf[%d]", i), q, "f16", "bf16", "f32", "q8_0", "q4_k_m")
	}
	oneOf("inference.precision", c.Inference.Precision, ServedPrecisions...)
	c.Inference.faults(fail)
	between("inference.concurrent", float64(c.Inference.Concurrent), 1, 256)
	return faults
}
