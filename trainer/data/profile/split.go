package profile

import (
	"slices"
	"strings"
)

// Splits that a file gives to its rows.
const (
	SplitTrain      = "train"
	SplitValidation = "validation"
	SplitTest       = "test"
)

// splitColumns are names of columns that divide the rows into training, validation and test sets.
var splitColumns = []string{"split", "subset", "partition"}

// SplitOf returns the split that a value of such a column names, or "". A row without a value is
// trained on.
func SplitOf(value string) string {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "", "train", "training":
		return SplitTrain
	case "validation", "valid", "val", "dev", "development", "eval":
		return SplitValidation
	case "test", "testing":
		return SplitTest
	}
	return ""
}

// split returns the column that tells which rows are for training, and which for the validation or
// the test. All its values must say so, and some rows must be for training.
func (f finder) split(roles Roles) Role {
	for i := range f.columns {
		c := &f.columns[i]
		if !slices.Contains(splitColumns, plainName(c.Name)) || roles.use(c.Name) || c.Distinct < 2 || c.Distinct > len(c.Examples) {
			continue
		}
		var found []string
		for _, value := range c.Examples {
			found = append(found, SplitOf(value))
		}
		if !slices.Contains(found, "") && slices.Contains(found, SplitTrain) {
			return Role{c.Name, 0.9, "it divides the rows into " + strings.Join(c.Examples, ", ")}
		}
	}
	return Role{}
}
