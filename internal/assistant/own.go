package assistant

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// vague are rules for our own errors that only say that something ended. The log knows why.
var vague = map[string]bool{
	"crashed": true, "engine_died": true, "engine_lost": true, "engine_failed": true, "engine_start": true, "internal": true, "exit": true, "bad_exit": true,
	"out_of_memory": true, "panic": true, "no_error": true, "unspecified": true, "bad_result": true, "start_failed": true, "launch_failed": true,
}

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

const aThird = "lower the learning rate to a third"

// byCode has the settings that help against some of our own errors, and advice that is better than the
// hint of the error.
var byCode = map[string]struct {
	fix    string
	change func(Settings) map[string]any
}{
	contract.CodeDiverged:           {aThird, lowerRate},
	contract.CodeLossExploding:      {aThird, lowerRate},
	"LOSS_IS_NAN":                   {aThird, lowerRate},
	"LOSS_NOT_FINITE":               {aThird, lowerRate},
	contract.CodeModelCollapsed:     {"the model answers the same to everything: " + aThird + ", and check that the labels are balanced", lowerRate},
	contract.CodeLossFlat:           {"raise the learning rate, or check that the answers can be derived from the texts", higherRate},
	contract.CodeThroughputCollapse: {"see what else runs on the node: tunemesh node load NODE", nil},
	contract.CodeStepStalled:        {"see what else runs on the node: tunemesh node load NODE", nil},
	"OUT_OF_MEMORY":                 {"halve training.batch_size and double training.gradient_accumulation, which gives the same result", smallerBatch},
	"ENGINE_MISSING":                {"install it on the node with tunemesh engine install peft, or use the engine native", set("training.engine", "native")},
	"TIMEOUT":                       {"raise timeout_seconds of the stage in the pipeline; the next attempt continues from the last checkpoint", nil},
}

// OnAlarm returns what to do about an alarm of a training, with the settings that do it.
func OnAlarm(code string, s Settings) (fix string, change json.RawMessage) {
	fix, settings := known(code, s)
	return fix, patch(settings)
}

// known returns what to do about an error code, with the settings that do it.
func known(code string, s Settings) (fix string, settings map[string]any) {
	k := byCode[code]
	if k.change == nil {
		return k.fix, nil
	}
	settings = k.change(s)
	if rate, ok := settings["training.learning_rate"]; ok && rate == nil {
		return strings.Replace(k.fix, aThird, "use the automatic learning rate", 1), settings
	}
	return k.fix, settings
}

// onlyWarnings are codes of events that do not end a stage.
var onlyWarnings = map[string]bool{
	"MISSING_VALUES": true, "DUPLICATE_ROWS": true, "CONFLICTING_LABELS": true, "LABEL_VARIANTS": true, "RARE_CLASS": true, "CLASS_IMBALANCE": true, "TOO_FEW_ROWS": true, "SHORT_TEXTS": true, "LONG_TEXTS": true, "WHITESPACE": true,
	"PII_FOUND": true, "UNUSED_DATA": true, "CONVERTED": true, "NO_HEADER": true, "UNNAMED_COLUMN": true, "UNSURE_COLUMN": true, "EMPTY_SPLIT": true, "CLASS_WITHOUT_SAMPLES": true, "RESERVATION_TOO_SMALL": true, "LINES_DROPPED": true,
	"CHECKPOINT_SKIPPED": true, "BITS_CHANGE": true, "NO_JUDGE": true, "NOT_JUDGED": true, "LOST_IN_ROUNDING": true, "ANSWERS_CUT_OFF": true, "LOSS_SPIKE": true, "SAMPLES_TOO_LONG": true,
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
			if code == "" || onlyWarnings[code] && e.Code == "" && !strings.Contains(l.Text, "ERROR") {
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
	if vague[f.Rule] {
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
	f.ConfigPatch = patch(settings)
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
