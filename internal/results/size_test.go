package results_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/results"
)

func TestAComparisonIsNotMuchLargerThanItsJobs(t *testing.T) {
	for what, depth := range map[string]int{"long paths": 20, "many jobs": 0} {
		jobs, size := make([]api.JobDetail, 50-2*depth), 0
		for i := range jobs {
			config := strings.Repeat(`{"`+strings.Repeat("x", 100)+`":`, depth) + "{"
			for k := range 500 {
				config += fmt.Sprintf(`"%d-%d":1,`, i, k)
			}
			config += `"a":1}` + strings.Repeat("}", depth)
			jobs[i].Config, size = json.RawMessage(config), size+len(config)
		}
		if out, err := json.Marshal(results.Compare(jobs)); err != nil || len(out) > 10*size {
			t.Errorf("%s: configs of %d bytes, a comparison of %d (%v)", what, size, len(out), err)
		}
	}
}
