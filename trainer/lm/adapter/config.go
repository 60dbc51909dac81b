package adapter

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// File names in an adapter's folder.
const (
	ConfigName  = "adapter_config.json"
	WeightsName = "adapter_model.safetensors"
)

// Config is adapter_config.json. It has only the fields that every PEFT release
// since 0.9 knows, because old releases reject unknown fields. The order is PEFT's:
// alphabetical by key.
type Config struct {
	AlphaPattern      map[string]float64 `json:"alpha_pattern"`
	AutoMapping       *json.RawMessage   `json:"auto_mapping"`
	BaseModel         string             `json:"base_model_name_or_path"`
	Bias              string             `json:"bias"`
	FanInFanOut       bool               `json:"fan_in_fan_out"`
	InferenceMode     bool               `json:"inference_mode"`
	InitLoRAWeights   any                `json:"init_lora_weights"`
	LayerReplication  *json.RawMessage   `json:"layer_replication"`
	LayersPattern     *json.RawMessage   `json:"layers_pattern"`
	LayersToTransform *json.RawMessage   `json:"layers_to_transform"`
	Alpha             float64            `json:"lora_alpha"`
	Dropout           float64            `json:"lora_dropout"`
	ModulesToSave     []string           `json:"modules_to_save"`
	PEFTType          string             `json:"peft_type"`
	Rank              int                `json:"r"`
	RankPattern       map[string]int     `json:"rank_pattern"`
	Revision          *string            `json:"revision"`
	TargetModules     StringOrList       `json:"target_modules"`
	TaskType          string             `json:"task_type"`
	UseDoRA           bool               `json:"use_dora"`
	UseRSLoRA         bool               `json:"use_rslora"`

	Origin Origin `json:"-"` // stored with the weights, not in this file
}

// NewConfig returns the config of a plain LoRA adapter for a causal language model.
func NewConfig(baseModel string, rank int, alpha, dropout float64, rsLoRA bool, targets []string) Config {
	return Config{
		AlphaPattern:    map[string]float64{},
		BaseModel:       baseModel,
		Bias:            "none",
		InferenceMode:   true,
		InitLoRAWeights: true,
		Alpha:           alpha,
		Dropout:         dropout,
		PEFTType:        "LORA",
		Rank:            rank,
		RankPattern:     map[string]int{},
		TargetModules:   targets,
		TaskType:        "CAUSAL_LM",
		UseRSLoRA:       rsLoRA,
	}
}

// Scaling returns the factor applied to B·A: alpha/r, or alpha/√r with
// rank-stabilized LoRA (arXiv 2312.03732).
func (c Config) Scaling() float64 {
	if c.UseRSLoRA {
		return c.Alpha / math.Sqrt(float64(c.Rank))
	}
	return c.Alpha / float64(c.Rank)
}

// Check returns an error if the native engine cannot apply the adapter.
func (c Config) Check() error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("adapter: "+format, args...)
	}
	switch {
	case !strings.EqualFold(c.PEFTType, "LORA"):
		return fail("peft_type is %q: only LORA is supported", c.PEFTType)
	case c.Rank < 1:
		return fail("r is %d, must be at least 1", c.Rank)
	case !(c.Alpha > 0) || math.IsInf(c.Alpha, 0):
		return fail("lora_alpha is %v, must be positive", c.Alpha)
	case changesBase(c.InitLoRAWeights):
		return fail("init_lora_weights is %q, which needs modified base weights: convert the adapter with PEFT (save_pretrained with path_initial_model_for_weight_conversion)", c.InitLoRAWeights)
	case c.UseDoRA:
		return fail("use_dora is not supported")
	case c.Bias != "" && c.Bias != "none":
		return fail("bias is %q: only none is supported", c.Bias)
	case c.FanInFanOut:
		return fail("fan_in_fan_out is set, but Llama-like models do not use it")
	case len(c.ModulesToSave) > 0:
		return fail("modules_to_save is %v: it is not supported", c.ModulesToSave)
	case len(c.RankPattern) > 0 || len(c.AlphaPattern) > 0:
		return fail("rank_pattern and alpha_pattern are not supported")
	case len(c.TargetModules) == 0:
		return fail("target_modules is empty")
	}
	return nil
}

// changesBase reports whether an init_lora_weights method modifies the base model's
// weights. Of PEFT's other methods, gaussian, eva and orthogonal do not.
func changesBase(init any) bool {
	name, _ := init.(string)
	return slices.ContainsFunc([]string{"pissa", "olora", "corda", "loftq", "lora_ga"},
		func(method string) bool { return strings.HasPrefix(name, method) })
}

// Encode returns the file's content: JSON with sorted keys, indented by two spaces.
func (c Config) Encode() ([]byte, error) {
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("adapter: encode config: %w", err)
	}
	return append(data, '\n'), nil
}

// ReadConfig reads and checks dir's adapter_config.json. Like PEFT, it ignores
// unknown fields.
func ReadConfig(dir string) (Config, error) {
	data, err := os.ReadFile(filepath.Join(dir, ConfigName))
	if err != nil {
		return Config{}, fmt.Errorf("adapter: read config: %w", err)
	}
	return ParseConfig(data)
}

// ParseConfig decodes and checks the bytes of an adapter_config.json.
func ParseConfig(data []byte) (Config, error) {
	var c Config
	if err := json.Unmarshal(data, &c); err != nil {
		return Config{}, fmt.Errorf("adapter: %s: %w", ConfigName, err)
	}
	return c, c.Check()
}

// StringOrList is a list of strings that may also be a single string in JSON: a
// regular expression or "all-linear".
type StringOrList []string

// UnmarshalJSON accepts "q_proj" as well as ["q_proj"].
func (l *StringOrList) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		*l = []string{one}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(l))
}
