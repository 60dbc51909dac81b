package nodeagent

import (
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile/powercut"
)

// Without its fence, a checkpoint folder looks older than the uploaded checkpoint and is
// replaced by it. The steps since then would be lost.
func TestTheFenceOfACheckpointFolderSurvivesAPowerCut(t *testing.T) {
	disk := powercut.NewDisk(t)
	dir := filepath.Join(disk.Dir, "training")
	if err := new(runner).restoreCheckpoint(t.Context(), api.Assignment{Fence: 7}, dir); err != nil {
		t.Fatal(err)
	}
	disk.Cut()
	if got := readFence(dir + newestFence); got != 7 {
		t.Errorf("after the power cut the fence is %d, want 7", got)
	}
}
