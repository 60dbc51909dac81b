package contract

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
)

// ServedPrecisions are the precisions that a model can be served in.
var ServedPrecisions = []string{"auto", "stored", "f32", "bf16", "q8"}

// defaultInferenceAddress is any free port that only this node can reach.
const defaultInferenceAddress = "127.0.0.1:0"

// InferenceConfig sets how the inference stage serves a model.
type InferenceConfig struct {
	Address     string `json:"address,omitempty" doc:"gRPC address as HOST:PORT; port 0 picks a free port, which the log shows"`
	KeySHA256   string `json:"key_sha256,omitempty" doc:"SHA-256 of the key that gRPC clients must send, as tunemesh inference key prints it; without it, the stage opens no gRPC port"`
	Concurrent  int    `json:"concurrent,omitempty" doc:"maximum number of requests processed at the same time; others wait"`
	Job         string `json:"job,omitempty" doc:"id of the job whose tuned model to serve; by default that of an earlier stage, or the base model"`
	WithBase    bool   `json:"with_base,omitempty" doc:"also serve the base model of a tuned model, to compare them"`
	IdleMinutes int    `json:"idle_minutes,omitempty" doc:"end the stage after this many minutes without a request; 0 means never"`
	Precision   string `json:"precision,omitempty" doc:"auto, stored, f32, bf16 or q8 (8 bits: faster, slightly less accurate); auto keeps the stored precision if it fits into memory"`
}

func (c InferenceConfig) faults(fail func(field, format string, args ...any)) {
	if _, _, err := net.SplitHostPort(c.Address); err != nil {
		fail("inference.address", "is %q, want HOST:PORT", c.Address)
	} else if c.KeySHA256 == "" && c.Address != defaultInferenceAddress {
		fail("inference.key_sha256", "is missing, but inference.address needs it: run tunemesh inference key FILE")
	}
	// The value is not repeated, because it may be the key itself.
	if sum, err := hex.DecodeString(c.KeySHA256); c.KeySHA256 != "" && (err != nil || len(sum) != sha256.Size) {
		fail("inference.key_sha256", "is not a SHA-256: want the 64 characters that tunemesh inference key FILE prints")
	}
	if c.IdleMinutes < 0 || c.IdleMinutes > 7*24*60 {
		fail("inference.idle_minutes", "is %d, want 0 to 10080", c.IdleMinutes)
	}
}
