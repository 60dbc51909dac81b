package accounts

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// deviceMarks has api.Login.Device for each server. They have their own file, because they are needed
// when there is no login any more.
type deviceMarks map[string]string

func marksPath(contextPath string) string {
	return filepath.Join(filepath.Dir(contextPath), "devices.json")
}

// loadMarks returns no marks if the file is missing or damaged: a login works without them.
func loadMarks(contextPath string) deviceMarks {
	var marks deviceMarks
	data, err := os.ReadFile(marksPath(contextPath))
	if err != nil || json.Unmarshal(data, &marks) != nil || marks == nil {
		return deviceMarks{}
	}
	return marks
}

// of returns the mark that one of the servers of a cluster has issued, or "".
func (m deviceMarks) of(servers []string) string {
	for _, server := range servers {
		if m[server] != "" {
			return m[server]
		}
	}
	return ""
}

func saveMark(contextPath string, servers []string, mark string) error {
	if mark == "" {
		return nil
	}
	marks := loadMarks(contextPath)
	for _, server := range servers {
		marks[server] = mark
	}
	data, err := json.MarshalIndent(marks, "", "  ")
	if err == nil {
		err = atomicfile.WriteFile(marksPath(contextPath), append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save that this machine has logged in: %w", err)
	}
	return nil
}
