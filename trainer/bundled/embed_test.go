package bundled_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/importer"
)

// The constants match what an import of the same files finds.
func TestTheConstantsOfTheBundledModelAreCorrect(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "mini"), bundled.Mini()); err != nil {
		t.Fatal(err)
	}
	found, err := importer.Import(t.Context(), filepath.Join(dir, "mini"), filepath.Join(dir, "out"), importer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if found.Parameters != bundled.MiniParameters || found.License != bundled.MiniLicense {
		t.Errorf("the model has %d parameters and the license %q", found.Parameters, found.License)
	}
}
