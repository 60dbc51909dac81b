package jobs

import (
	"regexp"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// ggufPrefix matches the type of the file that a metric of the export is about.
var ggufPrefix = regexp.MustCompile(`^(b?f\d+|q\d(?:_[0-9a-z])*)_`)

// metricTitles has names of metrics that would not be clear with spaces alone.
var metricTitles = map[string]string{
	"max_delta_logit": "largest logit difference",
	"max_kl":          "largest KL divergence",
	"mean_kl":         "mean KL divergence",
	"same_top":        "same top token",
}

// metricText formats a stage's metric for people: Q4_K_M same top token 99.8 %.
func metricText(name string, value float64) string {
	if name == "bytes" {
		return "size " + human.Bytes(int64(value))
	}
	about := ""
	if file := ggufPrefix.FindString(name); file != "" {
		about, name = strings.ToUpper(strings.TrimSuffix(file, "_"))+" ", strings.TrimPrefix(name, file)
	}
	for _, model := range []string{"base", "tuned"} {
		if rest, ok := strings.CutPrefix(name, model+"_"); ok {
			about, name = model+" ", rest
		}
	}
	metric := contract.MetricOf(name)
	title := metric.Title
	if t := metricTitles[name]; t != "" {
		title = t
	}
	if what, _, rate := strings.Cut(name, "_per_sec"); rate {
		title = strings.NewReplacer("_", " ", "mb", "MB").Replace(what) + "/s"
	}
	if metric.Percent || name == "same_top" {
		return about + title + " " + human.Percent(value)
	}
	return about + title + " " + human.Number(value)
}
