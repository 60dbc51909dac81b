package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/engine"
)

// Options of an installation. Only Dir is required.
type Options struct {
	// Dir contains the engines of a node. The environment is created in Dir/peft.
	Dir string
	// Python is the interpreter for the new environment, version 3.10 or newer. If empty, one
	// on the PATH is used.
	Python string
	// Existing is the interpreter of an existing environment. It is tested, and nothing is
	// installed.
	Existing string
	// IndexURL is a package index to use instead of PyPI.
	IndexURL string
	// Wheels is a folder with the packages, as Download makes it. No index is used then.
	Wheels string
	// Accelerator is auto or one of contract.TorchBuilds.
	Accelerator string
	// Requirements is a file with packages to install instead of the pinned ones.
	Requirements string
	// Progress receives a line for each step, and the output of pip or uv.
	Progress func(line string)

	temp string // folder for temporary files, or "" for the system's
}

// Install creates the environment and tests it. After an interruption it continues; if the
// environment is complete, it only tests it again. Invalid options are a *contract.Error.
func Install(ctx context.Context, o Options) (contract.EngineManifest, error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	if o.Wheels != "" {
		if entries, err := os.ReadDir(o.Wheels); err != nil || len(entries) == 0 {
			return contract.EngineManifest{},
				invalid("fill it with `tunemesh engine download peft FOLDER` on a machine with a network", "there are no packages in the folder %s", o.Wheels)
		}
	}
	home := filepath.Join(o.Dir, engine.PEFT)
	if err := os.MkdirAll(home, 0o755); err != nil {
		return contract.EngineManifest{}, fmt.Errorf("engine install: %w", err)
	}
	unlock, err := lock(filepath.Join(home, ".lock"))
	if err != nil {
		return contract.EngineManifest{}, err
	}
	defer unlock()
	if o.Accelerator == "" || o.Accelerator == "auto" {
		var why string
		if o.Accelerator, why, err = detect(ctx); err != nil {
			return contract.EngineManifest{}, err
		}
		o.Progress(fmt.Sprintf("accelerator: %s (%s)", o.Accelerator, why))
	}
	m := contract.EngineManifest{Version: contract.EngineVersion, Engine: engine.PEFT, Accelerator: o.Accelerator, Python: o.Existing}
	if o.Existing == "" {
		if m.Python, m.Requirements, err = build(ctx, home, o); err != nil {
			return m, err
		}
	} else if m.Python, err = findExisting(o.Existing); err != nil {
		return m, err
	}
	if err := test(ctx, home, &m, o); err != nil {
		return m, err
	}
	m.InstalledAt = time.Now().UTC()
	if err := atomicfile.WriteJSON(filepath.Join(home, contract.EngineFile), m); err != nil {
		return m, fmt.Errorf("engine install: %w", err)
	}
	return m, removeOld(home, m.Python)
}

// findExisting returns the absolute path of the user's interpreter: a path or a name on the
// PATH. It does not resolve symbolic links, because Python finds the packages of an environment
// by the path of the link.
func findExisting(program string) (string, error) {
	found, err := exec.LookPath(program)
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return "", invalid("give the Python of the environment: DIR/bin/python", "cannot run %s: %s", program, innermost(err))
	}
	path, err := filepath.Abs(found)
	if err != nil {
		return "", fmt.Errorf("engine install: %w", err)
	}
	return path, nil
}

// invalid returns an error about an option.
func invalid(hint, format string, args ...any) error {
	return &contract.Error{Class: contract.ClassBadInput, Code: "WRONG_OPTION", Message: fmt.Sprintf(format, args...), Hint: hint}
}

// innermost removes the operation and the path from an error whose message already has them.
func innermost(err error) error {
	if program, ok := errors.AsType[*exec.Error](err); ok {
		err = program.Err
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		err = file.Err
	}
	return err
}

// Remove deletes the engine. It deletes the manifest first, so that no stage starts an engine
// that is half deleted.
func Remove(dir string) error {
	home := filepath.Join(dir, engine.PEFT)
	if _, err := os.Stat(home); err != nil {
		return invalid("set --data-dir to the agent's folder; `tunemesh engine list` shows what is installed", "%s is not installed in %s", engine.PEFT, dir)
	}
	unlock, err := lock(filepath.Join(home, ".lock"))
	if err != nil {
		return err
	}
	err = os.Remove(filepath.Join(home, contract.EngineFile))
	unlock()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("engine remove: %w", err)
	}
	if err := os.RemoveAll(home); err != nil {
		return fmt.Errorf("engine remove: %w", err)
	}
	return nil
}

// removeOld deletes all environments except the one of this interpreter.
func removeOld(home, python string) error {
	entries, err := os.ReadDir(home)
	if err != nil {
		return fmt.Errorf("engine install: %w", err)
	}
	for _, e := range entries {
		path := filepath.Join(home, e.Name())
		if !strings.HasPrefix(e.Name(), envPrefix) || strings.HasPrefix(python, path+string(filepath.Separator)) {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("engine install: delete the old environment: %w", err)
		}
	}
	return nil
}
