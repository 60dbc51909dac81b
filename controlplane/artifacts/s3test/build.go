package s3test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// program is the package of the store's program.
const program = "github.com/tunemesh/tunemesh/controlplane/artifacts/s3test/store"

// otherStore is the variable that runs the tests with minio or garage instead of the embedded store.
const otherStore = "TUNEMESH_TEST_STORE"

// Command returns the command that starts the store's process.
func Command() []string {
	if other := os.Getenv(otherStore); other != "" {
		return []string{filepath.Join(root(), "controlplane", "artifacts", "s3test", "other-store.sh"), other}
	}
	return []string{build()}
}

// root returns the root of the repository.
func root() string {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		panic(fmt.Sprintf("s3test: find the module: %v", err))
	}
	return filepath.Dir(strings.TrimSpace(string(out)))
}

// build builds the store's program into .cache/test at the root of the repository. Go leaves
// the file alone if it is up to date. Test binaries run side by side, so they take turns.
var build = sync.OnceValue(func() string {
	dir := filepath.Join(root(), ".cache", "test")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		panic(fmt.Sprintf("s3test: %v", err))
	}
	unlock, err := lock(filepath.Join(dir, "object-store.lock"))
	if err != nil {
		panic(fmt.Sprintf("s3test: %v", err))
	}
	defer unlock()
	path := filepath.Join(dir, "object-store")
	if out, err := exec.Command("go", "build", "-o", path, program).CombinedOutput(); err != nil {
		panic(fmt.Sprintf("s3test: build the object store: %v\n%s", err, out))
	}
	return path
})
