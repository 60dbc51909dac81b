package assistant

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/internal/lists"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// cause is a known reason for a failure, with the lines by which programs report it.
type cause struct {
	rule, message, fix string
	lines              []expression
	change             func(Settings) map[string]any // nil if no setting helps
	rank               int
}

// Ranks of causes. A log often has several: the failure, what follows from it, and old warnings.
const (
	consequence = iota + 1 // follows from another failure, or is only a warning
	waiting                // follows from another failure too, but comes before the end of the process
	aftermath              // ends a program, but often follows from another failure
	failure                // ends a program
	exhausted              // the node has run out of something; everything else follows
)

var rankNames = []string{"consequence", "waiting", "aftermath", "failure", "exhausted"}

//go:embed data/causes.txt
var causesText string

// causes are compiled on first use, because most commands never need the hundreds of expressions.
var causes = sync.OnceValue(func() (all []cause) {
	file := lists.MustParse(causesText)
	for _, rule := range file.Names {
		c := cause{rule: rule}
		for _, entry := range file.Get(rule) {
			switch key, value, _ := strings.Cut(entry, ": "); key {
			case "rank":
				c.rank = slices.Index(rankNames, value) + 1
			case "message":
				c.message = value
			case "fix":
				c.fix = value
			case "change":
				c.change = changeOf(value)
			case "line":
				c.lines = append(c.lines, compile(value))
			default:
				panic(fmt.Sprintf("causes.txt: %s has the unknown key %q", rule, key))
			}
		}
		all = append(all, c)
	}
	return all
})

func changeOf(text string) func(Settings) map[string]any {
	switch text {
	case "smaller_batch":
		return smallerBatch
	case "lower_rate":
		return func(s Settings) map[string]any { return plan.LowerRate(s.LearningRate) }
	}
	var settings map[string]any
	if err := json.Unmarshal([]byte(text), &settings); err != nil {
		panic(fmt.Sprintf("causes.txt: change: %s: %v", text, err))
	}
	return func(Settings) map[string]any { return settings }
}

// expression is a regular expression with a part that every match contains. Looking for that part
// first makes the search 50 times faster.
type expression struct {
	*regexp.Regexp
	part string // in lower case
}

func compile(text string) expression {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		panic(err)
	}
	return expression{regexp.MustCompile(`(?i)` + text), strings.ToLower(fixedPart(tree.Simplify()))}
}

// fixedPart returns the longest text that every match of an expression contains, or "".
func fixedPart(r *syntax.Regexp) string {
	switch r.Op {
	case syntax.OpLiteral:
		return string(r.Rune)
	case syntax.OpCapture, syntax.OpPlus:
		return fixedPart(r.Sub[0])
	case syntax.OpConcat:
		best := ""
		for _, part := range r.Sub {
			if text := fixedPart(part); len(text) > len(best) {
				best = text
			}
		}
		return best
	}
	return ""
}
