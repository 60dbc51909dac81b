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

// readRecord reads a JSON file, which a command may have replaced by anything.
func readRecord[T any](dir, name string) (v T, err error) {
	data, err := stagefile.ReadFile(filepath.Join(dir, name))
	if err == nil {
		err = json.Unmarshal(data, &v)
	}
	if err != nil {
		return v, fmt.Errorf("launcher: read %s in %s: %w", name, dir, err)
	}
	return v, nil
}

func readSpec(dir string) (Spec, error) { return readRecord[Spec](dir, specFile) }

// takeClaim writes a claim. It fails if there is one already.
func takeClaim(dir string, c claim) error {
	if err := atomicfile.CreateRecord(filepath.Join(dir, claimFile), c); err != nil {
		return fmt.Errorf("claim %s: %w", dir, err)
	}
	return nil
}

func readClaim(dir string) (claim, error) { return readRecord[claim](dir, claimFile) }

func readExit(dir string) (Exit, bool, error) {
	e, err := readRecord[Exit](dir, exitFile)
	if errors.Is(err, fs.ErrNotExist) {
		return e, false, nil
	}
	return e, err == nil, err
}
