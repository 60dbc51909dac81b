package capability

import (
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

func TestEveryAcceleratorHasAProbe(t *testing.T) {
	for _, a := range contract.Accelerators {
		if p := probes[a.Kind]; p.detect == nil || p.loads == nil {
			t.Errorf("no probe for %s", a.Kind)
		}
	}
	if len(probes) != len(contract.Accelerators) {
		t.Errorf("%d probes for %d accelerators", len(probes), len(contract.Accelerators))
	}
}
