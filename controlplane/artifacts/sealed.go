package artifacts

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/tunemesh/tunemesh/api/transfer"
)

// AnySize makes an upload URL accept content of any size. Otherwise the URL accepts only the given number of
// bytes. The hash alone does not ensure that: whoever announces it can lie about the size.
const AnySize = -1

// PresignSealedPut returns a URL for writing content of at most 5 GiB with a known SHA-256 (hex).
// The signature covers the hash, so the store accepts nothing else. The client must send the
// headers that transfer.Seal adds.
func (s *Store) PresignSealedPut(ctx context.Context, bucket, key, sum string, size int64) (string, error) {
	return s.sealPut(ctx, s.signer, bucket, key, sum, size)
}

func (s *Store) sealPut(ctx context.Context, signer *minio.Client, bucket, key, sum string, size int64) (string, error) {
	return presignUpload(ctx, signer, bucket, key, s.lifetime(ctx), url.Values{}, sum, size, transfer.HeaderChecksum, transfer.HeaderSHA256)
}

// presignUpload makes every upload URL. Its signature covers the named headers of package transfer.
func presignUpload(ctx context.Context, signer *minio.Client, bucket, key string, lifetime time.Duration, query url.Values,
	sum string, size int64, headers ...string) (string, error) {
	if !s3utils.IsAmazonEndpoint(*signer.EndpointURL()) { // Amazon refuses unsigned headers itself
		headers = append(headers, transfer.HeaderNoCopy)
	}
	h, err := transfer.SealHeaders(sum, headers...)
	var u *url.URL
	if err == nil {
		// Stores disagree on whether a length of 0 is part of the signature, and its hash says as much.
		if size != AnySize && sum != sumOfBytes(nil) {
			h.Set("Content-Length", strconv.FormatInt(size, 10))
		}
		u, err = signer.PresignHeader(ctx, http.MethodPut, bucket, key, lifetime, query, h)
	}
	if err != nil {
		return "", fmt.Errorf("artifacts: presign PUT %s/%s: %w", bucket, key, err)
	}
	return u.String(), nil
}

// hexOf converts a SHA-256 from the base64 of S3's checksums to hex. It returns "" for anything else.
func hexOf(checksum string) string {
	raw, err := base64.StdEncoding.DecodeString(checksum)
	if err != nil || len(raw) != 32 {
		return ""
	}
	return hex.EncodeToString(raw)
}
