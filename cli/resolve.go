package cli

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// kind is a kind of thing that users can name by its id, its name, or a unique start of either.
type kind struct {
	what string         // such as "job"
	full *regexp.Regexp // matches whole ids, which are used without a lookup
	list func(*call) ([]named, error)

	wholeNames bool // the start of a name is not enough
}

// toDelete returns the kind for a command that deletes: a name must be whole, so that nobody
// deletes something else by leaving out a letter. The start of an id is enough.
func (k kind) toDelete() kind {
	k.wholeNames = true
	return k
}

// named is a thing in the mesh. The note helps to tell it from others of that name.
type named struct{ id, name, note string }

var (
	jobKind = kind{what: "job", full: regexp.MustCompile(`^job_[0-9A-Z]{26}$`), list: func(c *call) ([]named, error) {
		list, err := c.mesh.Jobs(c.ctx)
		return each(list, func(j api.JobSummary) named {
			return named{j.ID, j.Name, fmt.Sprintf("%s, submitted %s ago", j.State, human.Age(j.CreatedAt, c.Now()))}
		}), err
	}}
	datasetKind = kind{what: "dataset", full: datasetID, list: func(c *call) ([]named, error) {
		list, err := c.mesh.Datasets(c.ctx)
		return each(list, func(d api.Dataset) named {
			return named{d.ID, d.Name, fmt.Sprintf("%s, uploaded %s ago", human.Bytes(d.Size), human.Age(d.CreatedAt, c.Now()))}
		}), err
	}}
	nodeKind = kind{what: "node", full: regexp.MustCompile(`^node_[0-9a-f]{12}$`), list: func(c *call) ([]named, error) {
		list, err := c.mesh.Nodes(c.ctx)
		return each(list, func(n api.Node) named { return named{n.ID, n.Name, string(n.Status)} }), err
	}}
	modelKind = kind{what: "model", list: func(c *call) ([]named, error) {
		list, err := c.mesh.Models(c.ctx)
		return each(list, func(m api.Model) named { return named{id: m.Name, note: m.Architecture} }), err
	}}
)

// askable is what can answer questions: a base model, or a job with its tuned model.
var askable = kind{what: "model", full: jobKind.full, list: func(c *call) ([]named, error) {
	jobs, err := jobKind.list(c)
	if err != nil {
		return nil, err
	}
	models, err := modelKind.list(c)
	return append(jobs, models...), err
}}

func each[T any](list []T, of func(T) named) []named {
	out := make([]named, 0, len(list))
	for _, v := range list {
		out = append(out, of(v))
	}
	return out
}

// mostCandidates limits how many candidates an error lists.
const mostCandidates = 10

// find returns the id of the thing that a user means. If several match, the error lists them.
func (c *call) find(k kind, word string) (string, error) {
	if k.full != nil && k.full.MatchString(word) {
		return word, nil
	}
	all, err := k.list(c)
	if err != nil {
		return "", err
	}
	start := func(s string) bool { return word != "" && strings.HasPrefix(strings.ToLower(s), strings.ToLower(word)) }
	startOfID := func(id string) bool { // with or without job_
		_, rest, _ := strings.Cut(id, "_")
		return start(id) || start(rest)
	}
	for _, matches := range []func(named) bool{
		func(n named) bool { return n.id == word },
		func(n named) bool { return n.name == word },
		func(n named) bool {
			if k.wholeNames {
				return k.full != nil && startOfID(n.id)
			}
			return startOfID(n.id) || start(n.name)
		},
	} {
		var found []named
		for _, n := range all {
			if matches(n) {
				found = append(found, n)
			}
		}
		switch len(found) {
		case 0:
		case 1:
			return found[0].id, nil
		default:
			return "", ambiguous(k, word, found)
		}
	}
	if k.wholeNames {
		for _, n := range all {
			if startOfID(n.id) || start(n.name) {
				return "", invalid("write the whole name, or the id", "%q is only the start of the %s %s", clip(word), k.what, clip(cmp.Or(n.name, n.id)))
			}
		}
	}
	return "", &api.Problem{Type: api.ProblemNotFound, Status: http.StatusNotFound, Title: http.StatusText(http.StatusNotFound),
		Detail: fmt.Sprintf("there is no %s %q", k.what, clip(word)), Hint: fmt.Sprintf("list them with `tunemesh %s list`", k.what)}
}

func ambiguous(k kind, word string, found []named) error {
	f := &failure{code: ExitUsage, title: fmt.Sprintf("%q can mean %s", clip(word), human.Plural(len(found), k.what)), hint: "write more of the name, or the id"}
	for _, n := range found[:min(len(found), mostCandidates)] {
		f.fields = append(f.fields, api.FieldError{Field: n.id, Message: strings.TrimPrefix(format.Cut(format.Clean(n.name), 40)+", "+n.note, ", ")})
	}
	if more := len(found) - mostCandidates; more > 0 {
		f.fields = append(f.fields, api.FieldError{Field: "...", Message: fmt.Sprintf("and %d more", more)})
	}
	return f
}

// naming wraps a command whose first arguments name things of these kinds. The command gets their
// ids. An argument that is missing is left out.
func naming(run func(*call) error, kinds ...kind) func(*call) error {
	return func(c *call) error {
		args := append([]string(nil), c.args...)
		for i := range min(len(args), len(kinds)) {
			id, err := c.find(kinds[i], args[i])
			if err != nil {
				return err
			}
			args[i] = id
		}
		c.args = args
		return run(c)
	}
}
