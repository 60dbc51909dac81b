package peft

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// These types must match protocol.py.

type openRequest struct {
	Op           string    `json:"op"`
	ModelDir     string    `json:"model_dir"`
	Method       string    `json:"method"`
	Seed         uint64    `json:"seed"`
	Device       string    `json:"device"`
	Precision    string    `json:"precision"`
	Quantization string    `json:"quantization,omitempty"`
	Sharding     string    `json:"sharding,omitempty"`
	WeightDecay  float64   `json:"weight_decay"`
	Recompute    bool      `json:"recompute,omitempty"`
	LoRA         *loraSpec `json:"lora,omitempty"`
	Initial      string    `json:"initial,omitempty"`
	Threads      int       `json:"threads,omitempty"`
	// MemoryBytes is the part of the GPU that the engine may use; 0: all.
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	PassTokens  int   `json:"pass_tokens,omitempty"`
	Evaluate    bool  `json:"evaluate,omitempty"`
}

type loraSpec struct {
	Rank    int      `json:"r"`
	Alpha   float64  `json:"lora_alpha"`
	Dropout float64  `json:"lora_dropout"`
	RSLoRA  bool     `json:"use_rslora"`
	Targets []string `json:"target_modules"`
}

type openReply struct {
	Device     string `json:"device"`
	Arithmetic string `json:"arithmetic"`
	Version    string `json:"version"`
	Threads    int    `json:"threads"`
	Workers    int    `json:"workers"`
	Trainable  int64  `json:"trainable"`
	Parameters int64  `json:"parameters"`
	BaseBytes  int64  `json:"base_bytes"`
}

type stepRequest struct {
	Op         string       `json:"op"`
	Micro      [][]sequence `json:"micro"`
	FirstMicro uint64       `json:"first_micro"`
	Rate       float64      `json:"rate"`
	MaxNorm    float64      `json:"max_norm"`
	Divisor    int          `json:"divisor,omitempty"`
}

type lossRequest struct {
	Op    string     `json:"op"`
	Batch []sequence `json:"batch"`
}

// lossReply answers step and loss. Numbers that are not finite are null.
type lossReply struct {
	LossSum *float64 `json:"loss_sum"`
	Targets int      `json:"targets"`
	Norm    *float64 `json:"norm"`
	Skipped bool     `json:"skipped"`
}

// lossesReply answers losses. Numbers that are not finite are null.
type lossesReply struct {
	Losses []*float64 `json:"losses"`
}

type adapterRequest struct {
	Op string `json:"op"`
	On bool   `json:"on"`
}

type scoreRequest struct {
	Op      string    `json:"op"`
	Prompts [][]int32 `json:"prompts"`
	Labels  [][]int32 `json:"labels"`
}

// scoreReply answers score. Numbers that are not finite are null.
type scoreReply struct {
	Scores [][]*float64 `json:"scores"`
}

type answerRequest struct {
	Op      string    `json:"op"`
	Prompts [][]int32 `json:"prompts"`
	Limits  []int     `json:"limits"`
	Stop    []int32   `json:"stop"`
}

type answerReply struct {
	Answers [][]int32 `json:"answers"`
}

type measureReply struct {
	PeakBytes int64 `json:"peak_bytes"`
}

type dirRequest struct {
	Op      string `json:"op"`
	Dir     string `json:"dir,omitempty"`
	Updates int64  `json:"updates,omitempty"`
	DType   string `json:"dtype,omitempty"`
	// Metadata is written to the header of the adapter's file.
	Metadata map[string]string `json:"metadata,omitempty"`
}

// reply answers a request, or tells the end of a save.
type reply struct {
	OK    json.RawMessage `json:"ok"`
	Error *contract.Error `json:"error"`
	Saved *struct {
		Error *contract.Error `json:"error"`
	} `json:"saved"`
}

// sequence is a sample: its tokens, the half-open ranges of tokens that are targets, and a weight for
// each range, unless all are 1.
type sequence struct {
	Tokens  []int32   `json:"tokens"`
	Loss    [][2]int  `json:"loss"`
	Weights []float32 `json:"weights,omitempty"`
}

func sequences(batch []model.Sequence) []sequence {
	list := make([]sequence, len(batch))
	for i, s := range batch {
		list[i].Tokens = s.Tokens
		list[i].Loss, list[i].Weights = ranges(s.Weights)
	}
	return list
}

// ranges returns the ranges of tokens with the same weight other than 0, and these weights, or nil if
// all are 1.
func ranges(weights []float32) (list [][2]int, of []float32) {
	list = [][2]int{}
	for i, w := range weights {
		if w == 0 {
			continue
		}
		if n := len(list); n > 0 && list[n-1][1] == i && of[n-1] == w {
			list[n-1][1] = i + 1
			continue
		}
		list, of = append(list, [2]int{i, i + 1}), append(of, w)
	}
	if !slices.ContainsFunc(of, func(w float32) bool { return w != 1 }) {
		return list, nil
	}
	return list, of
}

func numbers(list []*float64) []float64 {
	out := make([]float64, len(list))
	for i, p := range list {
		out[i] = number(p)
	}
	return out
}

func number(p *float64) float64 {
	if p == nil {
		return math.NaN()
	}
	return *p
}
