package artifacts_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/controlplane/artifacts/s3test"
	"github.com/tunemesh/tunemesh/internal/atomicfile/powercut"
)

// With new keys after a power cut, every presigned URL that is in use would be invalid.
func TestKeysSurviveAPowerCut(t *testing.T) {
	disk := powercut.NewDisk(t)
	_, e := s3test.StartIn(t, disk.Dir)
	want := e.Config()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	disk.Cut()
	_, e = s3test.StartIn(t, disk.Dir)
	if got := e.Config(); got.AccessKey != want.AccessKey || got.SecretKey != want.SecretKey {
		t.Errorf("after the power cut the keys are %s and %s, want %s and %s", got.AccessKey, got.SecretKey, want.AccessKey, want.SecretKey)
	}
}
