package training

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/engine"
)

// limitsName is the file next to the checkpoints with the limits that earlier attempts found on this
// node. It is not part of a checkpoint, because another node may have more memory.
const limitsName = "limits.json"

type limits struct {
	PassTokens int `json:"pass_tokens"`
}

// remember records what the next attempt must do differently, if the error tells.
func (t *trainer) remember(err error) {
	var e *contract.Error
	if !errors.As(err, &e) {
		return
	}
	tokens, _ := e.Figures[engine.PassTokensFigure].(float64)
	if tokens < 1 {
		return
	}
	if err = os.MkdirAll(t.store.Dir, 0o755); err == nil {
		err = atomicfile.WriteJSON(filepath.Join(t.store.Dir, limitsName), limits{PassTokens: int(tokens)})
	}
	if err != nil {
		t.emit.Warn("LIMIT_NOT_SAVED", fmt.Sprintf("the next attempt may run out of memory again, because its limit cannot be saved: %v", err), nil)
	}
}

// passTokens returns how many tokens the engine may compute at once, as an earlier attempt found out.
func (t *trainer) passTokens() int {
	var l limits
	data, err := os.ReadFile(filepath.Join(t.store.Dir, limitsName))
	if err != nil || json.Unmarshal(data, &l) != nil || l.PassTokens < 1 {
		return 0
	}
	t.emit.Info(fmt.Sprintf("at most %d tokens are computed at once, because the last attempt ran out of memory; the result is the same", l.PassTokens),
		map[string]any{"pass_tokens": l.PassTokens})
	return l.PassTokens
}
