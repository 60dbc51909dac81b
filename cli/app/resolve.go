package app

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Kind is a kind of thing that users can name by its id, its name, or a unique start of either.
type Kind struct {
	what string         // such as "job"
	full *regexp.Regexp // matches whole ids, which are used without a lookup
	list func(*Call) ([]Named, error)

	wholeNames bool // the start of a name is not enough
}

// Named is a thing in the mesh. Note distinguishes it from others with the same name, and the shell shows Label
// beside the id. A thing without an ID is left out.
type Named struct{ ID, Name, Note, Label string }

// KindOf returns the kind of the things that list returns.
func KindOf[T any](what string, full *regexp.Regexp,
	list func(*client.Client, context.Context) ([]T, error), name func(*Call, T) Named) Kind {
	return KindIn(what, full, func(c *Call) ([]T, error) { return list(c.Mesh, c.Ctx) }, name)
}

// KindIn is like KindOf, for things that depend on the arguments of the command.
func KindIn[T any](what string, full *regexp.Regexp, list func(*Call) ([]T, error), name func(*Call, T) Named) Kind {
	return Kind{what: what, full: full, list: func(c *Call) (out []Named, err error) {
		items, err := list(c)
		for _, item := range items {
			if n := name(c, item); n.ID != "" {
				out = append(out, n)
			}
		}
		return out, err
	}}
}

// ToDelete returns the kind for a command that deletes: a name must be whole, so that nobody
// deletes something else by leaving out a letter. The start of an id is enough.
func (k Kind) ToDelete() Kind {
	k.wholeNames = true
	return k
}

// The kinds that several subjects refer to.
var (
	Jobs     = JobsIn()
	Datasets = KindOf("dataset", DatasetID, (*client.Client).Datasets, func(c *Call, d api.Dataset) Named {
		return Named{d.ID, d.Name, fmt.Sprintf("%s, uploaded %s ago", human.Bytes(d.Size), c.Age(d.CreatedAt)), d.Name}
	})
	Nodes = KindOf("node", regexp.MustCompile(`^node_[0-9a-f]{12}$`), (*client.Client).Nodes, func(_ *Call, n api.Node) Named {
		return Named{n.ID, n.Name, string(n.Status), n.Name + " " + NodeStatus(n)}
	})
	Models = KindOf("model", nil, (*client.Client).Models, func(_ *Call, m api.Model) Named {
		return Named{ID: m.Name, Note: m.Architecture, Label: m.Architecture}
	})
	Workspaces = KindOf("workspace", nil, (*client.Client).Workspaces, func(_ *Call, w api.WorkspaceInfo) Named { return Named{ID: w.Name} })
)

// The forms of whole ids.
var (
	DatasetID = regexp.MustCompile(`^ds_[0-9a-f]{16}$`)
	jobID     = regexp.MustCompile(`^job_[0-9A-Z]{26}$`)
)

// JobsIn returns the kind of the jobs in these states, or of all jobs without states.
func JobsIn(states ...api.JobState) Kind {
	return KindOf("job", jobID, (*client.Client).Jobs, func(c *Call, j api.JobSummary) Named {
		if len(states) > 0 && !slices.Contains(states, j.State) {
			return Named{}
		}
		return Named{j.ID, j.Name, fmt.Sprintf("%s, submitted %s ago", j.State, c.Age(j.CreatedAt)), string(j.State) + " " + j.Name}
	})
}

// JobsAndModels are what can answer questions: a base model, or a job with its tuned model.
var JobsAndModels = Kind{what: "model", full: Jobs.full, list: func(c *Call) ([]Named, error) {
	jobs, err := Jobs.list(c)
	if err != nil {
		return nil, err
	}
	models, err := Models.list(c)
	return append(jobs, models...), err
}}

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
	for _, matches := range []func(Named) bool{
		func(n Named) bool { return n.ID == word },
		func(n Named) bool { return n.Name == word },
		func(n Named) bool {
			if k.wholeNames {
				return k.full != nil && startOfID(n.ID)
			}
			return startOfID(n.ID) || start(n.Name)
		},
	} {
		switch found := slices.DeleteFunc(slices.Clone(all), func(n Named) bool { return !matches(n) }); len(found) {
		case 0:
		case 1:
			return found[0].ID, nil
		default:
			return "", ambiguous(k, word, found)
		}
	}
	if k.wholeNames {
		for _, n := range all {
			if startOfID(n.ID) || start(n.Name) {
				return "", Invalid("write the whole name, or the id", "%q is only the start of the %s %s",
					Clip(word), k.what, Clip(cmp.Or(n.Name, n.ID)))
			}
		}
	}
	return "", &api.Problem{Type: api.ProblemNotFound, Status: http.StatusNotFound, Title: http.StatusText(http.StatusNotFound),
		Detail: fmt.Sprintf("there is no %s %q", k.what, Clip(word)), Hint: fmt.Sprintf("list them with `tunemesh %s list`", k.what)}
}

func ambiguous(k Kind, word string, found []Named) error {
	f := &Error{Code: ExitUsage, Title: fmt.Sprintf("%q can mean %s", Clip(word), human.Plural(len(found), k.what)),
		Hint: "write more of the name, or the id"}
	for _, n := range found[:min(len(found), mostCandidates)] {
		f.Fields = append(f.Fields,
			api.FieldError{Field: n.ID, Message: strings.TrimPrefix(format.Cut(format.Clean(n.Name), 40)+", "+n.Note, ", ")})
	}
	if more := len(found) - mostCandidates; more > 0 {
		f.Fields = append(f.Fields, api.FieldError{Field: "...", Message: fmt.Sprintf("and %d more", more)})
	}
	return f
}

// Resolve replaces the first arguments, which are names of the given kinds, with ids.
func (c *Call) Resolve(kinds ...Kind) (err error) {
	for i := range min(len(c.Args), len(kinds)) {
		if c.Args[i], err = c.Find(kinds[i], c.Args[i]); err != nil {
			return err
		}
	}
	return nil
}

// FindDataset is Find for a word that could also have been the name of a file.
func (c *Call) FindDataset(word string) (string, error) {
	id, err := c.Find(Datasets, word)
	if client.IsNotFound(err) {
		return "", NoData(word)
	}
	return id, err
}

// NoData returns the error for a name that is neither a file nor a dataset.
func NoData(name string) error {
	return Invalid("check the path, or list the uploaded datasets with `tunemesh dataset list`",
		"%s is neither a file nor a dataset in the mesh", Clip(name))
}
