package evaluation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/alike"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// mostRelated limits the memory for comparing test samples.
const mostRelated = 100_000

// mentioned is the share of known test samples from which the result speaks of them.
const mentioned = 0.1

// relate finds the test samples that are nearly the same as others, or as a training sample. Data
// that was multiplied by small changes has many of them. Ten forms of a text say no more about a model
// than one, and nothing at all if the model has learned another form.
func (m *inputs) relate(ctx context.Context, in contract.Input) error {
	m.unit, m.known = upTo(len(m.samples)), map[int]bool{}
	if m.split != sample.TestFile {
		return nil
	}
	var tests alike.Index
	all := func(int) bool { return true }
	for i := range min(len(m.samples), mostRelated) {
		t := alike.Of(m.compared(&m.samples[i]))
		if of, share := tests.Nearest(t, all); share > 0 {
			m.unit[i] = m.unit[of]
		}
		tests.Add(t)
	}
	file, err := in.FindName(sample.TrainFile)
	if err != nil {
		return nil // another stage made the samples, and no training set
	}
	f, err := os.Open(file.Path)
	if err != nil {
		return fmt.Errorf("evaluation: %w", err)
	}
	defer f.Close()
	var s sample.Sample
	for r := sample.NewReader(f); ctx.Err() == nil; {
		if err := r.Next(&s); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		t := alike.Of(m.compared(&s))
		for { // one text can be like several tests that are unlike each other
			of, share := tests.Nearest(t, func(i int) bool { return !m.known[m.unit[i]] })
			if share == 0 {
				break
			}
			m.known[m.unit[of]] = true
		}
	}
	return ctx.Err()
}

// compared returns what two samples must have in common to be nearly the same. A question can be asked
// about many things, so it counts only together with its answer.
func (m *inputs) compared(s *sample.Sample) string {
	if m.summary.Task == "classification" {
		return s.Input
	}
	return s.Input + "\n" + s.Target
}

// units returns which elements of a list of samples belong together. With fresh, it leaves out what the
// model knows from the training. Without a list, it takes all samples.
func (m *inputs) units(list []int, fresh bool) (units [][]int) {
	if list == nil {
		list = upTo(len(m.samples))
	}
	at := map[int]int{}
	for k, i := range list {
		unit := i
		if m.unit != nil {
			unit = m.unit[i]
		}
		if fresh && m.known[unit] {
			continue
		}
		if _, ok := at[unit]; !ok {
			at[unit] = len(units)
			units = append(units, nil)
		}
		units[at[unit]] = append(units[at[unit]], k)
	}
	return units
}

// knows returns the number of test samples that the model knows from the training, if they are more than a
// few.
func (m *inputs) knows() int {
	n := 0
	for _, unit := range m.unit {
		if m.known[unit] {
			n++
		}
	}
	if float64(n) < mentioned*float64(len(m.samples)) {
		return 0
	}
	return n
}

// upTo returns the numbers from 0 to n-1.
func upTo(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}
