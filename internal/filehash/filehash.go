// Package filehash computes the SHA-256 of files, in the lowercase hex that manifests use. It knows
// nothing about what the files are.
package filehash

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
)

// Of returns the SHA-256 of a file and its size in bytes. If ctx ends first, it returns the error of ctx.
func Of(ctx context.Context, path string) (sum string, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", 0, err
	}
	defer f.Close()
	return Read(ctx, f)
}

// Read is like Of, but hashes the rest of r.
func Read(ctx context.Context, r io.Reader) (sum string, size int64, err error) {
	h := sha256.New()
	if size, err = io.CopyBuffer(h, stoppable{ctx, r}, make([]byte, 256<<10)); err != nil {
		return "", size, err
	}
	return hex.EncodeToString(h.Sum(nil)), size, nil
}

// stoppable is a reader that fails once its context has ended.
type stoppable struct {
	ctx context.Context
	r   io.Reader
}

func (s stoppable) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	return s.r.Read(p)
}
