package peft

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// workerEnvs returns the environment of each worker. dir is the private folder with the Python
// package, and threads is the number for each worker, or 0.
//
// We start the workers ourselves, because PyTorch's launcher opens a port on all interfaces through
// which anybody can run code in them.
func workerEnvs(dir string, workers, threads int) ([][]string, error) {
	// With a fixed address, NCCL would use a fixed number instead of a random one to recognize its peers.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NCCL_COMM_ID=") })
	env = append(env, "PYTHONPATH="+searchPath(dir), "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1")
	if workers == 1 {
		return [][]string{append(env, "TUNEMESH_PEFT_STORE=")}, nil
	}
	local, err := loopback()
	if err != nil {
		return nil, err
	}
	// These replace what the machine has set for programs that train on several machines.
	env = append(env,
		"TUNEMESH_PEFT_STORE="+filepath.Join(dir, "store"), "WORLD_SIZE="+strconv.Itoa(workers),
		"GLOO_SOCKET_IFNAME="+local, "NCCL_SOCKET_IFNAME=="+local, // the second = asks for exactly this name
		"TORCH_GLOO_LAZY_INIT=0", // gloo must connect before its ports are closed
		"NCCL_RAS_ENABLE=0",      // a service for diagnosis that answers everybody
	)
	if threads > 0 || os.Getenv("OMP_NUM_THREADS") == "" { // otherwise each worker would take all cores
		env = append(env, "OMP_NUM_THREADS="+strconv.Itoa(max(1, threads)))
	}
	envs := make([][]string, workers)
	for rank := range envs {
		envs[rank] = append(slices.Clone(env), "RANK="+strconv.Itoa(rank), "LOCAL_RANK="+strconv.Itoa(rank))
	}
	return envs, nil
}

// searchPath puts a folder in front of the folders in which Python already looks for packages.
func searchPath(dir string) string {
	if others := os.Getenv("PYTHONPATH"); others != "" {
		return dir + string(os.PathListSeparator) + others
	}
	return dir
}

// loopback returns the name of the network interface that only this machine can reach.
func loopback() (string, error) {
	all, err := net.Interfaces()
	if err != nil {
		return "", fmt.Errorf("find the loopback interface for the workers: %w", err)
	}
	for _, i := range all {
		if i.Flags&net.FlagLoopback != 0 && i.Flags&net.FlagUp != 0 {
			return i.Name, nil
		}
	}
	return "", errors.New("several workers need a loopback interface, but none is up: turn it on, or set training.workers to 1")
}
