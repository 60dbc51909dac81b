package hub

import (
	"context"
	"crypto/sha1" // for Git's blob ids; detects damage, not forgery
	"crypto/sha256"
	"fmt"
	"hash"
	"strconv"
	"strings"
)

func (f file) size() int64 {
	if f.LFS != nil {
		return f.LFS.Size
	}
	return f.Size
}

// sum returns the hub's checksum of a file and the hash function for it: SHA-256 for files in
// LFS, else Git's blob id. h is nil if the hub has no checksum.
func (f file) sum() (want string, h hash.Hash) {
	switch {
	case f.LFS != nil && sum256.MatchString(f.LFS.SHA256):
		return f.LFS.SHA256, sha256.New()
	case commit.MatchString(f.BlobID):
		h = sha1.New()
		fmt.Fprintf(h, "blob %d\x00", f.Size)
		return f.BlobID, h
	}
	return "", nil
}

// completeSums requests missing sizes and checksums; the file lists of some mirrors have none.
// Files in LFS have them in the header X-Linked-Etag, others in ETag.
func (d *download) completeSums(ctx context.Context, files []file) error {
	for i := range files {
		f := &files[i]
		if want, _ := f.sum(); want != "" {
			continue
		}
		err := d.retry(ctx, func() (bool, error) {
			h, err := d.head(ctx, d.url(f.Name))
			if err != nil {
				return false, err
			}
			if h.StatusCode >= 400 {
				return false, d.fault(h, d.source, f.Name)
			}
			tag, size := h.Header.Get("X-Linked-Etag"), h.Header.Get("X-Linked-Size")
			if tag == "" {
				tag, size = h.Header.Get("ETag"), h.Header.Get("Content-Length")
			}
			tag = strings.Trim(strings.TrimPrefix(tag, "W/"), `"`)
			n, err := strconv.ParseInt(size, 10, 64)
			if err != nil || n < 0 || !sum256.MatchString(tag) && !commit.MatchString(tag) {
				return false, &Error{Message: fmt.Sprintf("the hub has no size or checksum for %s", f.Name),
					Hint: "use another hub, or download the model with the hub's own tools and import the folder"}
			}
			f.Size, f.BlobID = n, tag
			if sum256.MatchString(tag) {
				f.LFS = &blob{SHA256: tag, Size: n}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
