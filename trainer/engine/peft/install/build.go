package install

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
)

const envPrefix = "env-"

// build creates the environment home/env-HASH, where HASH covers the packages, the accelerator
// and the Python version. It returns the environment's interpreter and the digest of the
// requirements. After an interrupted build it installs only the missing packages.
func build(ctx context.Context, home string, o Options) (python, sum string, err error) {
	packages, err := requirements(o.Accelerator, o.Requirements)
	if err != nil {
		return "", "", err
	}
	base, version, err := findPython(ctx, o.Python)
	if err != nil {
		return "", "", err
	}
	o.Progress(fmt.Sprintf("python: %s (%s)", base, version))
	sum = digest(packages)
	env := filepath.Join(home, envPrefix+digest([]byte(sum + o.Accelerator + base + version))[:12])
	python = interpreter(env)
	uv, _ := exec.LookPath("uv")
	if _, err := os.Stat(python); err != nil {
		create := []string{base, "-m", "venv", "--clear", env}
		if uv != "" {
			create = []string{uv, "venv", "--clear", "--no-project", "--python", base, env}
		}
		if err := run(ctx, o, create...); err != nil {
			return "", "", fmt.Errorf("engine install: create the environment: %w", err)
		}
	}
	file := filepath.Join(home, "requirements.txt")
	if err := os.WriteFile(file, packages, 0o644); err != nil {
		return "", "", fmt.Errorf("engine install: %w", err)
	}
	args := []string{python, "-m", "pip", "install", "--disable-pip-version-check", "--require-hashes", "--only-binary", ":all:", "-r", file}
	if uv != "" {
		args = []string{uv, "pip", "install", "--python", python, "--require-hashes", "--only-binary", ":all:", "-r", file}
	}
	if o.IndexURL != "" {
		args = append(args, "--index-url", o.IndexURL)
	}
	if o.Wheels != "" {
		args = append(args, "--no-index", "--find-links", o.Wheels)
		o.Progress("packages: installing them from " + o.Wheels)
	} else {
		o.Progress("packages: downloading several GB for torch on Linux; this can take minutes")
	}
	if err := run(ctx, o, args...); err != nil {
		return "", "", fmt.Errorf("engine install: install the packages: %w (run the same command again to continue)", err)
	}
	return python, sum, nil
}

// interpreter returns the path of Python in an environment.
func interpreter(env string) string {
	if runtime.GOOS == "windows" {
		return filepath.Join(env, "Scripts", "python.exe")
	}
	return filepath.Join(env, "bin", "python")
}

// findPython finds a Python interpreter of version 3.10 or newer.
func findPython(ctx context.Context, wanted string) (path, version string, err error) {
	candidates := []string{"python3.13", "python3.12", "python3.11", "python3", "python3.10", "python"}
	if wanted != "" {
		candidates = []string{wanted}
	}
	var seen []string
	for _, name := range candidates {
		found, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		// The file on the PATH can be a shim (pyenv, Windows Store) without an interpreter.
		out, err := exec.CommandContext(ctx, found, "-c", "import sys, venv; print(sys.executable); print('%d.%d.%d' % sys.version_info[:3]); sys.exit(sys.version_info < (3, 10))").Output()
		lines := strings.Fields(string(out))
		if err == nil && len(lines) == 2 {
			return lines[0], lines[1], nil
		}
		seen = append(seen, strings.Join(append([]string{found}, lines...), " "))
	}
	switch {
	case wanted != "":
		return "", "", invalid("choose another one with --python", "%s is not Python 3.10 or newer with the module venv", wanted)
	case len(seen) > 0:
		return "", "", fmt.Errorf("engine install: need Python 3.10 or newer with the module venv, found only %s: install one, or set --python", strings.Join(seen, ", "))
	}
	return "", "", errors.New("engine install: no Python on the PATH: install Python 3.10 or newer, or set --python")
}

// detect chooses the build of PyTorch for this machine and returns the reason.
func detect(ctx context.Context) (build, why string, err error) {
	if runtime.GOOS == "darwin" && runtime.GOARCH == "arm64" {
		return "mps", "this is an Apple processor", nil
	}
	var missing []string
	for _, a := range contract.Accelerators {
		if a.Tool == "" {
			continue
		}
		if _, err := exec.LookPath(a.Tool); err == nil {
			if a.Kind == "cuda" {
				return nvidiaBuild(ctx)
			}
			return a.Build, "found " + a.Tool, nil
		}
		missing = append(missing, a.Tool)
	}
	return "cpu", "found none of " + strings.Join(missing, ", "), nil
}

// run runs a program and reports its output as progress. An error contains the last lines.
func run(ctx context.Context, o Options, argv ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if o.temp != "" {
		cmd.Env = append(os.Environ(), "TMPDIR="+o.temp)
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	r, w := io.Pipe()
	cmd.Stdout, cmd.Stderr = w, w
	var last []string
	var wait sync.WaitGroup
	wait.Go(func() {
		lines := bufio.NewScanner(r)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			if text := strings.TrimSpace(lines.Text()); text != "" {
				o.Progress(text)
				last = append(last, text)
				last = last[max(0, len(last)-5):]
			}
		}
		_, _ = io.Copy(io.Discard, r)
	})
	err := cmd.Run()
	_ = w.Close()
	wait.Wait()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(argv[0]), err, strings.Join(last, " | "))
	}
	return nil
}
