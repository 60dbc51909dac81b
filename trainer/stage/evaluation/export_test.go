package evaluation

import "github.com/tunemesh/tunemesh/api/contract"

// Compare is compare for n samples that all differ.
func Compare(metric string, n int, seed uint64, base, tuned, baseline Statistic) contract.Comparison {
	units := make([][]int, n)
	for i := range units {
		units[i] = []int{i}
	}
	return compare(metric, units, seed, base, tuned, baseline)
}
