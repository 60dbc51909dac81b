package inference

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
)

// shownModel is the output of `inference show --json`.
type shownModel struct {
	Address       string        `json:"address"`
	Name          string        `json:"name"`
	Architecture  string        `json:"architecture"`
	Parameters    int64         `json:"parameters"`
	ContextLength int32         `json:"context_length"`
	Template      string        `json:"template"`
	Precision     string        `json:"precision"`
	WeightBytes   int64         `json:"weight_bytes"`
	RequestBytes  int64         `json:"request_bytes"`
	LoadSeconds   float64       `json:"load_seconds"`
	Tuned         bool          `json:"tuned"`
	Adapter       *shownAdapter `json:"adapter,omitempty"`
}

type shownAdapter struct {
	BaseModel     string   `json:"base_model"`
	Rank          int32    `json:"rank"`
	Alpha         float64  `json:"alpha"`
	RSLoRA        bool     `json:"rslora"`
	TargetModules []string `json:"target_modules"`
	Parameters    int64    `json:"parameters"`
	Bytes         int64    `json:"bytes"`
}

func showCommand() *cobra.Command {
	var addr, keyFile string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show the model that a service has loaded",
		Long: `Show the model that a service has loaded: the precision of its weights, its
memory use, and its adapter if it has one.
With --json: the same as an object.`,
		Example: `  tunemesh inference show
  tunemesh inference show --addr 127.0.0.1:8002 --json | jq .precision`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := dialService(addr, keyFile)
			if err != nil {
				return err
			}
			defer client.Close()
			info, err := client.Model(cmd.Context())
			if err != nil {
				return serviceError(cmd.Context(), addr, err)
			}
			shown := newShownModel(addr, info)
			if asJSON {
				return app.PrintJSON(cmd.OutOrStdout(), shown)
			}
			shown.print(cmd.OutOrStdout())
			return nil
		},
	}
	serviceFlags(cmd, &addr, &keyFile)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newShownModel(addr string, info *inferencepb.ModelInfo) shownModel {
	m := shownModel{
		Address: addr, Name: info.GetName(), Architecture: info.GetArchitecture(), Parameters: info.GetParameters(),
		ContextLength: info.GetContextLength(), Template: info.GetTemplate(), Precision: info.GetPrecision(),
		WeightBytes: info.GetWeightBytes(), RequestBytes: info.GetRequestBytes(), LoadSeconds: info.GetLoadSeconds(), Tuned: info.GetTuned(),
	}
	if a := info.GetAdapter(); a != nil {
		m.Adapter = &shownAdapter{
			BaseModel: a.GetBaseModel(), Rank: a.GetRank(), Alpha: a.GetAlpha(), RSLoRA: a.GetRslora(),
			TargetModules: a.GetTargetModules(), Parameters: a.GetParameters(), Bytes: a.GetBytes(),
		}
	}
	return m
}

func (m shownModel) print(w io.Writer) {
	line := func(name, words string, args ...any) {
		fmt.Fprintln(w, format.Indent(fmt.Sprintf("%-12s  ", name), format.Clean(fmt.Sprintf(words, args...)), table.DefaultWidth))
	}
	line("Model", "%s", m.Name)
	line("Architecture", "%s, %s parameters", m.Architecture, human.Count(m.Parameters))
	line("Context", "%s tokens", human.Count(int64(m.ContextLength)))
	line("Template", "%s", m.Template)
	line("Precision", "%s", m.Precision)
	line("Memory", "%s for the weights, up to %s per request", human.Memory(m.WeightBytes), human.Memory(m.RequestBytes))
	switch a := m.Adapter; {
	case a != nil:
		scaling := ""
		if a.RSLoRA {
			scaling = ", rsLoRA"
		}
		line("Adapter", "LoRA for %s: rank %d, alpha %g%s, on %s; %s parameters, %s", a.BaseModel, a.Rank, a.Alpha, scaling,
			strings.Join(a.TargetModules, ", "), human.Count(a.Parameters), human.Memory(a.Bytes))
	case m.Tuned:
		line("Adapter", "none, the model is fully fine-tuned")
	default:
		line("Adapter", "none, this is a base model")
	}
	line("Loaded in", "%.1f s", m.LoadSeconds)
}
