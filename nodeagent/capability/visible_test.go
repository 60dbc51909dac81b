package capability

import (
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

func TestAnAgentReportsOnlyTheGPUsThatItMayUse(t *testing.T) {
	cuda, _ := contract.AcceleratorFor("cuda")
	gpus := []api.GPU{{Index: 0, Kind: "cuda", UUID: "GPU-aaa1"},
		{Index: 1, Kind: "cuda", UUID: "GPU-bbb2"}, {Index: 200, Kind: "cuda", UUID: "MIG-ccc3"}}
	for _, c := range []struct{ value, want string }{
		{"unset", "GPU-aaa1,GPU-bbb2,MIG-ccc3"},
		{"", ""},
		{"-1", ""},
		{"1", "GPU-bbb2"},
		{"1, 0", "GPU-bbb2,GPU-aaa1"},
		{"GPU-b", "GPU-bbb2"},
		{"MIG-ccc3", "MIG-ccc3"},
		{"0,7,1", "GPU-aaa1"}, // CUDA ignores everything after an invalid entry
	} {
		got := visible(gpus, cuda, func(string) (string, bool) { return c.value, c.value != "unset" })
		var indexes []int
		for _, g := range got {
			indexes = append(indexes, g.Index)
		}
		if names := VisibleList(indexes, gpus); names != c.want {
			t.Errorf("CUDA_VISIBLE_DEVICES=%s: %q, want %q", c.value, names, c.want)
		}
	}
	if got := VisibleList([]int{1, 5}, []api.GPU{{Index: 1, Kind: "rocm", UUID: "0xabc"}}); got != "1,5" {
		t.Errorf("AMD's cards are named %s", got)
	}
}
