package nodeagent

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// sentFiles records what an attempt has uploaded, so that the agent can continue after a
// restart. The file may be out of date. The control plane checks that all files exist before it
// accepts a report.
type sentFiles struct {
	path string

	mu    sync.Mutex
	files map[string]sentFile // by checkpoint, place and name
	dirty bool
	saved time.Time
}

type sentFile struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// UploadID is the ID of a multipart upload that has started.
	UploadID string `json:"upload_id,omitempty"`
	// Stored is where the file is stored, once it is.
	Stored *api.Artifact `json:"stored,omitempty"`
}

// sentEvery is the minimum time between two writes after complete files. A file that is missing
// from the record is sent again.
const sentEvery = 500 * time.Millisecond

func loadSent(path string) *sentFiles {
	s := &sentFiles{path: path}
	if data, err := stagefile.ReadFile(path); err != nil || json.Unmarshal(data, &s.files) != nil || s.files == nil {
		s.files = map[string]sentFile{} // send everything again
	}
	return s
}

func sentKey(checkpoint string, f api.UploadFile) string {
	return checkpoint + "\x00" + f.Place + "\x00" + f.Name
}

func (s *sentFiles) find(checkpoint string, f api.UploadFile) (sentFile, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	have, ok := s.files[sentKey(checkpoint, f)]
	return have, ok && have.Size == f.Size && have.SHA256 == f.SHA256
}

// stored returns where a file was stored, if it was.
func (s *sentFiles) stored(checkpoint string, f api.UploadFile) (api.Artifact, bool) {
	have, ok := s.find(checkpoint, f)
	if !ok || have.Stored == nil {
		return api.Artifact{}, false
	}
	return *have.Stored, true
}

// begun returns the ID of a file's multipart upload, or "" if there is none.
func (s *sentFiles) begun(checkpoint string, f api.UploadFile) string {
	have, ok := s.find(checkpoint, f)
	if !ok {
		return ""
	}
	return have.UploadID
}

// begin saves the ID of a multipart upload before its first part is sent.
func (s *sentFiles) begin(checkpoint string, f api.UploadFile, id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[sentKey(checkpoint, f)] = sentFile{Size: f.Size, SHA256: f.SHA256, UploadID: id}
	return s.saveLocked()
}

// keep records that a file is stored.
func (s *sentFiles) keep(checkpoint string, f api.UploadFile, at api.Artifact) error {
	_ = failpoint.At(failpoint.AfterFileUploaded)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[sentKey(checkpoint, f)] = sentFile{Size: f.Size, SHA256: f.SHA256, Stored: &at}
	s.dirty = true
	if time.Since(s.saved) < sentEvery {
		return nil
	}
	return s.saveLocked()
}

// forget deletes the records of a checkpoint's files, or of the artifacts if checkpoint is
// empty.
func (s *sentFiles) forget(checkpoint string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.files {
		if strings.HasPrefix(key, checkpoint+"\x00") {
			delete(s.files, key)
			s.dirty = true
		}
	}
	return s.flushLocked()
}

// flush saves all changes to disk.
func (s *sentFiles) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flushLocked()
}

func (s *sentFiles) flushLocked() error {
	if !s.dirty {
		return nil
	}
	return s.saveLocked()
}

func (s *sentFiles) saveLocked() error {
	data, err := json.Marshal(s.files)
	if err == nil {
		err = atomicfile.WriteFile(s.path, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("nodeagent: list of sent files: %w", err)
	}
	s.dirty, s.saved = false, time.Now()
	return nil
}
