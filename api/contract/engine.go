package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// EnvEngines is the environment variable that lists the folders with installed
// engines, separated like PATH. The agent searches them to report the node's
// capabilities, and a stage to start an engine.
const EnvEngines = "TUNEMESH_ENGINES"

// EngineFile is the name of an engine's manifest, NAME/engine.json in such a
// folder. It is written last, after a test step has succeeded: an environment
// without it is incomplete.
const EngineFile = "engine.json"

// EngineVersion is the version of EngineManifest.
const EngineVersion = 1

// EngineManifest describes an installed engine.
type EngineManifest struct {
	Version     int               `json:"version"`
	Engine      string            `json:"engine"`      // peft
	Python      string            `json:"python"`      // the environment's interpreter, absolute
	Accelerator string            `json:"accelerator"` // the PyTorch build, see TorchBuilds
	Devices     []string          `json:"devices"`     // found by PyTorch: cpu, cuda, mps
	Packages    map[string]string `json:"packages"`    // torch: 2.9.0, ...
	// Notes say what does not work on this node: "torch sees no CUDA device: ...".
	Notes        []string  `json:"notes,omitempty"`
	Requirements string    `json:"requirements_sha256,omitempty"` // empty if the user made the environment
	InstalledAt  time.Time `json:"installed_at"`
}

// ErrNoEngine is returned when the engine is in none of the folders.
var ErrNoEngine = errors.New("not installed")

// FindEngine reads the manifest of an engine from the first folder that has one.
// It returns an error if the manifest's Python interpreter no longer exists.
func FindEngine(folders []string, name string) (EngineManifest, error) {
	for _, dir := range folders {
		path := filepath.Join(dir, name, EngineFile)
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return EngineManifest{}, fmt.Errorf("engine %s: %w", name, err)
		}
		m, err := ParseEngineManifest(data)
		if err != nil {
			return EngineManifest{}, fmt.Errorf("%s: %w", path, err)
		}
		if _, err := os.Stat(m.Python); err != nil {
			return EngineManifest{}, fmt.Errorf("its Python environment is missing (%w); run tunemesh engine install %s", err, name)
		}
		return m, nil
	}
	return EngineManifest{}, fmt.Errorf("%w; run tunemesh engine install %s", ErrNoEngine, name)
}

// ParseEngineManifest decodes and checks a manifest.
func ParseEngineManifest(data []byte) (EngineManifest, error) {
	var m EngineManifest
	if err := json.Unmarshal(data, &m); err != nil {
		return m, fmt.Errorf("engine manifest: %w", err)
	}
	switch {
	case m.Version != EngineVersion:
		return m, fmt.Errorf("engine manifest has version %d, this build needs %d; run tunemesh engine install %s", m.Version, EngineVersion, m.Engine)
	case m.Engine == "" || !filepath.IsAbs(m.Python):
		return m, errors.New("engine manifest: engine is missing, or python is not an absolute path")
	}
	return m, nil
}

// EngineFolders returns the folders to search for engines: those in EnvEngines, the
// agent's dir/engines (unless dir is empty), and the user's own.
func EngineFolders(dir string) []string {
	var list []string
	for _, d := range filepath.SplitList(os.Getenv(EnvEngines)) {
		if strings.TrimSpace(d) != "" {
			list = append(list, d)
		}
	}
	if dir != "" {
		list = append(list, filepath.Join(dir, "engines"))
	}
	if home, err := os.UserHomeDir(); err == nil {
		list = append(list, filepath.Join(home, ".local", "share", "tunemesh", "engines"))
	}
	return list
}
