package talk

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
)

// DeploymentCommand returns `tunemesh deployment`.
func DeploymentCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "deployment", Aliases: []string{"deployments", "deploy"},
		Short: "Serve models on the mesh's nodes, and ask them",
		Long: `A deployment is a model that a node of the mesh has loaded, so that people and programs can ask
it. It stops by itself when nobody asks it for a while. To talk to a model on this machine, use
"tunemesh chat".`,
		Example: `  tunemesh deployment create job_01JDCK3V5W8M2N4P6Q7R8S9T0V --with-base
  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "My printer does not answer"`,
	}
	group.AddCommand(deploymentCreate(a), deploymentList(a), deploymentAsk(a), deploymentDelete(a))
	return group
}

func deploymentCreate(a *app.App) *cobra.Command {
	var spec api.DeploymentSpec
	c := &cobra.Command{
		Use:   "create JOB|MODEL",
		Short: "Serve a job's tuned model, or a base model",
		Long: `Serve the tuned model of a job, or a base model. If it is already served, nothing changes.
With --json: api.Deployment.`,
		Example: `  tunemesh deployment create tunemesh-mini
  tunemesh deployment create job_01JDCK3V5W8M2N4P6Q7R8S9T0V --with-base`,
		ValidArgsFunction: a.Complete(app.JobsIn(api.JobSucceeded)),
		RunE: a.Online(func(c *app.Call) error {
			if spec.Model = c.Args[0]; !isModel(c, spec.Model) {
				id, err := c.Find(app.Jobs, spec.Model)
				if err != nil {
					return err
				}
				spec.Model = id
			}
			d, err := c.Mesh.CreateDeployment(c.Ctx, spec)
			return c.Say(d, err, "Deployment %s is %s.\nAsk it: tunemesh deployment ask %s \"...\"", d.ID, d.State, d.ID)
		}),
	}
	c.Flags().BoolVar(&spec.WithBase, "with-base", false, "also serve the base model, to compare them")
	c.Flags().IntVar(&spec.IdleMinutes, "idle-minutes", 15, "stop after this many `minutes` without a request")
	return c
}

// isModel reports whether the mesh has a base model of this name.
func isModel(c *app.Call, name string) bool {
	list, err := c.Mesh.Models(c.Ctx)
	return err == nil && slices.ContainsFunc(list, func(m api.Model) bool { return m.Name == name })
}

func deploymentList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the deployments, newest first",
		Long:    "List the deployments, newest first.\nWith --json: an array of api.Deployment.",
		Example: `  tunemesh deployment list`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Deployments(c.Ctx)
			return app.Listing[api.Deployment]{
				Empty: "No deployments. Create one with: tunemesh deployment create MODEL",
				Columns: []table.Column{{Title: "ID"}, {Title: "MODELS", Shrink: 12},
					{Title: "STATE", Paint: c.Screen.Style.State}, {Title: "REASON", Shrink: 12}, {Title: "AGE", Right: true}},
				Row: func(d api.Deployment) []string {
					return []string{d.ID, strings.Join(d.Models, ", "), string(d.State), d.Reason, c.Age(d.CreatedAt)}
				},
			}.Print(c, list, err)
		}),
	}
}

func deploymentAsk(a *app.App) *cobra.Command {
	var r api.ChatRequest
	c := &cobra.Command{
		Use:   "ask DEPLOYMENT TEXT",
		Short: "Ask a deployed model",
		Long: `Ask a deployed model, and print the answer as it arrives.
With --json: api.ChatCompletion, with the whole answer.`,
		Example: `  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "My printer does not answer"
  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "It does not print" --model tunemesh-mini`,
		RunE: a.Online(func(c *app.Call) error {
			r.Messages = []api.ChatMessage{{Role: "user", Content: c.Args[1]}}
			var whole strings.Builder
			w := answerWriter{out: c.Out, scr: c.Screen}
			answer, err := c.Mesh.Chat(c.Ctx, c.Args[0], r, func(piece string) {
				if whole.WriteString(piece); !c.JSON {
					w.write(piece)
				}
			})
			if err != nil {
				return err
			}
			if c.JSON {
				reason := ""
				for _, choice := range answer.Choices {
					if choice.FinishReason != nil {
						reason = *choice.FinishReason
					}
				}
				answer.Object, answer.Choices = "chat.completion",
					[]api.ChatChoice{{Message: &api.ChatMessage{Role: "assistant", Content: whole.String()}, FinishReason: &reason}}
				return c.PrintJSON(answer)
			}
			w.end()
			return nil
		}),
	}
	c.Flags().StringVar(&r.Model, "model", "", "`name` of one of the deployment's models (default: the first)")
	c.Flags().IntVar(&r.MaxTokens, "max-tokens", 256, "maximum `number` of tokens in the answer")
	c.Flags().Float64Var(&r.Temperature, "temperature", 0, "0 always takes the most likely token; higher `values` vary more")
	return c
}

func deploymentDelete(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete DEPLOYMENT", Aliases: []string{"rm", "stop"},
		Short:   "Stop a deployment",
		Long:    "Stop a deployment and free its memory.\nWith --json: api.Deployment.",
		Example: `  tunemesh deployment delete job_01JDCK8Z3T5B7C9D1E2F3G4H5J`,
		RunE: a.Online(func(c *app.Call) error {
			d, err := c.Mesh.DeleteDeployment(c.Ctx, c.Args[0])
			return c.Say(d, err, "Deployment %s is %s.", d.ID, cmp.Or(d.State, api.DeploymentStopped))
		}),
	}
}
