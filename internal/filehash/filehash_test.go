package filehash_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/internal/filehash"
)

func TestAFileIsHashedUnlessItsContextHasEnded(t *testing.T) {
	const want = "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0" // FIPS 180-2, appendix B.3
	path := filepath.Join(t.TempDir(), "a")
	if _, _, err := filehash.Of(t.Context(), path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.WriteFile(path, []byte(strings.Repeat("a", 1e6)), 0o600); err != nil {
		t.Fatal(err)
	}
	if sum, size, err := filehash.Of(t.Context(), path); sum != want || size != 1e6 || err != nil {
		t.Errorf("%s of %d bytes, %v", sum, size, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := filehash.Of(ctx, path); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end of the context: %v", err)
	}
}
