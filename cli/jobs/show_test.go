package jobs

import "testing"

func TestMetricsHaveReadableNames(t *testing.T) {
	for name, want := range map[string]string{
		"q4_k_m_same_top":      "Q4_K_M same top token 50.0 %",
		"q8_0_mean_kl":         "Q8_0 mean KL divergence 0.500",
		"f16_mb_per_second":    "F16 MB/s 0.500",
		"merged_mb_per_second": "merged MB/s 0.500",
		"tokens_per_sec":       "tokens/s 0.500",
		"tuned_macro_f1":       "tuned macro F1 50.0 %",
		"my_metric":            "my metric 0.500",
	} {
		if got := metricText(name, 0.5); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if got := metricText("bytes", 301_114); got != "size 301 kB" {
		t.Errorf("bytes: got %q", got)
	}
}
