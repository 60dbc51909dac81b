//go:build linux

package kubetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// packages are where the programs come from if they are not on PATH: packages of conda-forge.
var packages = map[string]string{
	"etcd": "etcd", "kube-apiserver": "kubernetes-server", "kube-controller-manager": "kubernetes-server",
	"kube-scheduler": "kubernetes-server", "kubectl": "kubernetes-client",
	"helm": "kubernetes-helm", "kubelet": "kubernetes-node", "kube-proxy": "kubernetes-node",
}

var installing sync.Mutex

// Program returns the path of a program. If it is not on PATH, the install suite gets it once with
// micromamba into the user's cache. Otherwise the test skips, and says what is missing.
func Program(t testing.TB, name string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	if packages[name] == "" {
		t.Skipf("%s is not on PATH", name)
	}
	if os.Getenv("TUNEMESH_INSTALL") == "" {
		t.Skipf("%s is not on PATH: install the package %s from conda-forge", name, packages[name])
	}
	installing.Lock()
	defer installing.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Skipf("%s is not on PATH: %v", name, err)
	}
	dir := filepath.Join(cache, "tunemesh-tests", packages[name])
	path := filepath.Join(dir, "bin", name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	mamba, err := exec.LookPath("micromamba")
	if err != nil {
		t.Skipf("%s is not on PATH, and neither is micromamba to install it from conda-forge (package %s)", name, packages[name])
	}
	if out, err := exec.Command(mamba, "create", "-y", "-q", "-p", dir, "-c", "conda-forge", packages[name]).CombinedOutput(); err != nil {
		t.Skipf("%s is not on PATH, and conda-forge cannot be used: %v\n%s", name, err, out)
	}
	return path
}
