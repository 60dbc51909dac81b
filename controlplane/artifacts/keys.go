package artifacts

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// Places for an attempt's files. The names come from the stage contract.
const (
	PlaceArtifact  = "artifact"
	PlaceProcessed = "processed"
	PlaceAdapter   = "adapter"
	PlaceMerged    = "merged"
	PlaceGGUF      = "gguf"
)

// Places lists all places.
var Places = []string{PlaceArtifact, PlaceProcessed, PlaceAdapter, PlaceMerged, PlaceGGUF}

// wellKnown lists the artifacts that Publish copies to JOB/NAME in the bucket artifacts.
var wellKnown = []string{"metrics.json", "training_curve.png", "model_card.json"}

// Limits of an artifact name in bytes. S3 allows 1,024 for a key, file systems 255 for a path
// segment.
const (
	maxName    = 512
	maxSegment = 200
)

var segment = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._+=@-]*$`)

// CheckName returns an error if name, which may contain slashes, cannot be an artifact name. It
// becomes part of a key, a file in the store's folder, and a file on every node that needs it.
func CheckName(name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("artifact name has %d bytes, want 1 to %d", len(name), maxName)
	}
	for s := range strings.SplitSeq(name, "/") {
		if len(s) > maxSegment || !segment.MatchString(s) {
			return fmt.Errorf("artifact name %q: invalid part %q: use letters, digits and . _ + = @ -, do not start with a dot, at most %d characters", name, s, maxSegment)
		}
	}
	return nil
}

// CheckSegment is CheckName for a name without slashes, such as that of a checkpoint or model.
func CheckSegment(name string) error {
	if strings.Contains(name, "/") {
		return fmt.Errorf("name %q must not contain a slash", name)
	}
	return CheckName(name)
}

// Nested returns two names where the first is a parent folder of the second. The store cannot
// hold both. It returns empty strings if there are none.
func Nested(names []string) (string, string) {
	known := make(map[string]bool, len(names))
	for _, n := range names {
		known[n] = true
	}
	for _, n := range names {
		for i := range min(len(n), maxName) { // CheckName refuses longer names
			if n[i] == '/' && known[n[:i]] {
				return n[:i], n
			}
		}
	}
	return "", ""
}

// DatasetKey returns the key of a dataset's file in the bucket datasets.
func DatasetKey(id, extension string) string { return "raw/" + id + "." + extension }

// BlobKey returns the key of a base model's file in the bucket models. Files are stored by
// SHA-256, so models share equal files.
func BlobKey(sum string) string { return PrivateBlobKey("", sum) }

// PrivateBlobKey is BlobKey for a model that belongs to a workspace. It shares files only with the other
// models of its workspace, so that nobody learns from the store which files others have.
func PrivateBlobKey(workspace, sum string) string { return blobs + within(workspace, sum) }

// within returns another hash for each workspace, and the hash itself if workspace is empty.
func within(workspace, sum string) string {
	if workspace == "" {
		return sum
	}
	own := sha256.Sum256([]byte(workspace + "/" + sum))
	return hex.EncodeToString(own[:])
}

// CheckModel is CheckSegment for the name of a base model, which may be WORKSPACE/NAME.
func CheckModel(name string) error {
	if workspace, rest, private := strings.Cut(name, "/"); private {
		return errors.Join(CheckSegment(workspace), CheckSegment(rest))
	}
	return CheckSegment(name)
}

// blobs is the folder of the keys that BlobKey returns.
const blobs = "blobs/"

func isBlob(bucket, key string) bool {
	return bucket == api.BucketModels && strings.HasPrefix(key, blobs)
}

// ManifestKey returns the key of the manifest that tells people which blobs make up a base
// model. sum is the model's SHA-256 (api.ModelSHA256).
func ManifestKey(model, sum string) string {
	return "base/" + model + "/" + sum[:12] + "/manifest.json"
}

// manifestKey matches the keys that ManifestKey returns. People may put their own files and
// folders under base/MODEL/.
var manifestKey = regexp.MustCompile(`^base/((?:[^/]+/)?[^/]+)/([0-9a-f]{12})/manifest\.json$`)

// PlaceKey returns where an attempt's file is stored. An empty place means artifact. The key
// contains the fence, so that no attempt overwrites another one's files.
func PlaceKey(place, job string, fence uint64, name string) (bucket, key string, err error) {
	rest := job + "/" + strconv.FormatUint(fence, 10) + "/" + name
	switch place {
	case "", PlaceArtifact:
		return api.BucketArtifacts, rest, nil
	case PlaceProcessed:
		return api.BucketDatasets, "processed/" + rest, nil
	case PlaceAdapter:
		return api.BucketModels, "adapters/" + rest, nil
	case PlaceMerged:
		return api.BucketModels, "merged/" + rest, nil
	case PlaceGGUF:
		return api.BucketModels, "gguf/" + rest, nil
	}
	return "", "", fmt.Errorf("unknown place %q: want one of %s", place, strings.Join(Places, ", "))
}

// CheckpointKey returns the key of a checkpoint's file in the bucket checkpoints.
func CheckpointKey(job, checkpoint string, fence uint64, file string) string {
	return job + "/" + checkpoint + "/" + strconv.FormatUint(fence, 10) + "/" + file
}

// Owns reports whether an artifact is stored where this attempt's files belong. An agent must
// not claim another attempt's files. A name such as ../../x would make any key match, so the name
// must be valid too.
func Owns(a api.Artifact, job string, fence uint64) bool {
	if CheckName(a.Name) != nil {
		return false
	}
	for _, place := range Places {
		if bucket, key, err := PlaceKey(place, job, fence, a.Name); err == nil && bucket == a.Bucket && key == a.Key {
			return true
		}
	}
	return false
}

// OwnsCheckpoint is Owns for the files of a checkpoint.
func OwnsCheckpoint(a api.Artifact, job, checkpoint string, fence uint64) bool {
	return CheckName(a.Name) == nil && CheckSegment(checkpoint) == nil &&
		a.Bucket == api.BucketCheckpoints && a.Key == CheckpointKey(job, checkpoint, fence, a.Name)
}

// fenceOf returns the fence in a key made by PlaceKey or CheckpointKey.
func fenceOf(bucket, key string) (uint64, bool) {
	parts := strings.Split(key, "/")
	at := -1
	switch {
	case bucket == api.BucketArtifacts && len(parts) > 2:
		at = 1
	case bucket == api.BucketCheckpoints && len(parts) > 3:
		at = 2
	case bucket == api.BucketDatasets && parts[0] == "processed" && len(parts) > 3:
		at = 2
	case bucket == api.BucketModels && len(parts) > 3 && (parts[0] == "adapters" || parts[0] == "merged" || parts[0] == "gguf"):
		at = 2
	}
	if at < 0 {
		return 0, false
	}
	fence, err := strconv.ParseUint(parts[at], 10, 64)
	return fence, err == nil
}
