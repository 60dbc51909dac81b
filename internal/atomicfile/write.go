package atomicfile

import (
	"encoding/json"
	"errors"
	"io/fs"
)

// WriteFile replaces the file path with data. Once it returns nil the new content survives
// a power cut; until then the old content stays. The folder must exist.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	f, err := Create(path, mode)
	if err != nil {
		return err
	}
	defer f.Abort()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Commit()
}

// WriteJSON writes v as indented JSON that everyone may read.
func WriteJSON(path string, v any) error {
	f, err := Create(path, 0o644)
	if err != nil {
		return err
	}
	defer f.Abort()
	e := json.NewEncoder(f)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return errors.Join(e.Encode(v), f.Commit())
}
