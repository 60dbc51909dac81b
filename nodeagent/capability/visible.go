package capability

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// visible returns the GPUs of a vendor that the agent's environment allows. Slurm and others give a
// process some of a machine's GPUs in this way. As in CUDA, a list ends at the first entry that
// matches no GPU, and an empty list allows none. lookup is os.LookupEnv.
func visible(gpus []api.GPU, a contract.Accelerator, lookup func(string) (string, bool)) []api.GPU {
	list, limited := lookup(a.VisibleEnv)
	if a.VisibleEnv == "" || !limited {
		return gpus
	}
	var allowed []api.GPU
	for entry := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(gpus, func(g api.GPU) bool { return named(g, strings.TrimSpace(entry)) })
		if i < 0 {
			break
		}
		allowed = append(allowed, gpus[i])
	}
	return allowed
}

// named reports whether an entry of the list means this GPU: its index, or the start of its UUID.
func named(g api.GPU, entry string) bool {
	return entry == strconv.Itoa(g.Index) ||
		strings.HasPrefix(entry, "GPU-") && strings.HasPrefix(g.UUID, entry) || entry == g.UUID && entry != ""
}

// VisibleList returns the value that limits a process to GPUs with these indexes. NVIDIA's cards are
// named by UUID: an index depends on the order in which a process sees the cards, and the slices of a
// card have none.
func VisibleList(indexes []int, gpus []api.GPU) string {
	names := make([]string, len(indexes))
	for i, index := range indexes {
		names[i] = strconv.Itoa(index)
		for _, g := range gpus {
			if g.Index == index && g.Kind == "cuda" && g.UUID != "" {
				names[i] = g.UUID
			}
		}
	}
	return strings.Join(names, ",")
}
