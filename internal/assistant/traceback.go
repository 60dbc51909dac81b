package assistant

import (
	"regexp"
	"slices"
	"strings"
)

// raised is an exception of Python in a log.
type raised struct {
	class, message string
	line           int    // index of the line with the class
	from           int    // index of the first line of its traceback, and of those that led to it
	process        string // worker that printed it, such as [rank2]
	place          string // last line of the user's own code, or ""
	harmless       bool   // Python ignored it
}

var (
	traceback = regexp.MustCompile(`Traceback \(most recent call last\)`)
	// leads matches what stands between two exceptions of which the first led to the second.
	leads = regexp.MustCompile(`^(?:During handling of the above exception|The above exception was the direct cause)`)
	// frame matches a place in the program, also as rich and Jupyter print it.
	frame = regexp.MustCompile(`^\s*(?:File "(.+?)", line (\d+)|│ (\S+\.py):(\d+) in |File (\S+\.py):(\d+), in )`)
	// numbered matches the code that rich and Jupyter print below.
	numbered = regexp.MustCompile(`^(?:│|\s*(?:-+> ?)?\d+ )`)
	// library matches files that the user did not write.
	library = regexp.MustCompile(`site-packages|dist-packages|[/\\](?i:lib)(?:64)?[/\\]python\d|[/\\]Lib[/\\]|^<|[/\\]bin[/\\]`)
	// exception matches the last line of a traceback. Exceptions of libraries have the name of their module,
	// and not all end in Error.
	exception = regexp.MustCompile(`^\s*((?:\w+\.)*\w*(?:Error|Exception|Interrupt|Exit)|(?:[a-z]\w*\.)+(?:[A-Z]\w+|error)): (.+)`)
	// bare matches it after a traceback, where an exception needs neither a known ending nor a message.
	bare = regexp.MustCompile(`^((?:\w+\.)*[A-Z]\w*)(?::\s*(.*))?$`)
)

// ended matches a line as the end of a traceback.
func ended(said string, inside bool) []string {
	m := exception.FindStringSubmatch(said)
	if m == nil && inside {
		m = bare.FindStringSubmatch(said)
	}
	if m == nil || strings.HasSuffix(m[1], "RemoteTraceback") {
		return nil
	}
	return m
}

// exceptions returns the exceptions in a log, and marks the lines that show code. Workers print at the same
// time, so each has its own traceback.
func exceptions(lines []Line) []raised {
	type state struct {
		inside, code, led bool
		next              raised
		before            int // where the traceback before this one began
	}
	var out []raised
	open := map[string]*state{}
	for i := range lines {
		l := &lines[i]
		s := open[l.process]
		if s == nil {
			s = &state{}
			open[l.process] = s
		}
		if m := frame.FindStringSubmatch(l.said); m != nil {
			l.kind, s.code = code, true
			if file, number := m[1]+m[3]+m[5], m[2]+m[4]+m[6]; !library.MatchString(file) {
				s.next.place = file + ", line " + number
			}
			continue
		}
		if m := ended(l.said, s.inside); m != nil {
			s.next.class, s.next.message, s.next.line, s.next.process = m[1], strings.TrimSpace(m[2]), i, l.process
			if s.next.message == "" {
				s.next.message = following(lines[i+1:], l.process)
			}
			if s.led {
				s.next.from = s.before
			} else if !s.inside {
				s.next.from = i
			}
			out = append(out, s.next)
			*s = state{before: s.next.from}
			continue
		}
		switch {
		case traceback.MatchString(l.said):
			s.inside, s.next.from = true, i
		case leads.MatchString(l.said):
			s.led = true
		case strings.HasPrefix(l.said, "Exception ignored in"):
			s.next.harmless = true
		case s.code, s.inside && numbered.MatchString(l.said):
			l.kind = code
		}
		s.code = false
	}
	return out
}

// following returns the first line of a message that begins below the class of its exception.
func following(lines []Line, process string) string {
	for _, l := range lines[:min(len(lines), 2)] {
		if text := strings.TrimSpace(l.said); l.process == process && text != "" && l.said != text && !traceback.MatchString(text) {
			return text
		}
	}
	return ""
}

// words returns the lines of the exception's message.
func (r raised) words(lines []Line) []Line {
	end := r.line + 1
	for end < min(len(lines), r.line+5) && lines[end].process == r.process && lines[end].kind == plain &&
		!traceback.MatchString(lines[end].said) && !fails.MatchString(lines[end].said) {
		end++
	}
	return lines[r.line:end]
}

// launchers are exceptions with which a program reports that another one has failed.
var launchers = regexp.MustCompile(`(?:CalledProcessError|SignalException|SystemExit|ProcessRaisedException)$`)

// mistakes are exceptions that come from the program's own code or data, not from the node.
var mistakes = regexp.MustCompile(`^(?:builtins\.)?(?:Name|UnboundLocal|Key|Index|Attribute|Type|Syntax|Indentation|Tab|ZeroDivision)Error$`)

// unknown returns the exception that ended the program, if no rule knows it. Of several workers, the first one
// to fail has the cause.
func unknown(lines []Line, all []raised) (raised, bool) {
	all = slices.DeleteFunc(slices.Clone(all), func(r raised) bool {
		return r.harmless || lines[r.line].kind != plain || slices.ContainsFunc(causes(), func(m cause) bool {
			_, ok := m.find(r.words(lines), Settings{})
			return ok
		})
	})
	if len(all) == 0 {
		return raised{}, false
	}
	best := all[len(all)-1]
	if best.process != "" {
		best = all[0]
	}
	for _, r := range all {
		if r.process == best.process && (!launchers.MatchString(r.class) || launchers.MatchString(best.class)) {
			best = r
		}
	}
	return best, true
}
