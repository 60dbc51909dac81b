package artifacts

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/minio/minio-go/v7"
)

// Headers that a client must send with a sealed URL. The store checks the content against the
// first one (Amazon S3 API reference, PutObject and UploadPart). The second is stored as
// metadata, which Verify reads.
const (
	headerChecksum = "x-amz-checksum-sha256"
	headerSHA256   = "x-amz-meta-sha256"
)

// PresignSealedPut returns a URL for writing content of at most 5 GiB with a known SHA-256 (hex).
// The signature covers the hash, so the store accepts nothing else. The client must send the
// headers named in X-Amz-SignedHeaders.
func (s *Store) PresignSealedPut(ctx context.Context, bucket, key, sum string) (string, error) {
	return s.sealPut(ctx, s.signer, bucket, key, sum)
}

func (s *Store) sealPut(ctx context.Context, signer *minio.Client, bucket, key, sum string) (string, error) {
	checksum, err := base64Of(sum)
	if err != nil {
		return "", fmt.Errorf("artifacts: presign PUT %s/%s: %w", bucket, key, err)
	}
	h := http.Header{}
	h.Set(headerChecksum, checksum)
	h.Set(headerSHA256, sum)
	sealSize(ctx, h, sum)
	u, err := signer.PresignHeader(ctx, http.MethodPut, bucket, key, s.lifetime(ctx), url.Values{}, h)
	if err != nil {
		return "", fmt.Errorf("artifacts: presign PUT %s/%s: %w", bucket, key, err)
	}
	return u.String(), nil
}

type sizeKey struct{}

// WithLinkSize makes the sealed URLs that are made with this context accept only so many bytes. The hash
// alone does not: whoever announces it can lie about the size.
func WithLinkSize(ctx context.Context, size int64) context.Context {
	return context.WithValue(ctx, sizeKey{}, size)
}

func sealSize(ctx context.Context, h http.Header, sum string) {
	// Stores disagree on whether a length of 0 is part of the signature, and its hash says as much.
	if size, ok := ctx.Value(sizeKey{}).(int64); ok && sum != sumOfBytes(nil) {
		h.Set("Content-Length", strconv.FormatInt(size, 10))
	}
}

// base64Of converts a SHA-256 from hex to base64, as S3's checksum headers need it.
func base64Of(sum string) (string, error) {
	raw, err := hex.DecodeString(sum)
	if err != nil || len(raw) != 32 {
		return "", fmt.Errorf("invalid SHA-256 %q: want 64 hex digits", sum)
	}
	return base64.StdEncoding.EncodeToString(raw), nil
}

// hexOf reverses base64Of. It returns "" for anything that is not a SHA-256.
func hexOf(checksum string) string {
	raw, err := base64.StdEncoding.DecodeString(checksum)
	if err != nil || len(raw) != 32 {
		return ""
	}
	return hex.EncodeToString(raw)
}
