package artifacts_test

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
)

// onDisk returns the total size of the files in a folder.
func onDisk(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}

func TestRemovingAJobFreesItsSpaceAndNothingElse(t *testing.T) {
	dir := t.TempDir()
	s, e := s3test.StartIn(t, dir)
	ctx := t.Context()
	const job, other = "job_01JDCK3V5W8M2N4P6Q7R8S9T0V", "job_01JDCK3V5W8M2N4P6Q7R8S9T0W"
	data := []byte(strings.Repeat("x", 100_000))
	put := func(job string) (keys int64) {
		for _, place := range artifacts.Places {
			bucket, key, err := artifacts.PlaceKey(place, job, 7, "file")
			if err == nil {
				_, err = s.PutBytes(ctx, bucket, key, data)
			}
			if err != nil {
				t.Fatal(err)
			}
			keys++
		}
		for bucket, key := range map[string]string{
			api.BucketCheckpoints: artifacts.CheckpointKey(job, "epoch_1", 7, "state.bin"), api.BucketArtifacts: artifacts.EventsName(job, 1),
		} {
			if _, err := s.PutBytes(ctx, bucket, key, data); err != nil {
				t.Fatal(err)
			}
			keys++
		}
		return keys
	}
	put(other)
	before := onDisk(t, dir)
	files := put(job)
	// An upload that was never completed uses space too.
	core := minio.Core{Client: raw(t, e)}
	_, key, _ := artifacts.PlaceKey(artifacts.PlaceMerged, job, 8, "model.safetensors")
	id, err := core.NewMultipartUpload(ctx, api.BucketModels, key, minio.PutObjectOptions{})
	if err == nil {
		_, err = core.PutObjectPart(ctx, api.BucketModels, key, id, 1, strings.NewReader(string(data)),
			int64(len(data)), minio.PutObjectPartOptions{DisableContentSha256: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := onDisk(t, dir); got < before+(files+1)*int64(len(data)) {
		t.Fatalf("%d bytes on disk, want at least %d more than %d", got, (files+1)*int64(len(data)), before)
	}
	size, err := s.RemoveJob(ctx, job)
	if want := (artifacts.Size{Files: files, Bytes: files * int64(len(data))}); err != nil || size != want {
		t.Errorf("removed %+v, %v, want %+v", size, err, want)
	}
	if got := onDisk(t, dir); got != before {
		t.Errorf("%d bytes on disk, want %d as before", got, before)
	}
	if size, err := s.RemoveJob(ctx, job); err != nil || size != (artifacts.Size{}) {
		t.Errorf("again: %+v, %v", size, err)
	}
	var jobs []string
	checkpoints := 0
	if err := s.JobFiles(ctx, func(f artifacts.JobFile) {
		jobs = append(jobs, f.Job)
		if f.Checkpoint {
			checkpoints++
		}
		if f.Fence != 7 && !strings.HasSuffix(f.Key, "/events.jsonl.zst") || f.Size != int64(len(data)) {
			t.Errorf("%+v", f)
		}
	}); err != nil {
		t.Fatal(err)
	}
	if slices.Sort(jobs); len(jobs) != int(files) || jobs[0] != other || jobs[len(jobs)-1] != other || checkpoints != 1 {
		t.Errorf("the other job has the files %v, %d checkpoints", jobs, checkpoints)
	}
}
