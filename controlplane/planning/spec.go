package planning

import (
	"cmp"
	"crypto/sha256"
	"regexp"
	"unicode/utf8"

	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// jobID matches the id of a job. Job ids become parts of object keys and file names, and sorting by id
// sorts by age.
var jobID = regexp.MustCompile(`^job_[0-7][0-9A-HJKMNP-TV-Z]{25}$`)

// KeyedID derives the id of a job from the caller and an idempotency key. A repeated request has the same
// id and therefore returns the existing job, on every server and at any time.
func KeyedID(caller, key string) string {
	sum := sha256.Sum256([]byte("tunemesh job\x00" + caller + "\x00" + key))
	return api.JobPrefix + ulid.ULID(sum[:16]).String()
}

// Settle fills in the workspace and the name of a job from its dataset. It narrows the caller's view to
// that workspace. choose returns the workspace in which the caller creates something, given its name or "".
func Settle(view state.View, spec *api.JobSpec, choose func(named string) (string, error)) (state.View, error) {
	d, err := view.Dataset(spec.DatasetID)
	known, home := err == nil, state.HomeOf(d.Workspace)
	if spec.Workspace == "" && known {
		spec.Workspace = home
	}
	workspace, err := choose(spec.Workspace)
	if err != nil {
		return view, err
	}
	if known && home != workspace {
		return view, problem.Field("workspace",
			"is %s, but dataset %s belongs to %s: upload the file to %s too, or leave the workspace out", workspace, d.ID, home, workspace)
	}
	spec.Workspace, spec.Name = state.StoredHome(workspace), cmp.Or(spec.Name, stem(d.Name))
	return view.In(workspace), nil
}

// extensions matches the end of a file name, such as .csv.gz.
var extensions = regexp.MustCompile(`(?i)(\.[a-z][a-z0-9_]{0,7}){1,2}$`)

// stem returns a file name without its extensions, short enough to be the name of a job.
func stem(file string) string {
	name := cmp.Or(extensions.ReplaceAllString(file, ""), file)
	for len(name) > 128 {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	return name
}
