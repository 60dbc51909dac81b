package capability

import (
	"slices"
	"strings"
)

// machineEnv lists the environment variables that say how a machine is set up. Stages get them,
// besides LC_*. All others are withheld, because some contain secrets. docs/stage-contract.md has the
// same list.
var machineEnv = []string{
	"PATH", "LANG", "LANGUAGE", "TZ", "SYSTEMROOT",
	"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "ALL_PROXY", "http_proxy",
	"https_proxy", "no_proxy", "all_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR",
	"LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", "CUDA_HOME", "CUDA_PATH", "ROCM_PATH",
	"PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV", "CONDA_PREFIX",
}

// MachineEnv returns the variables of an environment that stages on this machine get.
func MachineEnv(environ []string) []string {
	var env []string
	for _, kv := range environ {
		name, _, _ := strings.Cut(kv, "=")
		if slices.Contains(machineEnv, name) || strings.HasPrefix(name, "LC_") {
			env = append(env, kv)
		}
	}
	return env
}
