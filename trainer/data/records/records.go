package records

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
	"runtime"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/ordered"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
)

// Limits of a batch, the unit of work for a worker: enough rows to keep the overhead
// low, and few enough bytes to keep memory small when cells are large.
const (
	batchRows  = 256
	batchBytes = 1 << 20
)

// Record is a row. Its texts are exactly those of the file, except for labels of a
// classification and redacted personal data.
type Record struct {
	Index   int64 // data row, counted from 0
	Row     int64 // row in the file, counted from 1; the header is row 1
	Input   string
	Target  string // in a chat, the last answer trained on; "" if it only calls tools
	Context string

	Messages []Message // for the tasks chat and preference: the whole conversation
	Tools    string    // for the tasks chat and preference: the tools that the assistant can call, as JSON

	// Only for the task preference. Messages ends with the better answer or the one that was judged,
	// which begins at Answer.
	Answer   int
	Rejected []Message // the worse answer, without the prompt
	Judged   string    // sample.Good, sample.Bad, or "" with a rejected answer

	Split string // the split that the file gives to the row, or ""

	NoInput, NoTarget bool
	Untidy            bool // the label had stray white space or invisible characters
	PII               pii.Counts
	KeepsPII          bool     // the target of an extraction has personal data, which is not redacted
	Unused            []string // fields of the messages that have no effect

	Raw uint64 // hash of the original cells; differs between processes
	// Duplicates have the same Key: it covers the input and, except for
	// classification, the target. Rows with the same input, or nearly the same, have the
	// same Group and must be in the same split.
	Key, Group clean.Sum
	Earlier    []Turn // answers of a conversation before the last one
}

// Source is the source file with the settings for reading it.
type Source struct {
	In      contract.Input
	Config  contract.Config
	Profile profile.Profile
	// Workers is the number of goroutines that process rows.
	Workers int

	seed   maphash.Seed
	public public
}

// New returns the source of a stage that follows the dataset stage.
func New(in contract.Input) (*Source, error) {
	c, err := in.JobConfig()
	if err != nil {
		return nil, err
	}
	s := &Source{In: in, Config: c, Workers: in.Devices.CPUCores, seed: maphash.MakeSeed()}
	if err := in.Previous(profile.OutputKey, &s.Profile); err != nil {
		return nil, err
	}
	s.Config.Task = s.Profile.Task // the config can leave it to the dataset stage
	if s.Workers <= 0 {
		s.Workers = runtime.GOMAXPROCS(0)
	}
	return s, nil
}

// raw holds the cells of a row before cleaning.
type raw struct {
	index, row                       int64
	input, target, context, messages string
	system, history, tools           string
	rejected, judgment, split        string
}

// Map calls work on batches of records in parallel, and sink on the results in the order
// of the file.
func Map[O any](ctx context.Context, s *Source, work func([]Record) (O, error), sink func(O) error) error {
	if err := s.findPublic(); err != nil {
		return err
	}
	return ordered.Map(ctx, s.Workers, s.read, func(rows []raw) (O, error) {
		batch := make([]Record, len(rows))
		for i := range rows {
			if err := s.clean(&rows[i], &batch[i]); err != nil {
				var none O
				return none, err
			}
		}
		return work(batch)
	}, sink)
}

// read reads the file in batches.
func (s *Source) read(yield func([]raw) error) error {
	rows, file, err := s.Profile.Open(s.In, s.Config)
	if err != nil {
		return err
	}
	defer file.Close()
	roles := s.Profile.Roles
	column := func(role profile.Role) int { return slices.Index(rows.Columns(), role.Column) }
	input, target, context, messages := column(roles.Input), column(roles.Target), column(roles.Context), column(roles.Messages)
	system, history, tools := column(roles.System), column(roles.History), column(roles.Tools)
	rejected, judgment, split := column(roles.Rejected), column(roles.Judgment), column(roles.Split)
	cell := func(cells []string, i int) string {
		if i < 0 {
			return ""
		}
		return cells[i]
	}
	batch, size := make([]raw, 0, batchRows), 0
	for index := int64(0); ; index++ {
		cells, err := rows.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		r := raw{index: index, row: rows.Row(), input: cell(cells, input),
			target: cell(cells, target), context: cell(cells, context), messages: cell(cells, messages),
			system: cell(cells, system), history: cell(cells, history), tools: cell(cells, tools),
			rejected: cell(cells, rejected), judgment: cell(cells, judgment), split: cell(cells, split)}
		for _, c := range cells { // a cell keeps its whole row in memory
			size += len(c)
		}
		batch = append(batch, r)
		if len(batch) == batchRows || size >= batchBytes {
			if err := yield(batch); err != nil {
				return err
			}
			batch, size = make([]raw, 0, batchRows), 0
		}
	}
	if len(batch) == 0 {
		return nil
	}
	return yield(batch)
}
