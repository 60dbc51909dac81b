package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
)

// allLinear stands for all modules together.
const allLinear = "all-linear"

// Adapter holds the settings that an adapter's weights are valid with.
type Adapter struct {
	Rank    int
	Alpha   float64
	RSLoRA  bool
	Targets []string
}

// ParseAdapter reads an adapter_config.json. Its error is a *contract.Error.
func ParseAdapter(document []byte) (Adapter, error) {
	a, err := adapter.ParseConfig(document)
	if err != nil {
		return Adapter{}, refused("training.init_adapter", err.Error())
	}
	targets, err := modules(a.TargetModules)
	if err != nil {
		return Adapter{}, refused("training.init_adapter", "the adapter's target_modules: "+err.Error())
	}
	return Adapter{Rank: a.Rank, Alpha: a.Alpha, RSLoRA: a.UseRSLoRA, Targets: targets}, nil
}

// Continue is ParseAdapter followed by Inherit.
func Continue(c contract.Config, document []byte) (contract.TrainingConfig, []Setting, error) {
	a, err := ParseAdapter(document)
	if err != nil {
		return c.Training, nil, err
	}
	return Inherit(c, a)
}

// Inherit takes rank, alpha, rsLoRA and target modules from the adapter that a training run
// starts from. c must have its defaults. If the job sets one of them differently, the
// *contract.Error names the field and both values. Dropout is not taken over.
func Inherit(c contract.Config, a Adapter) (contract.TrainingConfig, []Setting, error) {
	wanted, err := modules(c.Training.TargetModules)
	if err != nil {
		return c.Training, nil, refused("training.target_modules", err.Error())
	}
	t := c.Training
	var settings []Setting
	for _, s := range []struct {
		field, job, adapter string
		same                bool
	}{
		{"training.rank", strconv.Itoa(t.Rank), strconv.Itoa(a.Rank), t.Rank == a.Rank},
		{"training.alpha", number(t.Alpha), number(a.Alpha), t.Alpha == a.Alpha},
		{"training.use_rslora", strconv.FormatBool(t.RSLoRA), strconv.FormatBool(a.RSLoRA), t.RSLoRA == a.RSLoRA},
		{"training.target_modules", strings.Join(wanted, ","), strings.Join(a.Targets, ","), slices.Equal(wanted, a.Targets)},
	} {
		if !c.Given(s.field) {
			settings = append(settings, Setting{Field: s.field, Value: s.adapter, Reason: "from the initial adapter"})
		} else if !s.same {
			return c.Training, nil, refused(s.field, fmt.Sprintf("is %s, but the initial adapter was trained with %s", s.job, s.adapter))
		}
	}
	t.Rank, t.Alpha, t.RSLoRA, t.TargetModules = a.Rank, a.Alpha, a.RSLoRA, a.Targets
	return t, settings, nil
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// modules normalizes a list of target modules: in the order of the contract, or
// all-linear if it has all of them.
func modules(names []string) ([]string, error) {
	if slices.Equal(names, []string{allLinear}) {
		return names, nil
	}
	for _, name := range names {
		if !slices.Contains(contract.TargetModules, name) {
			return nil, fmt.Errorf("unknown module %q: choose from %s", name, strings.Join(contract.TargetModules, ", "))
		}
	}
	var list []string
	for _, name := range contract.TargetModules {
		if slices.Contains(names, name) {
			list = append(list, name)
		}
	}
	if len(list) == len(contract.TargetModules) {
		return []string{allLinear}, nil
	}
	return list, nil
}

func refused(field, message string) *contract.Error {
	return &contract.Error{
		Class: contract.ClassConfig, Code: "ADAPTER_MISMATCH", Field: field, Message: message,
		Hint: "remove rank, alpha, use_rslora and target_modules to take them from the adapter, or remove training.init_adapter to start a new one",
	}
}
