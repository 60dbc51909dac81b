package app

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Kind is a kind of thing that users can name by its id, its name, or a unique start of either.
type Kind struct {
	what string         // such as "job"
	full *regexp.Regexp // matches whole ids, which are used without a lookup
	list func(*Call) ([]named, error)

	wholeNames bool // the start of a name is not enough
}

// ToDelete returns the kind for a command that deletes: a name must be whole, so that nobody
// deletes something else by leaving out a letter. The start of an id is enough.
func (k Kind) ToDelete() Kind {
	k.wholeNames = true
	return k
}

// named is a thing in the mesh. The note helps to tell it from others of that name.
type named struct{ id, name, note string }

var (
	Jobs = Kind{what: "job", full: regexp.MustCompile(`^job_[0-9A-Z]{26}$`), list: func(c *Call) ([]named, error) {
		list, err := c.Mesh.Jobs(c.Ctx)
		return each(list, func(j api.JobSummary) named {
			return named{j.ID, j.Name, fmt.Sprintf("%s, submitted %s ago", j.State, human.Age(j.CreatedAt, c.Now()))}
		}), err
	}}
	Datasets = Kind{what: "dataset", full: DatasetID, list: func(c *Call) ([]named, error) {
		list, err := c.Mesh.Datasets(c.Ctx)
		return each(list, func(d api.Dataset) named {
			return named{d.ID, d.Name, fmt.Sprintf("%s, uploaded %s ago", human.Bytes(d.Size), human.Age(d.CreatedAt, c.Now()))}
		}), err
	}}
	Nodes = Kind{what: "node", full: regexp.MustCompile(`^node_[0-9a-f]{12}$`), list: func(c *Call) ([]named, error) {
		list, err := c.Mesh.Nodes(c.Ctx)
		return each(list, func(n api.Node) named { return named{n.ID, n.Name, string(n.Status)} }), err
	}}
	Models = Kind{what: "model", list: func(c *Call) ([]named, error) {
		list, err := c.Mesh.Models(c.Ctx)
		return each(list, func(m api.Model) named { return named{id: m.Name, note: m.Architecture} }), err
	}}
)

// JobsAndModels is what can answer questions: a base model, or a job with its tuned model.
var JobsAndModels = Kind{what: "model", full: Jobs.full, list: func(c *Call) ([]named, error) {
	jobs, err := Jobs.list(c)
	if err != nil {
		return nil, err
	}
	models, err := Models.list(c)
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

// Find returns the id of the thing that a user means. If several match, the error lists them.
func (c *Call) Find(k Kind, word string) (string, error) {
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
				return "", Invalid("write the whole name, or the id", "%q is only the start of the %s %s", Clip(word), k.what, Clip(cmp.Or(n.name, n.id)))
			}
		}
	}
	return "", &api.Problem{Type: api.ProblemNotFound, Status: http.StatusNotFound, Title: http.StatusText(http.StatusNotFound),
		Detail: fmt.Sprintf("there is no %s %q", k.what, Clip(word)), Hint: fmt.Sprintf("list them with `tunemesh %s list`", k.what)}
}

func ambiguous(k Kind, word string, found []named) error {
	f := &Error{Code: ExitUsage, Title: fmt.Sprintf("%q can mean %s", Clip(word), human.Plural(len(found), k.what)), Hint: "write more of the name, or the id"}
	for _, n := range found[:min(len(found), mostCandidates)] {
		f.Fields = append(f.Fields, api.FieldError{Field: n.id, Message: strings.TrimPrefix(format.Cut(format.Clean(n.name), 40)+", "+n.note, ", ")})
	}
	if more := len(found) - mostCandidates; more > 0 {
		f.Fields = append(f.Fields, api.FieldError{Field: "...", Message: fmt.Sprintf("and %d more", more)})
	}
	return f
}

// Naming wraps a command whose first arguments name things of these kinds. The command gets their
// ids. An argument that is missing is left out.
func Naming(run func(*Call) error, kinds ...Kind) func(*Call) error {
	return func(c *Call) error {
		args := append([]string(nil), c.Args...)
		for i := range min(len(args), len(kinds)) {
			id, err := c.Find(kinds[i], args[i])
			if err != nil {
				return err
			}
			args[i] = id
		}
		c.Args = args
		return run(c)
	}
}

func IsNotFound(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}

// FindAll replaces all arguments with ids.
func (c *Call) FindAll(k Kind) error {
	kinds := make([]Kind, len(c.Args))
	for i := range kinds {
		kinds[i] = k
	}
	ids := *c
	err := Naming(func(found *Call) error { ids.Args = found.Args; return nil }, kinds...)(&ids)
	c.Args = ids.Args
	return err
}

var DatasetID = regexp.MustCompile(`^ds_[0-9a-f]{16}$`)

// NoData returns the error for a name that is neither a file nor a dataset.
func NoData(name string) error {
	return Invalid("check the path, or list the uploaded datasets with `tunemesh dataset list`", "%s is neither a file nor a dataset in the mesh", Clip(name))
}
