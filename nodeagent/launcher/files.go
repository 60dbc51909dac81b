//go:build linux || darwin

package launcher

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// lookPath finds the program in the PATH of the command, not in that of the shim. It returns all
// files of that name, because the command's user may not be allowed to run the first one.
func lookPath(spec Spec) ([]string, error) {
	name := spec.Argv[0]
	if strings.ContainsRune(name, '/') {
		return []string{name}, nil
	}
	var list string
	for _, kv := range spec.Env {
		if v, ok := strings.CutPrefix(kv, "PATH="); ok {
			list = v
		}
	}
	var found []string
	for _, dir := range filepath.SplitList(list) {
		if !filepath.IsAbs(dir) {
			continue
		}
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			found = append(found, path)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("start %s: %w in PATH %q", name, exec.ErrNotFound, list)
	}
	return found, nil
}

func readSpec(dir string) (Spec, error) {
	var spec Spec
	data, err := stagefile.ReadFile(filepath.Join(dir, specFile))
	if err == nil {
		err = json.Unmarshal(data, &spec)
	}
	if err != nil {
		return spec, fmt.Errorf("read %s: %w", specFile, err)
	}
	return spec, nil
}

// takeClaim writes a claim. It fails if there is one already.
func takeClaim(dir string, c claim) error {
	tmp, err := os.CreateTemp(dir, ".claim-*")
	if err != nil {
		return fmt.Errorf("claim %s: %w", dir, err)
	}
	defer os.Remove(tmp.Name())
	if err := fill(tmp, c); err != nil {
		return fmt.Errorf("claim %s: %w", dir, err)
	}
	if err := os.Link(tmp.Name(), filepath.Join(dir, claimFile)); err != nil {
		return fmt.Errorf("claim %s: %w", dir, err)
	}
	return atomicfile.SyncDir(dir)
}

func readClaim(dir string) (claim, error) {
	var c claim
	data, err := stagefile.ReadFile(filepath.Join(dir, claimFile))
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("launcher: %s: %w", filepath.Join(dir, claimFile), err)
	}
	return c, nil
}

func readExit(dir string) (Exit, bool, error) {
	var e Exit
	data, err := stagefile.ReadFile(filepath.Join(dir, exitFile))
	if errors.Is(err, fs.ErrNotExist) {
		return e, false, nil
	}
	if err != nil {
		return e, false, fmt.Errorf("launcher: exit record: %w", err)
	}
	if err := json.Unmarshal(data, &e); err != nil {
		return e, false, fmt.Errorf("launcher: exit record in %s: %w", dir, err)
	}
	return e, true, nil
}

func writeJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err == nil {
		err = atomicfile.WriteFile(path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("launcher: write %s: %w", path, err)
	}
	return nil
}

func fill(f *os.File, v any) error {
	err := json.NewEncoder(f).Encode(v)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
