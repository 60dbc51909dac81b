package ollama

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tunemesh/tunemesh/internal/filehash"
)

// Model is a model in the store.
type Model struct {
	Name     string // "smollm2:135m"
	Path     string // of the GGUF file
	SHA256   string
	Size     int64
	Template string // a Go template; "" if there is none
	System   string // Ollama's default system message
	License  string // the text
}

// Media types of layers.
const (
	layerModel     = "application/vnd.ollama.image.model"
	layerTemplate  = "application/vnd.ollama.image.template"
	layerSystem    = "application/vnd.ollama.image.system"
	layerLicense   = "application/vnd.ollama.image.license"
	layerAdapter   = "application/vnd.ollama.image.adapter"
	layerProjector = "application/vnd.ollama.image.projector"
)

// maxText is the maximum size of manifests and text layers.
const maxText = 4 << 20

type manifest struct {
	Layers []layer `json:"layers"`
}

type layer struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int64  `json:"size"`
}

var (
	namePart = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$`)
	digest   = regexp.MustCompile(`^sha256:([0-9a-f]{64})$`)
)

// Find finds "ollama:NAME", "ollama:NAME:TAG", "ollama:OWNER/NAME:TAG" or
// "ollama:HOST/OWNER/NAME:TAG" in the first store that has it, and verifies the hash of the
// model's file.
func Find(ctx context.Context, stores []string, source string) (Model, error) {
	m, err := find(ctx, stores, strings.TrimPrefix(source, "ollama:"))
	if err != nil {
		return m, fmt.Errorf("ollama: %w", err)
	}
	return m, nil
}

func find(ctx context.Context, stores []string, name string) (Model, error) {
	path, tag, tagged := strings.Cut(name, ":")
	if !tagged {
		tag = "latest"
	}
	parts := append(strings.Split(path, "/"), tag)
	for _, p := range parts {
		if !namePart.MatchString(p) || len(parts) > 4 {
			return Model{}, fmt.Errorf("%q is not NAME or NAME:TAG", name)
		}
	}
	m := Model{Name: path + ":" + tag}
	defaults := []string{"registry.ollama.ai", "library"}
	parts = append(defaults[:4-len(parts)], parts...)
	dir, file, raw, err := findManifest(stores, m.Name, filepath.Join(parts...))
	if err != nil {
		return m, err
	}
	var list manifest
	if err := json.Unmarshal(raw, &list); err != nil {
		return m, fmt.Errorf("the manifest %s is damaged (%w); fetch the model again with: ollama pull %s", file, err, m.Name)
	}
	for _, l := range list.Layers {
		if err := m.add(ctx, dir, l); err != nil {
			return m, fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	if m.Path == "" {
		return m, fmt.Errorf("%s has no model layer, so it is a cloud model without weights on this machine; choose another model", m.Name)
	}
	return m, nil
}

// add adds the content of a layer to the model.
func (m *Model) add(ctx context.Context, dir string, l layer) error {
	d := digest.FindStringSubmatch(l.Digest)
	if d == nil {
		return fmt.Errorf("invalid digest %q in the manifest", l.Digest)
	}
	path := filepath.Join(dir, "blobs", "sha256-"+d[1])
	switch l.MediaType {
	case layerAdapter:
		return errors.New("adapters cannot be imported: import its base model and tune that")
	case layerProjector:
		return errors.New("models with image input are not supported: choose a text-only model")
	case layerModel:
		if m.Path != "" {
			return errors.New("models with several model layers are not supported: choose another model")
		}
		m.Path, m.SHA256, m.Size = path, d[1], l.Size
		return explainDenied(dir, verify(ctx, path, d[1], l.Size))
	}
	into := map[string]*string{layerTemplate: &m.Template, layerSystem: &m.System, layerLicense: &m.License}[l.MediaType]
	if into == nil { // other layers, such as sampling parameters
		return nil
	}
	text, err := readText(path)
	*into += string(text)
	return explainDenied(dir, err)
}

// verify checks the size and hash of the model's file.
func verify(ctx context.Context, path, want string, size int64) error {
	switch sum, n, err := filehash.Of(ctx, path); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the model's file %s is missing; fetch it again with ollama pull", path)
	case err != nil:
		return fmt.Errorf("the model's file: %w", err)
	case n != size || sum != want:
		return fmt.Errorf("the model's file %s is damaged; fetch it again with ollama pull", path)
	}
	return nil
}

func readText(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxText+1))
	if err == nil && len(data) > maxText {
		err = fmt.Errorf("%s is larger than %d MiB", path, maxText>>20)
	}
	return data, err
}
