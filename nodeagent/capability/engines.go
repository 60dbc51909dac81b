package capability

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Engines returns the engines and whether this machine can train with them. dir is the agent's
// folder, or empty.
func Engines(dir string, gpus []api.GPU) []api.Engine {
	native := api.Engine{Name: "native", Available: true, Devices: []string{"cpu"}}
	return []api.Engine{native, peft(contract.EngineFolders(dir), gpus)}
}

// peft reads the manifest of the installed environment. It does not start Python, because
// importing torch takes ten seconds and an agent calls this every few minutes.
func peft(folders []string, gpus []api.GPU) api.Engine {
	e := api.Engine{Name: "peft"}
	m, err := contract.FindEngine(folders, e.Name)
	if err != nil {
		e.Reason = err.Error()
		return e
	}
	e.Available, e.Devices = true, m.Devices
	var versions []string
	for _, name := range []string{"torch", "transformers", "peft"} {
		if v := m.Packages[name]; v != "" {
			versions = append(versions, name+" "+v)
		}
	}
	e.Version = strings.Join(versions, ", ")
	e.Reason = strings.Join(append(slices.Clone(m.Notes), unused(m, gpus)...), "; ")
	return e
}

// unused returns a note for the first accelerator that the engine's PyTorch does not support,
// because it was added after the installation.
func unused(m contract.EngineManifest, gpus []api.GPU) []string {
	if len(m.Notes) > 0 { // they explain it already
		return nil
	}
	for _, g := range gpus {
		if a, known := contract.AcceleratorFor(g.Kind); known && !slices.Contains(m.Devices, a.TorchDevice) {
			return []string{fmt.Sprintf("%s is not used: the engine was installed for %s; run tunemesh engine install peft again", g.Name, m.Accelerator)}
		}
	}
	return nil
}

// StageEnv returns the environment variable that tells stages where the agent in dir has its
// engines.
func StageEnv(dir string) string {
	return contract.EnvEngines + "=" + strings.Join(contract.EngineFolders(dir), string(filepath.ListSeparator))
}
