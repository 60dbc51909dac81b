// Package bundled embeds the bundled base model. Its model card is
// tunemesh-mini/README.md.
package bundled

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// MiniName is the name of the bundled model in a mesh.
const MiniName = "tunemesh-mini"

// Facts about the bundled model; a test compares them with its files.
const (
	MiniParameters = 3_148_224
	MiniLicense    = "apache-2.0"
)

//go:embed tunemesh-mini
var files embed.FS

// Mini returns the bundled model's folder in Hugging Face layout.
func Mini() fs.FS {
	mini, err := fs.Sub(files, MiniName)
	if err != nil {
		panic(err) // the folder is named in the line above
	}
	return mini
}

// Unpack copies the bundled model to a new temporary folder, which the caller must remove. The weights are 98 % of
// its size, and only training and inference need them.
func Unpack(withWeights bool) (dir string, err error) {
	if dir, err = os.MkdirTemp("", "tunemesh-mini-"); err != nil {
		return "", err
	}
	err = fs.WalkDir(Mini(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !withWeights && strings.HasSuffix(name, ".safetensors") {
			return err
		}
		data, err := fs.ReadFile(Mini(), name)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, name), data, 0o644)
	})
	if err != nil {
		return "", errors.Join(fmt.Errorf("unpack the bundled model: %w", err), os.RemoveAll(dir))
	}
	return dir, nil
}
