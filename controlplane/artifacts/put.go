package artifacts

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/filehash"
)

const (
	// partSize is the size of upload parts in bytes. An upload keeps one part in memory; 10,000
	// parts allow 160 GiB.
	partSize = 16 << 20
	// putTries is how often one part is sent. The pauses add up to 1.5 s, because a request or a
	// loop with its own retries waits for the result.
	putTries = 6
	// cleanupTime limits the cleanup after a failed upload.
	cleanupTime = 20 * time.Second
)

// PutFile uploads a local file and sets its SHA-256 as metadata. It returns transfer.ErrChanged
// and stores nothing if the file changes meanwhile.
func (s *Store) PutFile(ctx context.Context, bucket, key, file string) (api.Artifact, error) {
	f, err := os.Open(file)
	if err != nil {
		return api.Artifact{}, fmt.Errorf("artifacts: upload %s: %w", key, err)
	}
	defer f.Close()
	sum, size, err := filehash.Read(ctx, f)
	if err != nil {
		return api.Artifact{}, fmt.Errorf("artifacts: upload %s: %w", key, err)
	}
	return s.put(ctx, bucket, key, io.NewSectionReader(f, 0, size), size, sum)
}

// PutBytes uploads data and sets its SHA-256 as metadata.
func (s *Store) PutBytes(ctx context.Context, bucket, key string, data []byte) (api.Artifact, error) {
	return s.put(ctx, bucket, key, bytes.NewReader(data), int64(len(data)), sumOfBytes(data))
}

func sumOfBytes(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// put stores the content of r, which it reads once. size is -1 and sum is empty if they are not
// known. Like an agent, it sends each part to a sealed URL, so the store verifies its SHA-256.
//
// It does not use minio-go's PutObject, which rewinds the reader for a retry while the previous
// request may still be reading from it.
func (s *Store) put(ctx context.Context, bucket, key string, r io.Reader, size int64, sum string) (a api.Artifact, err error) {
	a = api.Artifact{Name: key, Bucket: bucket, Key: key}
	var upload string // the ID of the multipart upload, once there is one
	defer func() {
		if err == nil {
			return
		}
		err = fmt.Errorf("artifacts: upload %s/%s: %w", bucket, key, err)
		if upload != "" {
			clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
			defer cancel()
			_ = s.AbortMultipart(clean, bucket, key, upload)
		}
	}()
	room := int64(partSize)
	if size >= 0 {
		room = min(size, partSize)
	}
	part, whole := bytes.NewBuffer(make([]byte, 0, room+bytes.MinRead)), sha256.New()
	for number := 1; ; number++ {
		part.Reset()
		n, err := part.ReadFrom(io.LimitReader(r, partSize))
		if err != nil {
			return a, err
		}
		whole.Write(part.Bytes())
		a.Size, a.SHA256 = a.Size+n, hex.EncodeToString(whole.Sum(nil))
		last := n < partSize
		switch {
		case last && size >= 0 && a.Size != size:
			return a, &SizeError{Declared: size, Got: a.Size}
		case last && sum != "" && a.SHA256 != sum:
			return a, transfer.ErrChanged
		case last && number == 1:
			return a, s.send(ctx, part.Bytes(), a.SHA256, func(ctx context.Context) (string, error) {
				return s.sealPut(ctx, s.s3, bucket, key, a.SHA256, AnySize)
			})
		case number == 1:
			if upload, err = s.newUpload(ctx, bucket, key, sum); err != nil {
				return a, err
			}
		}
		if n > 0 {
			p := api.UploadPart{Number: number, Size: n, SHA256: sumOfBytes(part.Bytes())}
			if err := s.send(ctx, part.Bytes(), p.SHA256, func(ctx context.Context) (string, error) {
				return s.sealPart(ctx, s.s3, bucket, key, upload, p, AnySize)
			}); err != nil {
				return a, err
			}
		}
		if last {
			return a, s.CompleteMultipart(ctx, bucket, key, upload, a.Size, sum)
		}
	}
}

// send uploads data with the given SHA-256 to the URL that presign returns.
func (s *Store) send(ctx context.Context, data []byte, sum string, presign func(context.Context) (string, error)) error {
	link, err := presign(ctx)
	if err != nil {
		return err
	}
	client := transfer.Client{
		HTTP:        &http.Client{Transport: s.transport},
		UploadTries: putTries,
		Backoff:     func(n int) time.Duration { return 50 * time.Millisecond << n },
	}
	return client.Send(ctx, transfer.Piece{From: bytes.NewReader(data), Size: int64(len(data)), SHA256: sum}, link, presign)
}

// bodyCopier gives each of minio-go's requests its own copy of the body, because minio-go rewinds
// the original for a retry while net/http may still be reading it. The bodies are short XML
// documents, such as the list of an upload's parts.
type bodyCopier struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (c bodyCopier) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return c.next.RoundTrip(r)
	}
	data, err := io.ReadAll(r.Body)
	_ = r.Body.Close()
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Body, r.GetBody = io.NopCloser(bytes.NewReader(data)), nil
	return c.next.RoundTrip(r)
}
