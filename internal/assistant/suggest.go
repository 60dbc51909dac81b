package assistant

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Data is what is known of the data of a training run.
type Data struct {
	Task, Language string
	Samples        int64 // 0: unknown
}

// Earlier is a finished job on the same data.
type Earlier struct {
	JobID, Model string
	Epochs       int
	BestEpoch    float64 // after which the validation loss was lowest; 0: unknown
	LearningRate float64 // if it was automatic; the user's own says nothing about other jobs
	Diverged     bool
	Score        string // in words: "accuracy 91 %"
}

// choice is a setting with its reason.
type choice struct {
	rule, setting, reason string
	value                 any
	jobs                  []string
}

const (
	defaultRank = 16
	perStep     = 8   // samples
	enoughSteps = 120 // for a new task; with fewer, the loss is still falling fast
)

// Suggest chooses the settings that depend on the amount of data and on earlier jobs. The others are
// chosen when the job is planned, from the model and the node. fixed are the user's own.
func Suggest(d Data, earlier []Earlier, fixed contract.Config) []api.AdviceFinding {
	var out []api.AdviceFinding
	epochs, rank, rule := contract.DefaultEpochs, defaultRank, "usual_data"
	whyEpochs := fmt.Sprintf("the default, which suits %d samples", d.Samples)
	whyRank := whyEpochs
	steps := max(float64(d.Samples)*0.8/perStep, 1) // per epoch
	switch n := d.Samples; {
	case n == 0:
		whyEpochs, rule = "the default, because the amount of data is unknown", "unknown_size"
		whyRank = whyEpochs
	case steps*contract.DefaultEpochs < enoughSteps:
		epochs = min(int(math.Ceil(enoughSteps/steps)), contract.MostEpochs)
		rule = "few_samples"
		whyEpochs = fmt.Sprintf("with only %s, the model has to see each one more often", human.Plural(int(n), "sample"))
	case n > 100_000:
		epochs, rank = 2, 32
		rule = "many_samples"
		whyEpochs = fmt.Sprintf("with %d samples, two passes are enough", n)
		whyRank = fmt.Sprintf("a larger adapter can learn more from %d samples", n)
	case n > 20_000:
		epochs = 3
		whyEpochs, rule = fmt.Sprintf("with %d samples, three passes are enough", n), "many_samples"
	}
	add := func(c choice) {
		if given(fixed, c.setting) {
			return
		}
		out = append(out, api.AdviceFinding{Rule: c.rule, Message: fmt.Sprintf("%s is %v: %s", c.setting, c.value, c.reason), Confidence: 0.8,
			Setting:  &api.PlanSetting{Field: c.setting, Value: fmt.Sprint(c.value), Reason: c.reason},
			Evidence: api.AdviceEvidence{Jobs: c.jobs}, ConfigPatch: contract.Patch(map[string]any{c.setting: c.value})})
	}
	for _, e := range earlier { // the newest first
		if e.Diverged && e.LearningRate > 0 {
			add(choice{"earlier_job", "training.learning_rate", fmt.Sprintf("with %v the loss exploded in job %s", e.LearningRate, e.JobID),
				contract.TwoDigits(e.LearningRate / 3), []string{e.JobID}})
			break
		}
	}
	last := choice{rule, "training.epochs", whyEpochs, epochs, nil}
	for _, e := range earlier {
		if e.BestEpoch > 0 && e.BestEpoch < float64(e.Epochs)-0.5 {
			last = choice{"earlier_job", "training.epochs", fmt.Sprintf("job %s was best after epoch %.0f of %d on the same data",
				e.JobID, math.Ceil(e.BestEpoch), e.Epochs), int(math.Ceil(e.BestEpoch)) + 1, []string{e.JobID}}
			epochs = int(math.Ceil(e.BestEpoch)) + 1
			break
		}
	}
	add(last)
	if rank == defaultRank && rule != "unknown_size" {
		rule = "usual_data"
	}
	add(choice{rule, "training.rank", whyRank, rank, nil})
	if epochs > contract.DefaultEpochs && !given(fixed, "training.epochs") {
		add(choice{"early_stopping", "training.early_stopping_patience", "the training run then ends when the validation loss has not improved for three epochs", 3, nil})
	}
	return out
}

// given reports whether a user has decided a setting. Only those that are suggested are looked at.
func given(c contract.Config, setting string) bool {
	switch setting {
	case "training.epochs":
		return c.Training.Epochs != 0
	case "training.rank":
		return c.Training.Rank != 0
	case "training.learning_rate":
		return c.Training.LearningRate != 0
	case "training.early_stopping_patience":
		return c.Training.Patience != 0
	}
	return false
}

// Candidate is a base model with what its training run would cost.
type Candidate struct {
	api.ModelChoice
	InMesh    bool
	Languages string // "" for most
	Misfit    string // why it cannot be trained; "" if it can
}

// useful returns the size beyond which a model gains little for a task.
func useful(task string) int64 {
	switch task {
	case "classification":
		return 700_000_000
	case "extraction", "completion":
		return 2_000_000_000
	}
	return 10_000_000_000
}

// Choose sorts base models: the suggested one first, then the other ones of the mesh, then those that
// could be pulled. It says what speaks for each. limit is the time that a training run may take, in seconds.
// chosen is the model that the user has decided on, or "". It comes first.
func Choose(d Data, list []Candidate, limit float64, chosen string) []Candidate {
	fits := func(c Candidate) bool {
		return c.Misfit == "" && c.Seconds <= limit && (c.Languages == "" || d.Language == "" || strings.Contains(c.Languages, d.Language))
	}
	// The largest useful model that fits comes first; of those that do not, the fastest.
	rank := func(a, b Candidate) int {
		if fits(a) != fits(b) {
			return map[bool]int{true: -1, false: 1}[fits(a)]
		}
		if !fits(a) {
			return cmp.Or(cmp.Compare(len(a.Misfit), len(b.Misfit)), cmp.Compare(a.Seconds, b.Seconds), cmp.Compare(a.Parameters, b.Parameters))
		}
		return cmp.Compare(min(b.Parameters, useful(d.Task)), min(a.Parameters, useful(d.Task)))
	}
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b Candidate) int {
		if (a.Model == chosen) != (b.Model == chosen) {
			return map[bool]int{true: -1, false: 1}[a.Model == chosen]
		}
		if a.InMesh != b.InMesh {
			return map[bool]int{true: -1, false: 1}[a.InMesh]
		}
		return rank(a, b)
	})
	if len(list) == 0 {
		return nil
	}
	best := list[0]
	for i := range list {
		c := &list[i]
		switch {
		case c.Misfit != "":
			c.Note = c.Misfit
		case i == 0 && c.Model == chosen:
			c.Note = "the model that you have chosen"
		case i == 0 && fits(*c):
			c.Note = "the largest model in the mesh that suits the task and can be trained in time"
			if len(list) == 1 || !list[1].InMesh {
				c.Note = "the only base model of the mesh"
			}
		case i == 0:
			c.Note = "the fastest model of the mesh, although it takes longer than you allow"
		case c.Languages != "" && d.Language != "" && !strings.Contains(c.Languages, d.Language):
			c.Note = "was not trained on the language of your data"
		case c.Parameters < best.Parameters:
			c.Note = cheaper(d.Task, *c, best)
		case c.Seconds > limit:
			c.Note = fmt.Sprintf("usually better, but takes about %s", Duration(c.Seconds))
		default:
			c.Note = "usually better, but slower"
			if c.Seconds > 0 {
				c.Note, c.Better = "usually better, in about "+Duration(c.Seconds), true
			}
		}
	}
	return list
}

// cheaper says what a smaller model gives up.
func cheaper(task string, c, best Candidate) string {
	gain := "smaller"
	if c.Seconds > 0 && best.Seconds > 1.3*c.Seconds {
		gain = fmt.Sprintf("%.1f times faster", best.Seconds/c.Seconds)
	}
	loss := "it knows less, which shows in long answers and rare questions"
	if task == "classification" {
		loss = "it confuses similar classes more often"
	}
	return gain + ", but " + loss
}

// Duration writes seconds for people.
func Duration(seconds float64) string {
	switch {
	case seconds < 90:
		return fmt.Sprintf("%.0f s", seconds)
	case seconds < 5400:
		return fmt.Sprintf("%.0f min", seconds/60)
	case seconds < 48*3600:
		return fmt.Sprintf("%.0f h", seconds/3600)
	}
	return fmt.Sprintf("%.0f days", seconds/86400)
}
