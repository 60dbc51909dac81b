package transfer

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"strings"
)

// Headers that the signature of an upload URL may cover (Amazon S3 API reference: PutObject,
// UploadPart and CopyObject).
const (
	// HeaderChecksum makes the store verify the body.
	HeaderChecksum = "x-amz-checksum-sha256"
	// HeaderSHA256 is kept as metadata of the object.
	HeaderSHA256 = "x-amz-meta-sha256"
	// HeaderNoCopy is a condition for copies that never holds. MinIO and SeaweedFS obey an unsigned
	// x-amz-copy-source, so without it an upload URL could fetch any object of the store.
	HeaderNoCopy = "x-amz-copy-source-if-match"
)

// SealHeaders returns the named headers for content with this SHA-256 (hex). It ignores other
// names.
func SealHeaders(sum string, names ...string) (http.Header, error) {
	h := http.Header{}
	for _, name := range names {
		switch name {
		case HeaderChecksum:
			raw, err := hex.DecodeString(sum)
			if err != nil || len(raw) != sha256.Size {
				return nil, fmt.Errorf("invalid SHA-256 %q: want 64 hex digits", sum)
			}
			h.Set(name, base64.StdEncoding.EncodeToString(raw))
		case HeaderSHA256:
			h.Set(name, sum)
		case HeaderNoCopy:
			h.Set(name, "never")
		}
	}
	return h, nil
}

// Seal adds the headers that the request's presigned URL requires.
func Seal(req *http.Request, sum string) error {
	h, err := SealHeaders(sum, strings.Split(req.URL.Query().Get("X-Amz-SignedHeaders"), ";")...)
	maps.Copy(req.Header, h)
	return err
}
