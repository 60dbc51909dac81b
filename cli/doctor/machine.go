package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
	"github.com/tunemesh/tunemesh/trainer/trial"
)

// Statuses of a finding.
const (
	statusOK      = "ok"
	statusWarning = "warning"
	statusFailed  = "failed"
)

// Thresholds of the machine checks.
const (
	diskMin, diskComfortable = 2e9, 20e9
	memoryMin                = 2 << 30
	slowTokensPerSec         = 200 // below this, a training run takes days
)

// examiner runs the checks of doctor. Tests replace its functions.
type examiner struct {
	dir     string // data folder of the agent; may not exist yet
	servers []string
	token   string

	detect func(ctx context.Context, dir string) api.Capability
	root   fs.FS // root of the machine's file system
	step   func(context.Context) (trial.Result, error)
	// isolation says how well stages with data in a folder would be isolated.
	isolation func(ctx context.Context, dir string) api.Isolation
	server    reacher
}

func newExaminer(version, dir string, servers []string, token string) examiner {
	return examiner{
		dir: dir, servers: servers, token: token, server: reacher{version: version, now: time.Now},
		detect: capability.Detect, root: os.DirFS("/"), step: trial.Run, isolation: nodeagent.Isolation,
	}
}

func (e examiner) diagnose(ctx context.Context) diagnosis {
	existing := e.dir
	for existing != filepath.Dir(existing) {
		if _, err := os.Stat(existing); err == nil {
			break
		}
		existing = filepath.Dir(existing)
	}
	c := e.detect(ctx, existing)
	d := diagnosis{OK: true, LoRA: loraLimits(c)}
	for _, l := range d.LoRA {
		d.LoRABillions = max(d.LoRABillions, l.Billions)
	}
	d.Findings = append(d.Findings, checkDisk(c, existing), checkMemory(c), checkGPUs(c, e.root), checkEngines(c), e.checkStages(ctx))
	r, err := e.step(ctx)
	if err == nil {
		d.Step = &r
	}
	d.Findings = append(d.Findings, checkStep(r, err))
	for _, s := range e.servers {
		d.Findings = append(d.Findings, e.server.check(ctx, s, e.token)...)
	}
	for _, f := range d.Findings {
		d.OK = d.OK && f.Status != statusFailed
	}
	return d
}

func checkDisk(c api.Capability, dir string) finding {
	f := finding{Check: "disk", Status: statusOK, Detail: human.Bytes(c.DiskBytes) + " free at " + dir}
	switch {
	case c.DiskBytes < diskMin:
		f.Status, f.Hint = statusFailed, "a node needs at least 2 GB for inputs and checkpoints, better 20 GB: free some space, or choose another --data-dir"
	case c.DiskBytes < diskComfortable:
		f.Status, f.Hint = statusWarning, "this is enough for small models only: base models and checkpoints are stored here"
	}
	return f
}

func checkMemory(c api.Capability) finding {
	f := finding{Check: "memory", Status: statusOK, Detail: human.Memory(c.MemoryBytes)}
	if c.MemoryBytes < memoryMin {
		f.Status, f.Hint = statusWarning, "with less than 2 GiB of memory, only the smallest models can be trained"
	}
	return f
}

// checkGPUs compares the GPUs known to the drivers with the graphics cards on the PCI bus.
func checkGPUs(c api.Capability, root fs.FS) finding {
	var names []string
	seen := map[string]bool{}
	for _, g := range c.GPUs {
		seen[g.Kind] = true
		words := []string{g.Name, human.Memory(g.MemoryBytes)}
		if g.Driver != "" {
			words = append(words, "driver "+g.Driver)
		}
		names = append(names, strings.Join(words, " "))
	}
	f := finding{Check: "gpu", Status: statusOK, Detail: strings.Join(names, "; ")}
	if len(names) == 0 {
		f.Detail = "no GPU found: training will use the CPU"
	}
	cards := cardsOf(root)
	for _, a := range contract.Accelerators {
		n := cards[a.PCIVendor]
		if n == 0 || seen[a.Kind] || a.Integrated && len(names) > 0 {
			continue
		}
		f.Detail += fmt.Sprintf("; %d %s card(s) installed, but without a working driver", n, a.Vendor)
		f.Hint = a.DriverHint
		if !a.Integrated {
			f.Status = statusWarning
			break
		}
	}
	return f
}

// classDisplay is the PCI class of display controllers.
const classDisplay = "0x03"

// cardsOf counts display controllers by vendor, from Linux's sysfs
// (Documentation/ABI/testing/sysfs-bus-pci). On other systems it finds none.
func cardsOf(root fs.FS) map[string]int {
	out := map[string]int{}
	devices, _ := fs.Glob(root, "sys/bus/pci/devices/*")
	for _, d := range devices {
		class, err := fs.ReadFile(root, d+"/class")
		vendor, err2 := fs.ReadFile(root, d+"/vendor")
		if errors.Join(err, err2) == nil && strings.HasPrefix(string(class), classDisplay) {
			out[strings.TrimSpace(string(vendor))]++
		}
	}
	return out
}

func checkEngines(c api.Capability) finding {
	f := finding{Check: "engines", Status: statusFailed, Hint: "this machine cannot train without an engine: see `tunemesh engine list` for what each engine needs"}
	var parts []string
	for _, e := range c.Engines {
		if e.Available {
			f.Status, f.Hint = statusOK, ""
			parts = append(parts, e.Name)
		} else {
			parts = append(parts, e.Name+" not available: "+e.Reason)
		}
	}
	f.Detail = strings.Join(parts, "; ")
	return f
}

// checkStages checks whether a stage could read the node's secrets.
func (e examiner) checkStages(ctx context.Context) finding {
	dir, err := e.trialFolder()
	if err != nil {
		return finding{Check: "stages", Status: statusWarning, Detail: "cannot check whether stages are isolated: " + err.Error()}
	}
	defer os.RemoveAll(dir)
	i := e.isolation(ctx, dir)
	f := finding{Check: "stages", Status: statusOK, Detail: i.Detail}
	if i.Level != api.IsolationFull {
		f.Status, f.Hint = statusWarning, "only let people run jobs here whom you trust with this node; see \"What a stage may touch\" in docs/stage-contract.md"
	}
	return f
}

// trialFolder creates a folder next to the agent's, because it depends on the folders above whether
// other users can reach it. If that is not possible, it creates one for temporary files.
func (e examiner) trialFolder() (string, error) {
	dir, err := os.MkdirTemp(filepath.Dir(e.dir), ".tunemesh-doctor-")
	if err != nil {
		dir, err = os.MkdirTemp("", "tunemesh-doctor-")
	}
	return dir, err
}

func checkStep(r trial.Result, err error) finding {
	f := finding{Check: "step", Status: statusOK}
	f.Detail = fmt.Sprintf("one training step of %s on %s: %.0f ms, %.0f tokens/s", r.Model, r.Device, 1000*r.Seconds, r.TokensPerSec)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		f.Status, f.Detail, f.Hint = statusWarning, err.Error(), "this machine is very slow or very busy: training will take long"
	case err != nil:
		f.Status, f.Detail = statusFailed, "cannot train the bundled model: "+err.Error()
		f.Hint = "free some memory, look for killed processes in the system log (dmesg), and check that this build matches the processor"
	case r.TokensPerSec < slowTokensPerSec:
		f.Status, f.Hint = statusWarning, "this machine is very slow or very busy: training will take long"
	}
	return f
}
