package human_test

import (
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/internal/human"
)

func TestNumbers(t *testing.T) {
	for got, want := range map[string]string{
		human.Bytes(0): "0 B", human.Bytes(999): "999 B", human.Bytes(4_212_345): "4.2 MB",
		human.Bytes(999_960): "1.0 MB", human.Bytes(120_000): "120 kB",
		human.Memory(24 << 30): "24 GiB", human.Memory(47 << 29): "23.5 GiB", human.Memory(1<<30 + 1<<29): "1.5 GiB",
		human.Count(1204000): "1,204,000", human.Count(-999): "-999", human.Count(-1000): "-1,000",
		human.Number(0.41234): "0.412", human.Number(24.881): "24.88", human.Number(1.2e-5): "1.2e-05",
		human.Number(5120.3): "5,120", human.Number(3): "3", human.Number(4.2e25): "4.2e+25",
		human.Measure(3): "3.000", human.Percent(0.913): "91.3 %", human.Short(3_412_000): "3.4 M", human.Short(12): "12",
		human.Plural(1, "row"): "1 row", human.Plural(0, "row"): "0 rows",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTimes(t *testing.T) {
	now := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	for got, want := range map[string]string{
		human.Duration(400 * time.Millisecond): "0.4s", human.Duration(9960 * time.Millisecond): "10s",
		human.Duration(59600 * time.Millisecond): "1m00s",
		human.Duration(185 * time.Second):        "3m05s", human.Duration(130 * time.Minute): "2h10m", human.Duration(76 * time.Hour): "3d04h",
		human.Duration(-1): "0s", human.Duration(37 * time.Millisecond): "37ms", human.Duration(1): "1ms",
		human.Age(now.Add(-3*time.Minute), now): "3m", human.Age(now.Add(time.Hour), now): "0s",
		human.Age(now.Add(-47*time.Hour), now): "47h", human.Age(time.Time{}, now): "-",
		human.Seconds(1e300): "11574d01h",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
