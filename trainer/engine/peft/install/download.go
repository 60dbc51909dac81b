package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Download puts the packages of the engine into a folder, for machines without a network: there,
// Options.Wheels takes them. It returns the version of Python that they are for.
func Download(ctx context.Context, folder string, o Options) (python string, err error) {
	if o.Accelerator == "" || o.Accelerator == "auto" {
		if o.Accelerator, _, err = detect(ctx); err != nil {
			return "", err
		}
	}
	packages, err := requirements(o.Accelerator, o.Requirements)
	if err != nil {
		return "", err
	}
	base, version, err := findPython(ctx, o.Python)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return "", fmt.Errorf("engine download: %w", err)
	}
	// Some systems have no pip, but an environment always does. pip collects all packages in the folder
	// for temporary files first, and /tmp is often too small.
	env, err := os.MkdirTemp(folder, ".download-")
	if err != nil {
		return "", fmt.Errorf("engine download: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(env)) }()
	if o.temp, err = filepath.Abs(env); err != nil {
		return "", fmt.Errorf("engine download: %w", err)
	}
	if err := run(ctx, o, base, "-m", "venv", env); err != nil {
		return "", fmt.Errorf("engine download: create an environment for pip: %w", err)
	}
	file := filepath.Join(env, "requirements.txt")
	if err := os.WriteFile(file, packages, 0o644); err != nil {
		return "", fmt.Errorf("engine download: %w", err)
	}
	args := []string{interpreter(env), "-m", "pip", "download", "--disable-pip-version-check",
		"--require-hashes", "--only-binary", ":all:", "-r", file, "--dest", folder}
	if o.IndexURL != "" {
		args = append(args, "--index-url", o.IndexURL)
	}
	if err := run(ctx, o, args...); err != nil {
		return "", fmt.Errorf("engine download: %w (run the same command again to continue)", err)
	}
	return version, nil
}
