package profile

import (
	"slices"
	"strings"
)

// meaningful are names of columns whose numbers say something about the texts.
var meaningful = []string{"weight", "label", "target", "score", "rating", "stars", "grade"}

// Unused returns the columns that the task does not use, without those that seem to hold metadata
// such as ids and dates. Sentences are no metadata, whatever the name of their column is. Preference
// data has a warning of its own.
func (p Profile) Unused() (names []string) {
	for _, c := range p.Columns {
		if warned := func(w *Column) bool { return w != nil && w.Name == c.Name }; warned(p.rejected()) || warned(p.marks()) {
			continue
		}
		named := slices.ContainsFunc(nameWords(c.Name), func(w string) bool { return slices.Contains(metadataWords, w) })
		if c.Filled > 0 && (!c.Numeric || slices.Contains(meaningful, plainName(c.Name))) && !p.Roles.use(c.Name) && (!named || c.Sentences) {
			names = append(names, c.Name)
		}
	}
	return names
}

// split returns the unused column that says which rows are for training and which for a test, or "".
func (p Profile) split() string {
	for _, c := range p.Columns {
		has := func(names ...string) bool {
			return slices.ContainsFunc(c.Examples, func(value string) bool {
				return slices.Contains(names, strings.ToLower(strings.TrimSpace(value)))
			})
		}
		if c.Distinct <= maxExamples && !p.Roles.use(c.Name) && has("train", "training") &&
			has("test", "testing", "validation", "valid", "val", "dev", "eval") {
			return c.Name
		}
	}
	return ""
}

// Media returns the first unused column whose name says that it holds images, sound or films.
func (p Profile) Media() string {
	for _, c := range p.Columns {
		if name := strings.TrimSuffix(strings.ToLower(c.Name), "s"); c.Filled > 0 &&
			!p.Roles.use(c.Name) && slices.Contains([]string{"image", "audio", "video"}, name) {
			return c.Name
		}
	}
	return ""
}

// use reports whether a role uses the column.
func (r Roles) use(column string) bool {
	return slices.ContainsFunc([]Role{r.Input, r.Target, r.Context, r.Messages, r.System, r.History,
		r.Tools, r.Rejected, r.Judgment, r.Split}, func(r Role) bool { return r.Column == column })
}
