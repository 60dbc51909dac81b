package quota

import (
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Stored returns the bytes of the files that count for a workspace.
func Stored(view state.View, workspace string) int64 {
	view = view.In(workspace)
	total := int64(0)
	for _, use := range Use(view) {
		if use.Kind != "base_models" {
			total += use.Bytes
		}
	}
	sizes := map[string]int64{}          // by key, because models share files
	for _, f := range view.BaseFiles() { // also those of replaced models that jobs still need
		if f.Key == artifacts.PrivateBlobKey(workspace, f.SHA256) {
			sizes[f.Key] = f.Size
		}
	}
	for _, m := range view.Models() {
		if m.Workspace == workspace || m.ChargedTo == workspace {
			for _, f := range m.Files {
				sizes[f.Key] = f.Size
			}
		}
	}
	for _, size := range sizes {
		total += size
	}
	return total
}

// Use returns the space that the files of a view take, by kind.
func Use(view state.View) []api.StorageUse {
	kinds := []string{"datasets", "prepared_data", "base_models", "adapters", "merged_models", "gguf", "checkpoints", "artifacts"}
	out := make([]api.StorageUse, len(kinds))
	for i, kind := range kinds {
		out[i].Kind = kind
	}
	seen := map[string]bool{} // models share files
	add := func(kind string, a api.Artifact) {
		if at := a.Bucket + "/" + a.Key; !seen[at] {
			seen[at] = true
			use := &out[slices.Index(kinds, kind)]
			use.Files, use.Bytes = use.Files+1, use.Bytes+a.Size
		}
	}
	for _, d := range view.Datasets() {
		add("datasets", api.Artifact{Bucket: api.BucketDatasets, Key: d.Key, Size: d.Size})
	}
	for _, f := range view.BaseFiles() {
		add("base_models", f)
	}
	view.EachStage(func(st *api.Stage) {
		for _, a := range st.Artifacts {
			if kind := storageKind(a); kind != "" {
				add(kind, a)
			}
		}
		for _, c := range st.Checkpoints {
			for _, f := range c.Files {
				add("checkpoints", f)
			}
		}
	})
	return out
}

// storageKind returns the kind of a stage's artifact, or "" if it is the dataset itself.
func storageKind(a api.Artifact) string {
	folder, _, _ := strings.Cut(a.Key, "/")
	switch {
	case a.Bucket == api.BucketDatasets && folder == "processed":
		return "prepared_data"
	case a.Bucket == api.BucketDatasets:
		return ""
	case a.Bucket == api.BucketModels && folder == "adapters":
		return "adapters"
	case a.Bucket == api.BucketModels && folder == "merged":
		return "merged_models"
	case a.Bucket == api.BucketModels && folder == "gguf":
		return "gguf"
	}
	return "artifacts"
}
