package preprocessing

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// fate is the split of a row, or dropped.
type fate uint8

const (
	train fate = iota
	validation
	test
	dropped
)

// maxLabelBytes keeps the stage's output within the contract's limit of 64 KiB.
const maxLabelBytes = 32 << 10

// splits is the number of splits.
const splits = 3

// survey holds the results of the first pass.
type survey struct {
	file    string
	config  contract.Config
	classes records.Classes
	names   []string               // label to write, by class
	seen    map[clean.Sum]struct{} // keys of the distinct rows
	// class holds the class of the first row of each group, which decides about the split of all.
	// Without labels there is only one class, and the map is empty.
	class map[clean.Sum]int32
	talks []talk // conversations with several answers
	// given holds the split of each distinct row that the file keeps for the validation or the test.
	given   map[clean.Sum]fate
	keeps   [splits]bool // the file has such rows for a split
	points  [][]uint64   // points of the other rows, by class
	cuts    []cut        // by class
	kept    bitset       // rows that are not dropped, by index
	rows    int64
	dropped map[string]int64
	pii     pii.Counts
	relabel int64
	tools   bool // there are conversations with tools or their calls
}

// talk is what decides about the split of a conversation with several answers.
type talk struct {
	group   clean.Sum
	earlier []records.Turn
}

// cut divides the points of a class: rows below test are in the test set, the other rows
// below validation in the validation set, and the rest in the training set.
type cut struct{ test, validation uint64 }

func newSurvey(c contract.Config) *survey {
	return &survey{config: c, classes: records.Classes{Exact: c.Preprocessing.ExactLabels},
		seen: map[clean.Sum]struct{}{}, class: map[clean.Sum]int32{}, given: map[clean.Sum]fate{}, dropped: map[string]int64{}}
}

// run runs the first pass. It calls at with the number of rows done.
func (s *survey) run(ctx context.Context, src *records.Source, at func(int64)) error {
	err := records.Map(ctx, src, func(batch []records.Record) ([]records.Record, error) { return batch, nil },
		func(batch []records.Record) error {
			for i := range batch {
				s.add(&batch[i])
			}
			at(s.rows)
			return nil
		})
	if err != nil {
		return err
	}
	return s.divide()
}

func (s *survey) add(r *records.Record) {
	s.rows++
	if r.NoInput || r.NoTarget {
		s.dropped[sample.DroppedMissing]++
		return
	}
	class := 0
	if s.config.Task == "classification" {
		class = s.classes.Of(r.Target, r.Row)
	}
	for len(s.points) <= class {
		s.points = append(s.points, nil)
	}
	if _, again := s.seen[r.Key]; again {
		if !s.config.Preprocessing.KeepDuplicates {
			s.dropped[sample.DroppedDuplicate]++
			return
		}
	} else {
		s.seen[r.Key] = struct{}{}
		if to := keptFor(r); to != train {
			s.given[r.Key], s.keeps[to] = to, true
		} else {
			s.addPoint(r, class)
		}
	}
	s.kept.set(r.Index)
	s.tools = s.tools || r.Tools != "" || slices.ContainsFunc(slices.Concat(r.Messages, r.Rejected), func(m records.Message) bool {
		return m.ToolCalls != "" || m.Role == template.RoleTool
	})
	s.pii.Add(r.PII)
}

// keptFor returns the split for which the file keeps a row, or train.
func keptFor(r *records.Record) fate {
	switch r.Split {
	case profile.SplitValidation:
		return validation
	case profile.SplitTest:
		return test
	}
	return train
}

func (s *survey) addPoint(r *records.Record, class int) {
	if len(r.Earlier) > 0 { // its group depends on rows that may come later
		s.talks = append(s.talks, talk{r.Group, r.Earlier})
		return
	}
	if s.config.Task == "classification" {
		if first, ok := s.class[r.Group]; ok {
			class = int(first)
		} else {
			s.class[r.Group] = int32(class)
		}
	}
	s.points[class] = append(s.points[class], r.Group.Point(s.config.Seed))
}

// home returns the group whose split a row is in. Some data has a row for each answer of a
// conversation, with everything before it. The model learns all answers of the longest row, so these
// rows must stay together: they follow the shortest one.
func (s *survey) home(group clean.Sum, earlier []records.Turn) clean.Sum {
	for _, t := range earlier {
		if _, ok := s.seen[t.Key]; ok {
			return t.Group
		}
	}
	return group
}

// divide names the classes and divides each of them into splits. A split for which the file keeps rows
// gets no others.
func (s *survey) divide() error {
	for _, t := range s.talks {
		s.points[0] = append(s.points[0], s.home(t.group, t.earlier).Point(s.config.Seed))
	}
	s.talks = nil
	s.cuts = make([]cut, len(s.points))
	var order []int // classes by name, so that the result does not depend on the order of the rows
	for i := range s.points {
		name := ""
		if i < len(s.classes.All) {
			name = s.classes.All[i].Name()
			s.relabel += s.classes.All[i].Rows - s.classes.All[i].Spellings[name]
		}
		s.names = append(s.names, name)
		order = append(order, i)
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(s.names[a], s.names[b]) })
	sizes := make([]int, len(order))
	for k, i := range order {
		slices.Sort(s.points[i])
		sizes[k] = len(s.points[i])
	}
	p := s.config.Preprocessing
	// From 4 rows on, a class is in all three splits, and the training set keeps at least half of
	// it. With 2 or 3 rows it is only in the training and the test set.
	tests, validations := make([]int, len(sizes)), make([]int, len(sizes))
	if !s.keeps[test] {
		tests = shares(sizes, p.TestFraction, 2)
	}
	if !s.keeps[validation] {
		validations = shares(sizes, p.ValidationFraction, 4)
	}
	for k, i := range order {
		points := s.points[i]
		tested := edge(points, tests[k])
		validated := edge(points, tested+min(validations[k], max(0, sizes[k]-tested-1))) // leave a row for training
		s.cuts[i] = cut{below(points, tested), below(points, max(tested, validated))}
	}
	s.points = nil
	bytes := 0
	for _, name := range s.names {
		bytes += len(name)
	}
	if bytes > maxLabelBytes {
		return &contract.Error{Class: contract.ClassBadInput, Code: "LABELS_TOO_LARGE",
			Message: fmt.Sprintf("the %d labels have %d bytes in total; the maximum is %d", len(s.names), bytes, maxLabelBytes),
			Hint:    "set label_column to the column with the labels, or choose another task"}
	}
	if len(order) == 0 {
		return &contract.Error{Class: contract.ClassBadInput, Code: "NO_USABLE_ROWS",
			Message: fmt.Sprintf("none of %d rows has both input and target", s.rows), File: s.file,
			Hint: "fill in the columns, or choose other columns (text_column, label_column)"}
	}
	return nil
}

// edge returns the number next to n that divides no group: rows of a group have the same point. It
// takes no more than half of the rows, unless n is more.
func edge(points []uint64, n int) int {
	if n <= 0 || n >= len(points) || points[n-1] != points[n] {
		return n
	}
	first, _ := slices.BinarySearch(points, points[n])
	after := n
	for after < len(points) && points[after] == points[n] {
		after++
	}
	if after <= len(points)/2 && (first == 0 || after-n < n-first) {
		return after
	}
	return first
}

// below returns the point that separates the first n points from the rest.
func below(points []uint64, n int) uint64 {
	if n <= 0 {
		return 0
	}
	if n >= len(points) {
		return ^uint64(0)
	}
	return points[n]
}

// shares returns how many rows of each class go into a split. The sum is as close as possible
// to fraction of all rows. A class with at least atLeast rows contributes one or more, and no
// class more than half of its rows. If the result would be empty, the largest class contributes
// one row.
func shares(sizes []int, fraction float64, atLeast int) []int {
	out := make([]int, len(sizes))
	carry, total, largest := 0.0, 0, 0
	for k, n := range sizes {
		want := float64(n)*fraction + carry
		take := int(want + 0.5)
		if n >= atLeast {
			take = max(take, 1)
		}
		take = max(0, min(take, n/2))
		carry = want - float64(take)
		carry = max(-1, min(1, carry))
		out[k] = take
		total += take
		if n > sizes[largest] {
			largest = k
		}
	}
	if total == 0 && len(sizes) > 0 && sizes[largest] >= 3 {
		out[largest] = 1
	}
	return out
}

// fate returns the split and the class of a row in the second pass.
func (s *survey) fate(r *records.Record) (fate, int) {
	if !s.kept.has(r.Index) {
		return dropped, 0
	}
	class := 0
	if s.config.Task == "classification" {
		class, _ = s.classes.Index(r.Target)
	}
	if to, ok := s.given[r.Key]; ok {
		return to, class
	}
	group := s.home(r.Group, r.Earlier)
	c := s.cuts[s.class[group]]
	switch point := group.Point(s.config.Seed); {
	case point < c.test:
		return test, class
	case point < c.validation:
		return validation, class
	}
	return train, class
}

// labels returns the names of the classes, sorted.
func (s *survey) labels() []string {
	if s.config.Task != "classification" {
		return nil
	}
	return slices.Sorted(slices.Values(s.names))
}

// bitset holds a bit for each row.
type bitset []uint64

func (b *bitset) set(i int64) {
	for int64(len(*b)) <= i/64 {
		*b = append(*b, 0)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

func (b bitset) has(i int64) bool { return i/64 < int64(len(b)) && b[i/64]>>(i%64)&1 == 1 }
