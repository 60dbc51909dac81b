package assistant

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/lists"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

//go:embed data/codes.txt
var codesText string

// codes are lists of our own error codes.
var codes = lists.MustParse(codesText)

// vague reports whether an error code only says that something ended. The log knows why.
func vague(code string) bool { return slices.Contains(codes.Get("vague"), strings.ToUpper(code)) }

// byClass says what to do about an error whose message has no hint, by its class.
var byClass = map[contract.Class]string{
	contract.ClassBadInput:    "correct the data and submit the job again; tunemesh dataset check lists the rows",
	contract.ClassConfig:      "correct the setting, and repeat the job with tunemesh job rerun",
	contract.ClassUnsupported: "this version cannot do it: choose another model or setting",
	contract.ClassResources:   "use a smaller model or batch, or a node with more memory or disk space",
	contract.ClassTransient:   "nothing to do: the stage is tried again, and tunemesh job resume starts it once more",
	contract.ClassInterrupted: "nothing to do: the next attempt continues from the last checkpoint",
	contract.ClassCrashed:     "look at the last lines before the end: tunemesh job logs JOB",
	contract.ClassInternal:    "this is a fault of the stage, not of your data; tunemesh job logs JOB shows what it did last",
}

// known returns advice on one of our own errors that is better than its hint, with the settings that follow it.
func known(code string, s Settings) (fix string, settings map[string]any) {
	switch code {
	case "OUT_OF_MEMORY":
		return "halve training.batch_size and double training.gradient_accumulation, which gives the same result", smallerBatch(s)
	case "ENGINE_MISSING":
		return "install it on the node with tunemesh engine install peft, or use the engine native", map[string]any{"training.engine": "native"}
	case "TIMEOUT":
		return "raise timeout_seconds of the stage in the pipeline; the next attempt continues from the last checkpoint", nil
	}
	return plan.Remedy(code, s.LearningRate)
}

// lastWords separates what the agent says of a crash from the last lines of the program.
const lastWords = "; its last lines were:"

// ownFinding explains one of our own errors: that of the stage, or the last one in the log.
func ownFinding(lines []Line, e *api.StageError, s Settings) api.AdviceFinding {
	if e == nil {
		e = &api.StageError{}
		for _, l := range slices.Backward(lines) {
			code, message := l.Code, l.Text
			if m := ownCode.FindStringSubmatch(l.said); code == "" && l.ofJob && m != nil {
				code, message = m[1], m[2]
			} else if m := endCode.FindStringSubmatch(l.said); code == "" && m != nil {
				code, message = m[2], m[1]
			}
			if code == "" || slices.Contains(codes.Get("warnings"), code) && !strings.Contains(l.Text, "ERROR") {
				continue
			}
			e.Code, e.Message = code, message
			break
		}
	}
	if e.Code == "" {
		return api.AdviceFinding{}
	}
	message, _, _ := strings.Cut(e.Message, lastWords)
	message, _, _ = strings.Cut(message, "; last output:")
	better, change := known(e.Code, s)
	f := api.AdviceFinding{Rule: strings.ToLower(e.Code), Message: message, Fix: cmp.Or(better, e.Hint, byClass[contract.Class(e.Class)]), Confidence: 0.95, Evidence: columnEvidence(e.Column)}
	if vague(e.Code) {
		f.Confidence = 0.5
	}
	if e.Row > 0 {
		f.Evidence.Rows = []int64{e.Row}
	}
	for _, l := range lines {
		if l.Code == e.Code || l.Number > 0 && strings.Contains(l.Text, e.Code) {
			cite(&f.Evidence, l)
		}
	}
	settings := settingsIn(e.Hint)
	if change != nil {
		settings = change
	}
	f.ConfigPatch = contract.Patch(settings)
	return f
}

// assignment matches a setting with a value in a hint: "set training.batch_size=4 (3.1 GiB)".
var assignment = regexp.MustCompile(`([a-z][a-z_]*(?:\.[a-z_]+)?)=([A-Za-z0-9._-]*[A-Za-z0-9])`)

// settingsIn returns the first change of settings that a hint proposes. Several settings that belong
// together are joined by "and".
func settingsIn(hint string) map[string]any {
	hint, _, _ = strings.Cut(hint, "; or ")
	out := map[string]any{}
	for _, m := range assignment.FindAllStringSubmatch(hint, -1) {
		i := slices.IndexFunc(fields, func(f contract.Field) bool { return f.Path == m[1] })
		if i < 0 {
			continue
		}
		var value any = m[2]
		if t := fields[i].Type; t != "string" {
			if json.Unmarshal([]byte(m[2]), &value) != nil {
				continue
			}
		}
		out[m[1]] = value
	}
	return out
}

var fields = contract.Fields()
