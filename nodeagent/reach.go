package nodeagent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// systemFolders hold programs, libraries and what they need to run. A stage may read them.
var systemFolders = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/opt", "/etc", "/proc", "/sys",
	"/nix/store", "/gnu/store", "/run/current-system", "/run/opengl-driver", "/snap",
}

// systemSettings replace /etc for a stage that has the user id of root. It could read the secrets
// that other programs keep there.
var systemSettings = []string{
	"/etc/alternatives", "/etc/ca-certificates", "/etc/ca-certificates.conf",
	"/etc/fonts", "/etc/gai.conf", "/etc/group", "/etc/host.conf", "/etc/hostname",
	"/etc/hosts", "/etc/ld.so.cache", "/etc/ld.so.conf", "/etc/ld.so.conf.d",
	"/etc/locale.alias", "/etc/localtime", "/etc/magic", "/etc/mime.types",
	"/etc/nsswitch.conf", "/etc/OpenCL", "/etc/openmpi", "/etc/os-release",
	"/etc/passwd", "/etc/pki/ca-trust", "/etc/pki/tls/certs", "/etc/protocols",
	"/etc/resolv.conf", "/etc/services", "/etc/ssl/certs", "/etc/ssl/openssl.cnf", "/etc/timezone", "/etc/vulkan",
}

// codeVariables name folders with programs and libraries in the agent's own environment. Users of
// the mesh cannot change them, unlike a stage's command, which must never widen what it may read.
var codeVariables = []string{
	"PATH", "LD_LIBRARY_PATH", "PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV", "CONDA_PREFIX",
	"CUDA_HOME", "CUDA_PATH", "ROCM_PATH", "SSL_CERT_FILE", "SSL_CERT_DIR",
}

// readable returns the files and folders that every stage may read and execute. user is the stage's
// own user id, or 0.
func (c Config) readable(user int) []string {
	var private []string
	for _, dir := range append([]string{c.Dir}, c.Private...) {
		if path, err := filepath.EvalSymlinks(dir); err == nil {
			private = append(private, path)
		}
	}
	var list []string
	for _, dir := range append(slices.Clone(systemFolders), c.StageRead...) {
		if dir == "/etc" && user == 0 && os.Geteuid() == 0 {
			list = append(list, systemSettings...)
			continue
		}
		list = append(list, around(dir, private)...)
	}
	if home, err := os.UserHomeDir(); err == nil {
		private = append(private, home)
	}
	code := []string{c.Executable}
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		code = append(code, installation(dir))
	}
	for _, name := range codeVariables {
		code = append(code, filepath.SplitList(os.Getenv(name))...)
	}
	code = append(code, contract.EngineFolders(c.Dir)...)
	code = append(code, interpreters(c.Dir)...)
	for _, word := range strings.Fields(os.Getenv(contract.EnvExportJudge)) {
		if filepath.IsAbs(word) {
			code = append(code, filepath.Dir(word))
		}
	}
	// The system's resolver may keep the file elsewhere.
	if path, err := filepath.EvalSymlinks("/etc/resolv.conf"); err == nil {
		code = append(code, path)
	}
	for _, path := range code {
		if filepath.IsAbs(path) && !slices.ContainsFunc(private, func(p string) bool { return within(p, path) }) {
			list = append(list, path)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// installation returns the folder of the software whose programs lie in dir, such as that of a
// Python installation with its libraries. Without libraries next to it, it returns dir: other
// folders above programs hold keys, such as ~/.cargo.
func installation(dir string) string {
	above := filepath.Dir(dir)
	if above == "/" || filepath.Base(above) == ".local" {
		return dir
	}
	if exists(filepath.Join(above, "lib")) || exists(filepath.Join(above, "libexec")) {
		return above
	}
	return dir
}

// interpreters returns the folders of the Python installations that the engines use. An engine's
// environment lies in its own folder, but its interpreter may be a link to another one.
func interpreters(dir string) []string {
	m, err := contract.FindEngine(contract.EngineFolders(dir), "peft")
	if err != nil {
		return nil
	}
	list := []string{installation(filepath.Dir(m.Python))}
	if path, err := filepath.EvalSymlinks(m.Python); err == nil {
		list = append(list, installation(filepath.Dir(path)))
	}
	return list
}

// engineClosed returns an error if an engine is installed where other users cannot reach it.
func engineClosed(dir, engine string) error {
	m, err := contract.FindEngine(contract.EngineFolders(dir), engine)
	if err != nil {
		return nil // it is part of the program, or missing, which the stage reports
	}
	if err := closedTo(m.Python); err != nil {
		return err
	}
	path, err := filepath.EvalSymlinks(m.Python)
	if err != nil {
		return err
	}
	return closedTo(path)
}

// within reports whether path is dir or lies below it.
func within(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// around returns dir, or, if it contains private folders, everything in it but those.
func around(dir string, private []string) []string {
	if !slices.ContainsFunc(private, func(p string) bool { return within(p, dir) }) {
		return []string{dir}
	}
	if slices.Contains(private, dir) {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	var list []string
	for _, e := range entries {
		if e.Type()&os.ModeSymlink == 0 { // its target has a rule of its own, if any
			list = append(list, around(filepath.Join(dir, e.Name()), private)...)
		}
	}
	return list
}

// commonDevices are device files that every program may use.
var commonDevices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/infiniband"}

// deviceFiles returns the existing device files that a stage may use.
func deviceFiles() []string { return append(slices.Clone(commonDevices), gpuFiles()...) }

func gpuFiles() []string {
	var list []string
	for _, a := range contract.Accelerators {
		for _, pattern := range a.DeviceFiles {
			found, _ := filepath.Glob(pattern)
			list = append(list, found...)
		}
	}
	return list
}

// isDenied reports whether a program's output says that it may not open something.
func isDenied(text string) bool {
	return strings.Contains(text, "ermission denied") || strings.Contains(text, "EACCES") || strings.Contains(text, "PermissionError")
}
