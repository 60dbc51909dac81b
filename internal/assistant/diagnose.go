package assistant

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

const (
	lastLines   = 3000 // of a log are read: the end tells why a program failed
	longestLine = 4000 // bytes of a line that are read
)

// Settings are those of a training run that advice can change. 0 means unknown.
type Settings struct {
	BatchSize, GradientAccum, MaxLength, Epochs, MaxSteps int
	LearningRate                                          float64
	OwnRate                                               bool // the user has set the learning rate
}

// found is a cause with the first lines that show it.
type found struct {
	finding api.AdviceFinding
	rank    int
	kind    kind   // of the lines that show it
	last    int    // index of the last of these lines
	process string // worker that printed the first one
}

// weight orders causes. What the program survived counts less than what ended it, but more than what
// follows from a failure.
func (f found) weight() int {
	switch {
	case f.kind == warning:
		return 0
	case f.kind == echo:
		return min(f.rank, consequence)
	case f.kind == survived && f.rank > waiting:
		return f.rank
	case f.rank > waiting:
		return f.rank + exhausted
	}
	return f.rank
}

// of reports whether a cause can be that of a worker. Lines without a worker can belong to any.
func (f found) of(process string) bool { return f.process == "" || f.process == process }

// ends reports whether a cause ended the program by itself.
func (f found) ends() bool { return f.weight() > exhausted }

// Diagnose finds out why something failed, from the lines of its log and, if there is one, the error of
// the stage. The most likely cause comes first.
func Diagnose(lines []Line, e *api.StageError, s Settings) []api.AdviceFinding {
	lines = slices.Clone(lines[max(0, len(lines)-lastLines):])
	if e != nil {
		lines = append(lines, foreignLines(e)...)
	}
	thrown := read(lines)
	var all []found
	for _, m := range causes() {
		if f, ok := m.find(lines, s); ok {
			all = append(all, f)
		}
	}
	first := firstToFail(lines, all, thrown)
	slices.SortStableFunc(all, func(a, b found) int {
		if c := cmp.Compare(b.weight(), a.weight()); c != 0 {
			return c
		}
		if x, y := a.of(first), b.of(first); x != y {
			if x {
				return -1
			}
			return 1
		}
		return cmp.Compare(b.last, a.last)
	})
	if r, ok := unknown(lines, thrown); ok && r.explains(all, first) {
		f := r.found(lines)
		if launchers.MatchString(r.class) { // the program itself may have said more before it
			if said, ok := lastError(lines[:r.from]); ok {
				f = said
			}
		}
		all = slices.Insert(all, 0, f)
	} else if ok && all[0].last < r.from && all[0].rank < exhausted && !launchers.MatchString(r.class) {
		// The program may have gone on after the known trouble, and failed for another reason.
		all[0].finding.Confidence = 0.6
		all = slices.Insert(all, 1, r.found(lines))
	}
	if len(all) == 0 || all[0].kind == warning {
		if f, ok := lastError(lines); ok {
			all = slices.Insert(all, 0, f)
		}
	}
	var out []api.AdviceFinding
	for i, f := range all {
		if i > 0 && all[0].kind == plain && (f.kind == warning || f.kind == survived && f.rank < exhausted) {
			continue // what ended the program makes old troubles unlikely
		}
		switch {
		case f.kind == warning:
			f.finding.Message, f.finding.Confidence = "the program was warned: "+f.finding.Message, 0.3
			f.finding.ConfigPatch = nil
		case i > 0 && !f.ends() && all[0].ends():
			f.finding.Confidence = 0.3
		case f.kind != plain:
			f.finding.Confidence = min(f.finding.Confidence, 0.6)
		}
		if i > 0 && f.finding.Confidence > 0.3 {
			f.finding.Confidence = round2(f.finding.Confidence * 0.6)
		}
		out = append(out, f.finding)
	}
	own := ownFinding(lines, e, s)
	known := len(out) > 0 && all[0].rank > waiting && all[0].kind != warning
	if known && own.Rule == out[0].Rule { // both say the same
		own.Fix, own.Evidence, out = cmp.Or(own.Fix, out[0].Fix), out[0].Evidence, out[1:]
		known = false
	}
	switch {
	case own.Rule == "" || vague(own.Rule) && known: // the log says more than "it crashed"
	case known && all[0].rank == exhausted, len(out) > 0 && own.Rule == "crashed": // a signal says more, too
		out = append(out, own)
	default:
		out = append([]api.AdviceFinding{own}, out...)
	}
	return few(out)
}

// find looks for a cause in a log. Lines that prove more replace those that prove less.
func (m cause) find(lines []Line, s Settings) (found, bool) {
	out := found{last: -1, rank: m.rank, kind: code}
	for i, l := range lines {
		if l.kind > out.kind || l.kind == code || explained(l.Code) {
			continue
		}
		for _, e := range m.lines {
			if !strings.Contains(l.lower, e.part) {
				continue
			}
			at := e.FindStringSubmatchIndex(l.said)
			if at == nil {
				continue
			}
			if l.kind < out.kind {
				message := strings.Join(strings.Fields(string(e.ExpandString(nil, m.message, l.said, at))), " ")
				out.kind, out.process = l.kind, l.process
				out.finding = api.AdviceFinding{Rule: m.rule, Message: strings.TrimSuffix(message, ":"), Fix: m.fix, Confidence: 0.9}
				if m.rank <= waiting {
					out.finding.Confidence = 0.6
				}
				if m.change != nil {
					out.finding.ConfigPatch = contract.Patch(m.change(s))
				}
			}
			out.last = i
			cite(&out.finding.Evidence, l)
			break
		}
	}
	return out, out.last >= 0
}

// firstToFail returns the worker whose failure came first. The others often fail because of it.
func firstToFail(lines []Line, all []found, thrown []raised) string {
	for _, r := range thrown {
		if !r.harmless && lines[r.line].kind == plain && !slices.ContainsFunc(all, func(f found) bool { return f.last == r.line && !f.ends() }) {
			return r.process
		}
	}
	return ""
}

// cite adds a line to the evidence, up to five.
func cite(e *api.AdviceEvidence, l Line) {
	if l.Number > 0 && len(e.Lines) < 5 {
		e.Lines = append(e.Lines, l.Number)
	}
	if l.Event > 0 && len(e.Events) < 5 && !slices.Contains(e.Events, l.Event) {
		e.Events = append(e.Events, l.Event)
	}
}

// found describes an exception that no rule knows.
func (r raised) found(lines []Line) found {
	what := r.class
	if r.message != "" {
		what += ": " + r.message
	}
	f := found{rank: failure, last: r.line, process: r.process, finding: api.AdviceFinding{Rule: "exception",
		Message: "the program ended with " + what, Fix: "the lines above the error show where in the program it happened", Confidence: 0.5}}
	if r.place != "" {
		f.finding.Fix = "look at " + r.place + ", where it happened"
	}
	cite(&f.finding.Evidence, lines[r.line])
	return f
}

// explains reports whether an exception that no rule knows says more than the known causes, the most likely
// one first: they only follow from it, or are from before a mistake in the program.
func (r raised) explains(known []found, first string) bool {
	if len(known) == 0 || !known[0].ends() {
		return true
	}
	if known[0].rank == exhausted {
		return false
	}
	return r.line > known[0].last && mistakes.MatchString(r.class) || r.process == first && !known[0].of(first)
}

// troubled matches what programs write about a failure in any words.
var troubled = regexp.MustCompile(`(?i)\b(?:error|fatal|fail(?:ed|ure)|panic|abort(?:ed|ing)|cannot|could not|unable to|denied|exception)\b|\bexit(?:ed)?(?: with)?(?: code| status)? [1-9]`)

// reported matches how a program says that another one has failed.
var reported = regexp.MustCompile(`^make(?:\[\d+\])?: |(?i)\bexit(?:ed)?(?: with)?(?: code| status)? \d|non-zero exit`)

// lastError quotes the last line that looks like an error, for a log without a known cause or exception.
func lastError(lines []Line) (found, bool) {
	last := -1
	for i, l := range slices.Backward(lines) {
		if l.kind != plain || !troubled.MatchString(l.said) {
			continue
		}
		if last < 0 || reported.MatchString(lines[last].said) {
			last = i
		}
	}
	if last >= 0 {
		l := lines[last]
		f := found{rank: waiting, last: last, finding: api.AdviceFinding{Rule: "unknown_error",
			Message: "the log ends with an error that no rule knows: " + strings.TrimSpace(l.said),
			Fix:     "the lines before it often say more", Confidence: 0.3}}
		cite(&f.finding.Evidence, l)
		return f, true
	}
	return found{}, false
}

// smallerBatch halves the samples that are in memory at a time, and keeps the samples per step.
func smallerBatch(s Settings) map[string]any {
	switch {
	case s.BatchSize > 1:
		return map[string]any{"training.batch_size": s.BatchSize / 2, "training.gradient_accumulation": 2 * max(s.GradientAccum, 1)}
	case s.BatchSize == 1 && s.MaxLength > 64:
		return map[string]any{"preprocessing.max_length": s.MaxLength / 2}
	case s.BatchSize == 1:
		return map[string]any{"training.base_precision": "int8"}
	}
	return map[string]any{"training.batch_size": 1, "training.gradient_accumulation": 8}
}
