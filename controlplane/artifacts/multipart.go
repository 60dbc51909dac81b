package artifacts

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// ErrNoUpload is returned when a multipart upload does not exist or no longer exists.
var ErrNoUpload = errors.New("no such multipart upload")

// checkUploadID returns ErrNoUpload for an ID that could be a path to another folder. Clients send
// these IDs, and stores that keep objects in folders have deleted whatever such a path names.
func checkUploadID(id string) error {
	for segment := range strings.SplitSeq(id, "/") {
		if strings.Trim(segment, ". ") == "" || strings.ContainsAny(segment, `\%`) {
			return fmt.Errorf("artifacts: invalid upload ID %.100q: %w", id, ErrNoUpload)
		}
	}
	return nil
}

// IncompleteError is returned when a multipart upload lacks parts or has wrong ones.
type IncompleteError struct{ Reason string }

func (e *IncompleteError) Error() string { return "the multipart upload is incomplete: " + e.Reason }

// BeginMultipart starts a multipart upload, with the object's SHA-256 as metadata, or continues
// the one with the given ID and returns its stored parts. It aborts other uploads of the key,
// since only one agent sends an attempt's file. It returns Done if the object is stored
// already.
func (s *Store) BeginMultipart(ctx context.Context, bucket, key, id string, size int64, sum string) (m api.Multipart, err error) {
	m.UploadID = id
	if done, err := s.stored(ctx, bucket, key, size, sum); err != nil || done {
		m.Done = done
		return m, err
	}
	if id != "" {
		m.Parts, err = s.parts(ctx, bucket, key, id)
		if !errors.Is(err, ErrNoUpload) {
			return m, err
		}
	}
	if err := s.AbortMultipart(ctx, bucket, key, ""); err != nil {
		return m, err
	}
	m.UploadID, err = s.newUpload(ctx, bucket, key, sum)
	return m, err
}

func (s *Store) newUpload(ctx context.Context, bucket, key, sum string) (id string, err error) {
	opts := minio.PutObjectOptions{UserMetadata: map[string]string{"X-Amz-Checksum-Algorithm": "SHA256"}}
	if sum != "" {
		opts.UserMetadata[metaSHA256] = sum
	}
	if id, err = (minio.Core{Client: s.s3}).NewMultipartUpload(ctx, bucket, key, opts); err != nil {
		return "", fmt.Errorf("artifacts: begin upload of %s/%s: %w", bucket, key, err)
	}
	return id, nil
}

// stored reports whether an object exists with this size and SHA-256.
func (s *Store) stored(ctx context.Context, bucket, key string, size int64, sum string) (bool, error) {
	info, err := s.s3.StatObject(ctx, bucket, key, minio.StatObjectOptions{})
	switch {
	case notFound(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("artifacts: stat %s/%s: %w", bucket, key, err)
	}
	return info.Size == size && info.UserMetadata[metaSHA256] == sum, nil
}

// PresignPart returns a URL that accepts only the part with this SHA-256. For size, see AnySize.
func (s *Store) PresignPart(ctx context.Context, bucket, key, id string, part api.UploadPart, size int64) (string, error) {
	if err := checkUploadID(id); err != nil {
		return "", err
	}
	return s.sealPart(ctx, s.signer, bucket, key, id, part, size)
}

func (s *Store) sealPart(ctx context.Context, signer *minio.Client,
	bucket, key, id string, part api.UploadPart, size int64) (string, error) {
	query := url.Values{"partNumber": {strconv.Itoa(part.Number)}, "uploadId": {id}}
	return presignUpload(ctx, signer, bucket, key, s.lifetime(ctx), query, part.SHA256, size, transfer.HeaderChecksum)
}

// CompleteMultipart joins the stored parts into one object of size bytes. It returns an
// *IncompleteError if parts are missing and ErrNoUpload if the upload does not exist. It is
// idempotent.
func (s *Store) CompleteMultipart(ctx context.Context, bucket, key, id string, size int64, sum string) error {
	parts, err := s.listParts(ctx, bucket, key, id)
	if errors.Is(err, ErrNoUpload) {
		if done, err := s.stored(ctx, bucket, key, size, sum); err != nil || done {
			return err
		}
	}
	if err != nil {
		return err
	}
	var total int64
	list := make([]minio.CompletePart, len(parts))
	for i, p := range parts {
		if p.PartNumber != i+1 {
			return &IncompleteError{fmt.Sprintf("part %d is missing", i+1)}
		}
		total += p.Size
		list[i] = minio.CompletePart{PartNumber: p.PartNumber, ETag: p.ETag, ChecksumSHA256: p.ChecksumSHA256}
	}
	if total != size {
		return &IncompleteError{fmt.Sprintf("the %d parts have %d bytes in total, want %d", len(parts), total, size)}
	}
	_, err = minio.Core{Client: s.s3}.CompleteMultipartUpload(ctx, bucket, key, id, list, minio.PutObjectOptions{})
	if err != nil {
		switch minio.ToErrorResponse(err).Code {
		case "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "NoSuchUpload":
			if done, statErr := s.stored(ctx, bucket, key, size, sum); statErr == nil && done {
				return nil // an earlier response was lost
			}
			return &IncompleteError{err.Error()}
		}
		return fmt.Errorf("artifacts: complete %s/%s: %w", bucket, key, err)
	}
	return s.awaitObject(ctx, bucket, key, size, sum)
}

// maxJoin is how long joining the parts of an upload may take.
const maxJoin = 5 * time.Minute

// awaitObject waits until a completed upload is an object. When two clients complete the same
// upload, versitygw reports success to the second one while it still joins the parts for the first.
func (s *Store) awaitObject(ctx context.Context, bucket, key string, size int64, sum string) error {
	deadline := time.Now().Add(maxJoin)
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		done, err := s.stored(ctx, bucket, key, size, sum)
		if err != nil || done {
			return err
		}
		if time.Now().After(deadline) {
			return &IncompleteError{"the object store has not joined the parts"}
		}
		if err := wait.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// AbortMultipart aborts the upload with this ID, or all uploads of the key if id is empty.
func (s *Store) AbortMultipart(ctx context.Context, bucket, key, id string) error {
	core := minio.Core{Client: s.s3}
	ids := []string{id}
	if id == "" {
		var err error
		if ids, err = s.uploadsOf(ctx, bucket, key); err != nil {
			return err
		}
	} else if checkUploadID(id) != nil {
		return nil // as for any other upload that does not exist
	}
	for _, id := range ids {
		if err := core.AbortMultipartUpload(ctx, bucket, key, id); err != nil && !noUpload(err) {
			return fmt.Errorf("artifacts: abort upload of %s/%s: %w", bucket, key, err)
		}
	}
	return nil
}

// parts returns the stored parts of an upload whose SHA-256 is known.
func (s *Store) parts(ctx context.Context, bucket, key, id string) ([]api.UploadPart, error) {
	list, err := s.listParts(ctx, bucket, key, id)
	if err != nil {
		return nil, err
	}
	out := make([]api.UploadPart, 0, len(list))
	for _, p := range list {
		if sum := hexOf(p.ChecksumSHA256); sum != "" {
			out = append(out, api.UploadPart{Number: p.PartNumber, Size: p.Size, SHA256: sum})
		}
	}
	return out, nil
}

func (s *Store) listParts(ctx context.Context, bucket, key, id string) ([]minio.ObjectPart, error) {
	if err := checkUploadID(id); err != nil {
		return nil, err
	}
	core, marker := minio.Core{Client: s.s3}, 0
	var out []minio.ObjectPart
	for {
		page, err := core.ListObjectParts(ctx, bucket, key, id, marker, 1000)
		if noUpload(err) {
			return nil, fmt.Errorf("artifacts: upload of %s/%s: %w", bucket, key, ErrNoUpload)
		}
		if err != nil {
			return nil, fmt.Errorf("artifacts: list parts of %s/%s: %w", bucket, key, err)
		}
		out = append(out, page.ObjectParts...)
		if !page.IsTruncated || page.NextPartNumberMarker <= marker {
			return out, nil
		}
		marker = page.NextPartNumberMarker
	}
}

func noUpload(err error) bool {
	return err != nil && minio.ToErrorResponse(err).Code == "NoSuchUpload"
}

// SweepUploads aborts abandoned multipart uploads of attempts and base models that started
// longer than age ago. live reports whether the attempt with a fence still runs. Killed senders
// leave such uploads behind, and their parts use space that no object listing shows. It returns
// the number of aborted uploads.
func (s *Store) SweepUploads(ctx context.Context, age time.Duration, live func(fence uint64) bool) (int, error) {
	before := time.Now().Add(-age)
	var faults []error
	count := 0
	for _, bucket := range api.Buckets {
		for u := range s.s3.ListIncompleteUploads(ctx, bucket, "", true) {
			if u.Err != nil {
				faults = append(faults, u.Err)
				break
			}
			fence, ours := fenceOf(bucket, u.Key)
			if ours && live(fence) || !ours && !isBlob(bucket, u.Key) || u.Initiated.After(before) {
				continue
			}
			err := s.AbortMultipart(ctx, bucket, u.Key, u.UploadID)
			if err == nil {
				count++
			}
			faults = append(faults, err)
		}
	}
	if err := errors.Join(faults...); err != nil {
		return count, fmt.Errorf("artifacts: sweep uploads: %w", err)
	}
	return count, nil
}
