package artifacts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
)

const (
	// CopyLimit is the largest object that S3 copies in one call.
	CopyLimit = 5 << 30
	// metaSHA256 is the metadata key of an object's SHA-256, spelled as S3 returns it.
	metaSHA256 = "Sha256"
	Region     = "us-east-1"
)

// Config says how to reach the object store.
type Config struct {
	Endpoint  string // host:port
	Secure    bool   // https
	AccessKey string
	SecretKey string
	// Public is the host:port in presigned URLs; empty means Endpoint.
	Public string
	// URLTTL is how long presigned URLs are valid; 0 means 12 hours. S3 allows at most 7 days.
	URLTTL time.Duration
}

// Store reads and writes the object store. It is safe for concurrent use.
type Store struct {
	s3        *minio.Client
	signer    *minio.Client
	ttl       time.Duration
	transport *http.Transport
	joining   sync.Mutex // held while looking for an upload to join
}

// Open calls New and Prepare.
func Open(ctx context.Context, c Config) (*Store, error) {
	s, err := New(c)
	if err != nil {
		return nil, err
	}
	if err := s.Prepare(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// New returns a Store without contacting the object store.
func New(c Config) (*Store, error) {
	transport := &http.Transport{
		MaxIdleConnsPerHost:   32,
		IdleConnTimeout:       60 * time.Second,
		ResponseHeaderTimeout: 2 * time.Minute, // completing a large upload takes a while
		TLSHandshakeTimeout:   10 * time.Second,
		DisableCompression:    true,
	}
	s3, err := connect(c.Endpoint, c, transport)
	if err != nil {
		return nil, err
	}
	signer := s3
	if c.Public != "" && c.Public != c.Endpoint {
		if signer, err = connect(c.Public, c, transport); err != nil {
			return nil, err
		}
	}
	s := &Store{s3: s3, signer: signer, ttl: c.URLTTL, transport: transport}
	if s.ttl == 0 {
		s.ttl = 12 * time.Hour
	}
	return s, nil
}

// Prepare creates missing buckets. IsRefusal tells whether retrying after an error is
// pointless.
func (s *Store) Prepare(ctx context.Context) error {
	for _, bucket := range api.Buckets {
		if err := s.MakeBucket(ctx, bucket); err != nil {
			return err
		}
	}
	return nil
}

// IsRefusal reports whether the object store responded and refused: the keys are wrong or lack
// permission.
func IsRefusal(err error) bool {
	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return false
	}
	switch response.Code {
	case "AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch", "AccountProblem", "InvalidBucketName",
		"XAdminUserNotFound": // versitygw: unknown access key
		return true
	}
	return response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden
}

func connect(endpoint string, c Config, t *http.Transport) (*minio.Client, error) {
	client, err := minio.New(endpoint, &minio.Options{
		Creds:        credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""),
		Secure:       c.Secure,
		Region:       Region,
		Transport:    bodyCopier{t},
		BucketLookup: minio.BucketLookupPath,
		MaxRetries:   4,
	})
	if err != nil {
		return nil, fmt.Errorf("artifacts: object store at %q: %w", endpoint, err)
	}
	return client, nil
}

// MakeBucket creates a bucket unless it exists.
func (s *Store) MakeBucket(ctx context.Context, bucket string) error {
	there, err := s.s3.BucketExists(ctx, bucket)
	if err != nil {
		return fmt.Errorf("artifacts: check bucket %s: %w", bucket, err)
	}
	if there {
		return nil
	}
	err = s.s3.MakeBucket(ctx, bucket, minio.MakeBucketOptions{Region: Region})
	switch minio.ToErrorResponse(err).Code {
	case "BucketAlreadyOwnedByYou", "BucketAlreadyExists": // another server was faster
		return nil
	}
	if err != nil {
		return fmt.Errorf("artifacts: create bucket %s: %w", bucket, err)
	}
	return nil
}

// Close closes idle connections.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

// Ping returns nil if the object store responds.
func (s *Store) Ping(ctx context.Context) error {
	there, err := s.s3.BucketExists(ctx, api.BucketArtifacts)
	if err != nil {
		return fmt.Errorf("artifacts: object store: %w", err)
	}
	if !there {
		return fmt.Errorf("artifacts: bucket %s is missing", api.BucketArtifacts)
	}
	return nil
}

// PresignGet returns a URL with which anybody can read the object until it expires.
func (s *Store) PresignGet(ctx context.Context, bucket, key string) (string, error) {
	u, err := s.signer.PresignedGetObject(ctx, bucket, key, s.lifetime(ctx), url.Values{})
	if err != nil {
		return "", fmt.Errorf("artifacts: presign GET %s/%s: %w", bucket, key, err)
	}
	return u.String(), nil
}

// MissingError is returned when an artifact is not in the store as reported.
type MissingError struct {
	Artifact api.Artifact
	Got      int64 // size in the store, -1 if there is no object
}

func (e *MissingError) Error() string {
	if e.Got < 0 {
		return fmt.Sprintf("artifact %q is not in the object store (%s/%s)", e.Artifact.Name, e.Artifact.Bucket, e.Artifact.Key)
	}
	return fmt.Sprintf("artifact %q has %d bytes in the object store, want %d (%s/%s)",
		e.Artifact.Name, e.Got, e.Artifact.Size, e.Artifact.Bucket, e.Artifact.Key)
}

// Verify returns a *MissingError if an artifact is not in the object store with its size and,
// if the object has one, its SHA-256. So a manifest never lists what does not exist. Any other
// error means that the store did not respond.
func (s *Store) Verify(ctx context.Context, list []api.Artifact) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for _, a := range list {
		g.Go(func() error {
			info, err := s.s3.StatObject(ctx, a.Bucket, a.Key, minio.StatObjectOptions{})
			switch {
			case notFound(err):
				return &MissingError{Artifact: a, Got: -1}
			case err != nil:
				return fmt.Errorf("artifacts: stat %s/%s: %w", a.Bucket, a.Key, err)
			case info.Size != a.Size:
				return &MissingError{Artifact: a, Got: info.Size}
			}
			if sum := info.UserMetadata[metaSHA256]; sum != "" && sum != a.SHA256 {
				return fmt.Errorf("artifacts: %s/%s has SHA-256 %s, want %s: %w",
					a.Bucket, a.Key, sum, a.SHA256, &MissingError{Artifact: a, Got: info.Size})
			}
			return nil
		})
	}
	return g.Wait()
}

func notFound(err error) bool {
	switch minio.ToErrorResponse(err).Code {
	case "NoSuchKey", "NoSuchBucket", "NotFound":
		return true
	}
	return false
}

// Get opens an object for streaming.
func (s *Store) Get(ctx context.Context, bucket, key string) (io.ReadCloser, error) {
	return s.Open(ctx, bucket, key)
}

// Open is like Get, for readers that need only parts of the object.
func (s *Store) Open(ctx context.Context, bucket, key string) (io.ReadSeekCloser, error) {
	o, err := s.s3.GetObject(ctx, bucket, key, minio.GetObjectOptions{})
	if err == nil {
		_, err = o.Stat()
	}
	if err != nil {
		if o != nil {
			err = errors.Join(err, o.Close())
		}
		return nil, fmt.Errorf("artifacts: read %s/%s: %w", bucket, key, err)
	}
	return o, nil
}
