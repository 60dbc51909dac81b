package validation

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// rows counts rows and keeps the first few.
type rows struct {
	count int64
	first examples
}

// mostParts limits the memory for the parts of conversations that have no effect.
const mostParts = 100

func (c *counter) addUnused(part string, row int64) {
	if c.unused == nil {
		c.unused = map[string]*rows{}
	}
	r := c.unused[part]
	if r == nil {
		if len(c.unused) == mostParts {
			return
		}
		r = &rows{}
		c.unused[part] = r
	}
	r.count++
	r.first.add(row)
}

// judgeUnused names everything that seems to carry meaning but has no effect on the training.
func (c *counter) judgeUnused(p profile.Profile) {
	for _, part := range slices.Sorted(maps.Keys(c.unused)) {
		r := c.unused[part]
		c.find(Finding{Code: CodeUnused, Column: p.Roles.Messages.Column, Count: r.count,
			Rows: r.first, Message: fmt.Sprintf("this has no effect: %s (rows with it: %d)", part, r.count)})
	}
	if media := p.Media(); media != "" && (c.config.Task == "chat" || c.config.Task == profile.Preference) {
		c.find(Finding{Code: CodeMedia, Error: true, Column: media,
			Message: fmt.Sprintf("the column %q contains images or other media, but only text can be trained on", media),
			Hint:    "remove the column and the rows that refer to it"})
	}
	if unused := p.Unused(); len(unused) > 0 {
		c.find(Finding{Code: CodeUnused, Column: unused[0], Message: "columns that are not used: " + table.List(unused),
			Hint: "to train on them, add their values to the input or target column"})
	}
}
