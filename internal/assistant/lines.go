package assistant

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// Line is a line of a log.
type Line struct {
	Number int    // in the given log, from 1; 0 if it is an event
	Event  uint64 // number of the job's event; 0 if the line was given
	Code   string // error code of the event
	Text   string
	Patch  json.RawMessage // settings that the event proposes

	said    string // Text without what comes before it in many logs
	lower   string // said in lower case
	level   string // in the log of a job: STATE, ERROR, ...; "" in other logs
	message string // said without the error code
	process string // worker that printed it, such as [rank2]
	kind    kind
}

// kind is what a line is worth as evidence.
type kind int

const (
	plain    kind = iota
	survived      // the program went on after it
	echo          // a worker noticed that another one had gone
	warning
	code // of a traceback; it says what the program does, not what went wrong
)

// before matches what logs put in front of what a program has printed: the time, the level, the number of
// a process, in the log of a job the stage, and the frame around a group of exceptions.
var before = regexp.MustCompile(`^(?:\[?(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?\s+)?(?:(STATE|METRIC|DEBUG|INFO|WARN|ERROR)\s{2,}\S+\s+)?(?:std(?:err|out)(?::| [FP])\s*)?(?:(\[(?:rank|default)\d+\]|\[\d+,\d+\]<std\w+>|\d{1,4}):\s?)?(?:\s+\| )?`)

// colors matches the codes with which programs color what they print.
var colors = regexp.MustCompile(`\x1b\[[\d;]*[A-Za-z]`)

var (
	warns = regexp.MustCompile(`Warning: |\bWARN(?:ING)?\b|^\s*(?:warnings\.)?warn\(|^\[W\d* |\b[WI] tensorflow/|\b[WE] external/local_xla|pip's dependency resolver|which is incompatible\.$|silently ignoring|(?i:\bretrying\b|will retry)`)
	// fails matches what looks like a warning but reports a failure.
	fails    = regexp.MustCompile(`NCCL WARN|torch\.distributed\.elastic`)
	needsGPU = regexp.MustCompile(`\bGPUs?\b|\bCUDA\b`)
	// lost matches what workers say when another one has gone.
	lost = regexp.MustCompile(`(?i)(?:store->get|c10d|gloo|TCPStore|sendBytes|recvValue).*(?:reset by peer|closed by peer|broken pipe|connection closed)`)
	// works matches what only a program prints that still runs.
	works = regexp.MustCompile(`\blevel=(?:info|INFO)\b|^\{'(?:loss|eval_loss|train_loss)'|\b(?:loss|lr)\b[=: ]+\d|^\[?INFO\b|\[INFO\]|^(?:Epoch|Step|step)\b|^\*+ Running|^Saving model checkpoint|^Loading checkpoint shards|^Generating \w+ split`)
)

// Lines splits a log into lines.
func Lines(log string) []Line {
	var out []Line
	for text := range strings.Lines(log) {
		out = append(out, Line{Number: len(out) + 1, Text: strings.TrimRight(text, "\r\n")})
	}
	return out
}

// read finds out what each line is worth as evidence, and which exceptions the log has.
func read(lines []Line) []raised {
	for i := range lines {
		l := &lines[i]
		l.Text = strings.ToValidUTF8(l.Text[:min(len(l.Text), longestLine)], "")
		l.Text = colors.ReplaceAllString(l.Text, "")
		if i := strings.LastIndexByte(l.Text, '\r'); i >= 0 && strings.TrimSpace(l.Text[i:]) != "" {
			l.Text = l.Text[i+1:] // a progress bar writes over itself
		}
		at := before.FindStringSubmatchIndex(l.Text)
		if at[2] >= 0 {
			l.level = l.Text[at[2]:at[3]]
		}
		if at[4] >= 0 {
			l.process = l.Text[at[4]:at[5]]
		}
		l.said = l.Text[at[1]:]
		l.lower = strings.ToLower(l.said)
		l.findCode()
		switch {
		case lost.MatchString(l.said):
			l.kind = echo
		case warns.MatchString(l.said) && !fails.MatchString(l.said):
			l.kind = warning
		}
	}
	all := exceptions(lines)
	for _, r := range all {
		if r.harmless {
			lines[r.line].kind = warning
		}
	}
	// A program that needs a GPU and finds none has often been warned why.
	if slices.ContainsFunc(all, func(r raised) bool { return needsGPU.MatchString(r.message) }) {
		for i := range lines {
			if lines[i].kind == warning && strings.Contains(lines[i].said, "CUDA initialization") {
				lines[i].kind = plain
			}
		}
	}
	runs, goesOn := map[string]bool{}, false
	for i := len(lines) - 1; i >= 0; i-- {
		l := &lines[i]
		if l.kind == plain && runs[l.process] {
			l.kind = survived
		}
		if works.MatchString(l.said) && !strings.Contains(l.said, "NCCL INFO") && !strings.HasPrefix(l.said, "wandb:") {
			runs[l.process] = true
		}
		// A stage that prints after a change of state is another stage, or another attempt.
		if l.level == "STATE" && goesOn {
			runs[""] = true
		}
		goesOn = goesOn || l.level != "" && l.level != "STATE"
	}
	return all
}
