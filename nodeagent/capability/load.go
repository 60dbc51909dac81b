package capability

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// probe detects one vendor's GPUs and measures their load. Both functions use the same index
// for a GPU.
type probe struct {
	detect func(context.Context) []api.GPU
	loads  func(context.Context) []api.GPULoad
}

// probes has one probe for each kind in contract.Accelerators.
var probes = map[string]probe{
	"cuda":  {nvidia, nvidiaLoads},
	"rocm":  {rocm, rocmLoads},
	"metal": {metal, metalLoads},
}

// GPULoads measures the current load of each GPU.
func GPULoads(ctx context.Context) []api.GPULoad {
	var all []api.GPULoad
	for _, a := range contract.Accelerators {
		all = append(all, probes[a.Kind].loads(ctx)...)
	}
	return all
}

func ptr[T any](v T) *T { return &v }
