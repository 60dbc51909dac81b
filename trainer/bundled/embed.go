// Package bundled embeds the bundled base model. Its model card is
// tunemesh-mini/README.md.
package bundled

import (
	"embed"
	"io/fs"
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
