package results

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Limits for the settings of custom stages. A path is repeated for each setting below it, and a setting
// for each job, so a comparison could be thousands of times as large as the configs.
const (
	maxPath        = 128 // in bytes; a deeper object is compared as a whole
	maxDifferences = 1000
)

// Compare compares two or more jobs. Differences of scores are to the first one.
func Compare(jobs []api.JobDetail) api.Comparison {
	out := api.Comparison{Settings: settings(jobs), Data: data(jobs), Scores: []api.ComparedMetric{}}
	evaluations := make([]*Evaluation, len(jobs))
	for i, j := range jobs {
		job := api.ComparedJob{JobID: j.ID, Name: j.Name, State: j.State, Model: j.Model}
		if e, ok := EvaluationOf(j.Stages); ok {
			evaluations[i] = &e
			job.Outcome, job.Verdict, job.TestSamples = string(e.Verdict.Outcome), e.Verdict.Text, e.TestSamples
		}
		out.Jobs = append(out.Jobs, job)
	}
	scores(&out, evaluations)
	out.SameTest = sameTest(jobs, evaluations, out)
	return out
}

// settings lists the settings that differ. Settings that a config leaves open have the value that
// the training chose, or their default.
func settings(jobs []api.JobDetail) []api.Difference {
	defaults := map[string]string{}
	for _, f := range contract.Fields() {
		defaults[f.Path] = f.Default
	}
	values := make([]map[string]string, len(jobs))
	chosen := make([]map[string]any, len(jobs))
	names := map[string]bool{}
	finished := true
	for i, j := range jobs {
		values[i], chosen[i] = valuesOf(j), SettingsOf(j.Stages)
		finished = finished && len(chosen[i]) > 0
	}
	for i := range jobs {
		if finished { // otherwise a choice would be compared with a default
			for name, v := range chosen[i] {
				values[i][name] = text(v)
			}
		}
		for name := range values[i] {
			names[name] = true
		}
	}
	delete(names, "model") // the job knows which model its config meant
	out := differing([]api.Difference{}, "model", jobs, func(i int) string { return jobs[i].Model })
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if _, builtIn := defaults[name]; !builtIn && len(out) >= maxDifferences {
			continue
		}
		out = differing(out, name, jobs, func(i int) string {
			if v, ok := values[i][name]; ok {
				return v
			}
			return defaults[name]
		})
	}
	return differing(out, "pipeline", jobs, func(i int) string { return pipeline(jobs[i]) })
}

// valuesOf returns the settings in a job's config by their paths.
func valuesOf(j api.JobDetail) map[string]string {
	out := map[string]string{}
	var conf map[string]any
	d := json.NewDecoder(bytes.NewReader(j.Config))
	d.UseNumber()
	if d.Decode(&conf) == nil {
		flatten(out, "", conf)
	}
	return out
}

func flatten(out map[string]string, prefix string, conf map[string]any) {
	for name, v := range conf {
		switch v := v.(type) {
		case nil: // the default
		case map[string]any:
			if len(prefix)+len(name) > maxPath {
				out[prefix+name] = text(v)
			} else {
				flatten(out, prefix+name+".", v)
			}
		default:
			out[prefix+name] = text(v)
		}
	}
}

func text(v any) string {
	if list, ok := v.([]any); ok {
		parts := make([]string, len(list))
		for i := range list {
			parts[i] = text(list[i])
		}
		return strings.Join(parts, ",")
	}
	return fmt.Sprint(v)
}

// pipeline describes the stages of a job with their own settings.
func pipeline(j api.JobDetail) string {
	var parts []string
	for _, s := range j.Stages {
		part := s.Name
		if s.Kind != s.Name && s.Kind != "" {
			part += " (" + s.Kind + ")"
		}
		if len(s.Config) > 0 {
			part += " " + string(s.Config)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

func data(jobs []api.JobDetail) []api.Difference {
	out := differing([]api.Difference{}, "dataset", jobs, func(i int) string { return jobs[i].DatasetID })
	for _, split := range []struct {
		name  string
		count func(Data) int64
	}{
		{"training samples", func(d Data) int64 { return d.Train }},
		{"validation samples", func(d Data) int64 { return d.Validation }},
		{"test samples", func(d Data) int64 { return d.Test }},
	} {
		out = differing(out, split.name, jobs, func(i int) string {
			if d, ok := DataOf(jobs[i].Stages); ok {
				return fmt.Sprint(split.count(d))
			}
			return ""
		})
	}
	return out
}

// differing appends a property unless all jobs have the same value.
func differing(list []api.Difference, name string, jobs []api.JobDetail, value func(i int) string) []api.Difference {
	d := api.Difference{Name: name}
	for i := range jobs {
		d.Values = append(d.Values, value(i))
	}
	if len(slices.Compact(slices.Clone(d.Values))) == 1 {
		return list
	}
	return append(list, d)
}

func scores(out *api.Comparison, evaluations []*Evaluation) {
	var first []Score
	for i, e := range evaluations {
		if e == nil {
			continue
		}
		list := e.Scores()
		if i == 0 {
			first = list
		}
		for _, s := range list {
			at := slices.IndexFunc(out.Scores, func(m api.ComparedMetric) bool { return m.Metric == s.Key })
			if at < 0 {
				at = len(out.Scores)
				out.Scores = append(out.Scores, api.ComparedMetric{Metric: s.Key, Title: s.Title, LowerIsBetter: s.LowerBetter})
			}
			var other *Score
			if k := slices.IndexFunc(first, func(o Score) bool { return o.Key == s.Key }); i > 0 && k >= 0 {
				other = &first[k]
			}
			out.Scores[at].Values = append(out.Scores[at].Values, s.compared(out.Jobs[i].JobID, other))
		}
	}
}

// sameTest reports whether all jobs with scores were measured on the same samples. It returns nil if
// fewer than two have scores.
func sameTest(jobs []api.JobDetail, evaluations []*Evaluation, c api.Comparison) *bool {
	measured, same := 0, true
	var first *Evaluation
	var file string
	for i, e := range evaluations {
		if e == nil {
			continue
		}
		if measured++; measured == 1 {
			first, file = e, testFile(jobs[i], e.Split)
			continue
		}
		// Files with other tokens are different although their samples are the same. The split
		// then depends on the data, the seed and the preprocessing.
		equal := file != "" && file == testFile(jobs[i], e.Split) || sameSplit(c)
		same = same && equal && e.TestSamples == first.TestSamples
	}
	if measured < 2 {
		return nil
	}
	return &same
}

// testFile returns the hash of the file with the test samples, or "" if it is not known.
func testFile(j api.JobDetail, split string) string {
	for _, s := range j.Stages {
		for _, a := range s.Artifacts {
			if a.Name == split && s.State.Done() {
				return a.SHA256
			}
		}
	}
	return ""
}

func sameSplit(c api.Comparison) bool {
	return len(c.Data) == 0 && !slices.ContainsFunc(c.Settings, func(d api.Difference) bool {
		return d.Name == "seed" || strings.HasPrefix(d.Name, "preprocessing.") ||
			strings.HasSuffix(d.Name, "_column") || d.Name == "evaluation.max_samples"
	})
}
