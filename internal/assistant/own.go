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

// explained reports whether an error code says all that there is to say, so that its message is not searched for causes.
func explained(code string) bool {
	remedy, _ := plan.Remedy(code, 0)
	return remedy != "" || slices.Contains(codes.Get("warnings"), code)
}

// The log of a job, as the CLI prints it, has the error code before a message, or after a change of state.
var (
	codeBefore = regexp.MustCompile(`^([A-Z][A-Z0-9]+(?:_[A-Z0-9]+)+|DIVERGED|CRASHED|TIMEOUT|VANISHED|CANCELLED|INTERRUPTED|DISCONNECTED|PANIC|TRUNCATED): (.+)`)
	codeAfter  = regexp.MustCompile(`^(?:[^:]*: )?(.+) \(([A-Z][A-Z_]+)\)$`)
)

// findCode gives a line that was pasted from the log of a job the error code that its event had.
func (l *Line) findCode() {
	l.message = l.Text
	if l.Code != "" || l.level == "" {
		return
	}
	if m := codeBefore.FindStringSubmatch(l.said); m != nil {
		l.Code, l.message = m[1], m[2]
	} else if m := codeAfter.FindStringSubmatch(l.said); m != nil && l.level == "STATE" {
		l.Code, l.message = m[2], m[1]
	}
}

// foreignLines returns the lines of an error's message that may come from another program. The first line is ours, but it
// often ends with an error of the operating system or a library, unless it is about a crash or a mistake of the user.
func foreignLines(e *api.StageError) []Line {
	var out []Line
	for text := range strings.SplitSeq(e.Message, "\n") {
		out = append(out, Line{Text: text})
	}
	if e.Code == "CRASHED" || explained(e.Code) || !contract.Class(e.Class).Retryable() {
		return out[1:]
	}
	return out
}

// summary returns the first line of an error's message, or all of it if that line only introduces the others.
func summary(message string) string {
	if first, _, more := strings.Cut(message, "\n"); more && !strings.HasSuffix(first, ":") {
		return strings.TrimSuffix(first, ";")
	}
	return message
}

// ownFinding explains one of our own errors: that of the stage, or the last one in the log.
func ownFinding(lines []Line, e *api.StageError, s Settings) api.AdviceFinding {
	if e == nil {
		for _, l := range slices.Backward(lines) {
			over := l.level == "STATE" && l.kind == survived || l.level != "ERROR" && slices.Contains(codes.Get("warnings"), l.Code)
			if l.Code != "" && !over {
				e = &api.StageError{Code: l.Code, Message: l.message}
				break
			}
		}
	}
	if e == nil || e.Code == "" {
		return api.AdviceFinding{}
	}
	better, change := known(e.Code, s)
	f := api.AdviceFinding{Rule: strings.ToLower(e.Code), Message: summary(e.Message), Confidence: 0.95, Evidence: columnEvidence(e.Column),
		Fix: cmp.Or(better, e.Hint, byClass[contract.Class(e.Class)]), ConfigPatch: contract.Patch(change)}
	if vague(e.Code) {
		f.Confidence = 0.5
	}
	if e.Row > 0 {
		f.Evidence.Rows = []int64{e.Row}
	}
	for _, l := range lines {
		if l.Code != e.Code {
			continue
		}
		cite(&f.Evidence, l)
		if patch := remediesIn(l.Patch); change == nil && patch != nil {
			f.ConfigPatch = patch
		}
	}
	return f
}

// remedies are the settings that a stage may advise to change.
var remedies = []string{
	"preprocessing.max_length", "training.base_precision", "training.batch_size", "training.engine", "training.gradient_accumulation",
	"training.learning_rate", "training.method", "training.packing_tokens", "training.rank", "training.sharding", "training.workers",
}

// remediesIn returns the part of a stage's patch that may be advised, or nil. A stage can write anything into its
// events, such as a patch that keeps personal data, and users apply advice with one click.
func remediesIn(patch json.RawMessage) json.RawMessage {
	var sections map[string]map[string]json.RawMessage
	if _, err := contract.ParseConfig(patch, true); err != nil || json.Unmarshal(patch, &sections) != nil {
		return nil
	}
	settings := map[string]any{}
	for _, path := range remedies {
		section, name, _ := strings.Cut(path, ".")
		if value, ok := sections[section][name]; ok {
			settings[path] = value
		}
	}
	return contract.Patch(settings)
}
