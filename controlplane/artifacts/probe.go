package artifacts

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
)

// ProbePrefix is where probes are stored in the bucket artifacts. It cannot collide with a job,
// since job IDs are ULIDs.
const ProbePrefix = "scratch/doctor/"

// AuditPrefix is where the archived audit log is stored in the bucket artifacts.
const AuditPrefix = "audit/"

const (
	// probeTime is how long a probe's URLs are valid.
	probeTime = 10 * time.Minute
	// probeAbandoned is the age at which a probe counts as abandoned.
	probeAbandoned = time.Hour
	// probesPerSweep limits how many abandoned probes one call deletes.
	probesPerSweep = 100
	// ProbeBytes is the size of the object that a probe writes.
	ProbeBytes = 1 << 20
)

// Probe returns URLs to write, read and delete one object. It also deletes abandoned probes. For size,
// see AnySize.
func (s *Store) Probe(ctx context.Context, id string, now time.Time, size int64) (api.StoreProbe, error) {
	p := api.StoreProbe{ID: id, Bucket: api.BucketArtifacts, Key: ProbePrefix + id,
		ExpiresAt: now.Add(probeTime).UTC(), MaxBytes: ProbeBytes, Time: now.UTC()}
	var err error
	if p.PutURL, err = presignUpload(ctx, s.signer, p.Bucket, p.Key, probeTime, url.Values{}, "", size); err != nil {
		return p, err
	}
	for method, to := range map[string]*string{http.MethodGet: &p.GetURL, http.MethodDelete: &p.DeleteURL} {
		u, err := s.signer.Presign(ctx, method, p.Bucket, p.Key, probeTime, url.Values{})
		if err != nil {
			return p, fmt.Errorf("artifacts: presign %s %s/%s: %w", method, p.Bucket, p.Key, err)
		}
		*to = u.String()
	}
	return p, s.sweepProbes(ctx, now)
}

func (s *Store) sweepProbes(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithCancel(ctx) // ends the listing early
	defer cancel()
	seen := 0
	for o := range s.s3.ListObjects(ctx, api.BucketArtifacts,
		minio.ListObjectsOptions{Prefix: ProbePrefix, Recursive: true, MaxKeys: probesPerSweep}) {
		if o.Err != nil {
			return fmt.Errorf("artifacts: list %s/%s: %w", api.BucketArtifacts, ProbePrefix, o.Err)
		}
		if seen++; seen > probesPerSweep {
			return nil
		}
		if now.Sub(o.LastModified) < probeAbandoned {
			continue
		}
		if err := s.s3.RemoveObject(ctx, api.BucketArtifacts, o.Key, minio.RemoveObjectOptions{}); err != nil {
			return fmt.Errorf("artifacts: delete %s/%s: %w", api.BucketArtifacts, o.Key, err)
		}
	}
	return nil
}
