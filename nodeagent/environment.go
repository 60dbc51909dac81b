package nodeagent

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/tracing"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
)

// sharedEnv are those that a stage gets too if the isolation of stages is off.
var sharedEnv = []string{"HOME", "USER", "LOGNAME", "SHELL", "HF_HOME", "XDG_CACHE_HOME"}

// stageUser is the user's name that a stage sees. Its user id has no name on the machine, and Python
// fails without one.
const stageUser = "stage"

// isTracingEnv reports whether a variable configures tracing for this stage. The headers may
// contain a secret, so custom stages do not get them.
func (r *runner) isTracingEnv(name string) bool {
	return strings.HasPrefix(name, "OTEL_") && (r.as.Stage.Kind != api.KindCustom || !strings.HasSuffix(name, "_HEADERS"))
}

// isJudgeEnv reports whether a variable names the program with which the built-in export stage
// checks its files. Other stages do not get it, least of all a user's own command.
func (r *runner) isJudgeEnv(name string) bool {
	return name == contract.EnvExportJudge && r.as.Stage.Kind == api.KindExport
}

func (r *runner) environment(parent string) []string {
	var env []string
	here := r.a.runsStagesHere()
	if here {
		env = capability.MachineEnv(os.Environ())
	}
	shares := here && r.a.cfg.ShareAll
	if !shares {
		env = append(env, "HOME="+r.p.scratch(), "USER="+stageUser, "LOGNAME="+stageUser)
	}
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		if shares && slices.Contains(sharedEnv, name) || r.isJudgeEnv(name) || parent != "" && r.isTracingEnv(name) {
			env = append(env, kv)
		}
	}
	env = append(env,
		contract.EnvInput+"="+r.p.input(), contract.EnvResult+"="+r.p.result(),
		"TMPDIR="+r.p.scratch(), "PYTHONUNBUFFERED=1")
	if parent != "" {
		env = append(env, tracing.EnvParent+"="+parent)
	}
	d := r.as.Devices
	if d.CPUCores > 0 {
		n := strconv.Itoa(d.CPUCores)
		env = append(env, "GOMAXPROCS="+n, "OMP_NUM_THREADS="+n)
	}
	if !here { // the other machine has its own engines and GPUs
		return slices.Concat(env, failpoint.Environment(), r.a.cfg.StageEnv)
	}
	env = append(env, capability.StageEnv(r.a.cfg.Dir))
	// An empty list hides all GPUs from a stage that reserved none.
	list := capability.VisibleList(d.GPUs, r.a.gpus())
	env = append(env, "CUDA_DEVICE_ORDER=PCI_BUS_ID")
	for _, a := range contract.Accelerators {
		if a.VisibleEnv != "" {
			env = append(env, a.VisibleEnv+"="+list)
		}
	}
	return slices.Concat(env, failpoint.Environment(), r.a.cfg.StageEnv)
}
