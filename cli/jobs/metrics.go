package jobs

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func jobMetrics(a *app.App) *cobra.Command {
	var names []string
	points := 500
	c := &cobra.Command{
		Use:   "metrics JOB...",
		Short: "Show the curves of one or more jobs, such as their losses",
		Long: `Draw the curves of one or more jobs on the same scale.
With --json: an array of api.Curve. A retry repeats steps, so each attempt has a curve of its own.
Curves with more than --points points are thinned; their highest and lowest points stay.`,
		Example: `  tunemesh job metrics nightly
  tunemesh job metrics nightly experiment --name loss,learning_rate
  tunemesh job metrics nightly --json | jq '.[0].values[-1]'`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			if err := c.Resolve(slices.Repeat([]app.Kind{app.Jobs}, len(c.Args))...); err != nil {
				return err
			}
			curves, err := c.Mesh.Metrics(c.Ctx, c.Args, names, points)
			return c.Result(curves, err, func() {
				if len(curves) == 0 {
					c.Println("There are no such metrics yet.")
					return
				}
				printCurves(c, c.Args, curves)
			})
		}),
	}
	c.Flags().StringSliceVar(&names, "name", nil, "`names` of metrics: loss, eval_loss, learning_rate, tokens_per_sec, samples_per_sec, grad_norm, or your own (default loss,eval_loss)")
	c.Flags().IntVar(&points, "points", points, "maximum `number` of points per curve")
	return c
}

// titles of the metrics whose names are not plain English.
var curveTitles = map[string]string{"loss": "Training loss", "eval_loss": "Validation loss", "tokens_per_sec": "Tokens per second",
	"samples_per_sec": "Samples per second", "grad_norm": "Gradient norm", "learning_rate": "Learning rate"}

// letter names a job in comparisons: A, B, C.
func letter(i int) string {
	if i < 26 {
		return string(rune('A' + i))
	}
	return fmt.Sprint(i + 1)
}

// printCurves draws the curves of jobs, those of one metric on the same scale. Their lengths are in
// proportion to their steps.
func printCurves(c *app.Call, jobs []string, curves []api.Curve) {
	var names []string
	for _, k := range curves {
		if !slices.Contains(names, k.Name) {
			names = append(names, k.Name)
		}
	}
	for i, name := range names {
		if i > 0 {
			c.Println()
		}
		c.Printf("%s\n", c.Screen.Style.Bold(cmp.Or(curveTitles[name], strings.ReplaceAll(format.Clean(name), "_", " "))))
		lines := make([]api.Curve, len(jobs))
		low, high, last := math.Inf(1), math.Inf(-1), int64(1)
		for i, job := range jobs {
			lines[i] = joined(curves, job, name)
			for k, v := range lines[i].Values {
				low, high, last = min(low, v), max(high, v), max(last, lines[i].Steps[k])
			}
		}
		for i, line := range lines {
			label := ""
			if len(jobs) > 1 {
				label = letter(i) + "  "
			}
			if len(line.Values) == 0 {
				c.Printf("  %snone\n", label)
				continue
			}
			end := len(line.Values) - 1
			ends := fmt.Sprintf("%s -> %s after %s",
				human.Measure(line.Values[0]), human.Measure(line.Values[end]), human.Plural(line.Steps[end], "step"))
			room := max(min(c.Screen.Width-format.Width(ends)-8, 60), 1)
			width := max(int(int64(room)*line.Steps[end]/last), 1)
			values := make([]float64, max(width, len(line.Values))) // short curves are stretched
			for i := range values {
				values[i] = line.Values[i*len(line.Values)/len(values)]
			}
			c.Printf("  %s%s  %s\n", label, c.Screen.Style.Busy(format.Fit(view.SparklineFrom(values, width, low, high), room)), ends)
		}
	}
}

// joined returns the curve of a job over all attempts. One that continued from a checkpoint repeats
// some steps, which replace the earlier ones.
func joined(curves []api.Curve, job, name string) api.Curve {
	var out api.Curve
	for _, k := range curves {
		if k.JobID != job || k.Name != name || len(k.Steps) == 0 {
			continue
		}
		kept := len(out.Steps)
		for kept > 0 && out.Steps[kept-1] >= k.Steps[0] {
			kept--
		}
		out.Steps, out.Values = append(out.Steps[:kept], k.Steps...), append(out.Values[:kept], k.Values...)
	}
	return out
}
