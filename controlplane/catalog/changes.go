package catalog

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Editor is somebody who edits or deletes a job, a dataset or a base model. Its methods return the command
// that does it, or the problem that says why not.
type Editor struct {
	View state.View
	Name string
	Now  time.Time
	// Controls reports whether the editor created something or is an admin of its workspace.
	Controls func(workspace string, owner api.Owner) bool
	// ChangesModel reports whether the editor may change a base model.
	ChangesModel func(name string) bool
}

// MayChange returns an error unless the editor may change an object. what names it in the error, such as "job ID".
func (e Editor) MayChange(what, workspace string, by api.Owner) error {
	if e.Controls(workspace, by) {
		return nil
	}
	return problem.Forbidden("%s was created by %s: only they or an admin can change it", what, cmp.Or(by.Name, "somebody else"))
}

// may calls allowed for a job or a dataset, and does its own check for a model. It returns state.ErrNotFound if
// the object does not exist.
func (e Editor) may(kind api.DeletionKind, id string, allowed func(what, workspace string, by api.Owner) error) error {
	switch kind {
	case api.DeletionModel:
		if _, err := e.View.Model(id); err != nil || e.ChangesModel(id) {
			return err
		}
		return problem.Forbidden("model %s is shared by all workspaces: changing it requires the role admin", id)
	case api.DeletionDataset:
		d, err := e.View.Dataset(id)
		return cmp.Or(err, allowed("dataset "+id, d.Workspace, d.Owner))
	}
	j, err := e.View.Job(id)
	return cmp.Or(err, allowed("job "+id, j.Workspace, j.Owner))
}

// Edit changes a name, labels or notes.
func (e Editor) Edit(kind api.DeletionKind, id string, edit api.Edit) (state.Command, error) {
	switch err := e.may(kind, id, e.MayChange); {
	case kind == api.DeletionModel && edit.Name != nil:
		return nil, problem.Field("name", "cannot be changed, because jobs refer to it: import the model under another name")
	case err != nil:
		return nil, err
	case kind != api.DeletionJob && len(edit.Labels) > 0:
		return nil, problem.Field("labels", "cannot be set: only jobs have labels")
	case kind == api.DeletionDataset && edit.Name != nil:
		d, _ := e.View.Dataset(id) // may has found it
		if err := checkRename(d.Name, *edit.Name); err != nil {
			return nil, err
		}
	}
	out := state.Describe{Of: kind, ID: id, Name: edit.Name, Notes: edit.Notes}
	for _, name := range slices.Sorted(maps.Keys(edit.Labels)) {
		out.Labels = append(out.Labels, state.Label{Name: name, Value: edit.Labels[name]})
	}
	return out, nil
}

// MaxFileName limits the length of a dataset's name in bytes.
const MaxFileName = 255

// CheckFileName returns a problem about the field "name" unless the name is valid for a dataset.
func CheckFileName(name string) error {
	switch {
	case name == "":
		return problem.Field("name", "is required: use the file name with its extension")
	case len(name) > MaxFileName:
		return problem.Field("name", "is %d bytes long, at most %d are allowed", len(name), MaxFileName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || strings.ContainsAny(name, `/\`):
		return problem.Field("name", "must be a plain file name without slashes or control characters")
	}
	return nil
}

// checkRename keeps the extension of a dataset, because jobs read the file by it.
func checkRename(from, to string) error {
	extension := path.Ext(from)
	if slices.Contains([]string{".gz", ".zst", ".bz2", ".xz"}, extension) {
		extension = path.Ext(strings.TrimSuffix(from, extension)) + extension
	}
	if err := CheckFileName(to); err != nil || strings.HasSuffix(to, extension) && to != extension {
		return err
	}
	return problem.Field("name", "is %q, but must keep the extension %s", to, extension)
}
