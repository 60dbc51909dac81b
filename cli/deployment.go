package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Deployer is the part of the API that serves models.
type Deployer interface {
	CreateDeployment(ctx context.Context, spec api.DeploymentSpec) (api.Deployment, error)
	Deployments(ctx context.Context) ([]api.Deployment, error)
	DeleteDeployment(ctx context.Context, id string) (api.Deployment, error)
	// Chat calls piece for each part of the answer.
	Chat(ctx context.Context, id string, r api.ChatRequest, piece func(string)) (api.ChatCompletion, error)
}

func (a *app) deploymentCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "deployment", Aliases: []string{"deployments", "deploy"},
		Short: "Serve models on the mesh's nodes, and ask them",
		Long: `A deployment is a model that a node of the mesh has loaded, so that people and programs can ask
it. It stops by itself when nobody asks it for a while. To talk to a model on this machine, use
"tunemesh chat".`,
		Example: `  tunemesh deployment create job_01JDCK3V5W8M2N4P6Q7R8S9T0V --with-base
  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "My printer does not answer"`,
	}
	group.AddCommand(a.deploymentCreate(), a.deploymentList(), a.deploymentAsk(), a.deploymentDelete())
	return group
}

func (a *app) deploymentCreate() *cobra.Command {
	var spec api.DeploymentSpec
	c := &cobra.Command{
		Use:   "create JOB|MODEL",
		Short: "Serve a job's tuned model, or a base model",
		Long: `Serve the tuned model of a job, or a base model. If it is already served, nothing changes.
With --json: api.Deployment.`,
		Example: `  tunemesh deployment create tunemesh-mini
  tunemesh deployment create job_01JDCK3V5W8M2N4P6Q7R8S9T0V --with-base`,
		Args: exactArgs("JOB or MODEL"), ValidArgsFunction: a.complete(jobIDsIn(api.JobSucceeded)),
		RunE: a.online(func(c *call) error {
			if spec.Model = c.args[0]; !c.isModel(spec.Model) {
				id, err := c.find(jobKind, spec.Model)
				if err != nil {
					return err
				}
				spec.Model = id
			}
			d, err := c.mesh.CreateDeployment(c.ctx, spec)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(d)
			}
			fmt.Fprintf(c.out, "Deployment %s is %s.\nAsk it: tunemesh deployment ask %s \"...\"\n", d.ID, d.State, d.ID)
			return nil
		}),
	}
	c.Flags().BoolVar(&spec.WithBase, "with-base", false, "also serve the base model, to compare them")
	c.Flags().IntVar(&spec.IdleMinutes, "idle-minutes", 15, "stop after this many `minutes` without a request")
	return c
}

// isModel reports whether the mesh has a base model of this name.
func (c *call) isModel(name string) bool {
	list, err := c.mesh.Models(c.ctx)
	return err == nil && slices.ContainsFunc(list, func(m api.Model) bool { return m.Name == name })
}

func (a *app) deploymentList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the deployments, newest first",
		Long:    "List the deployments, newest first.\nWith --json: an array of api.Deployment.",
		Example: `  tunemesh deployment list`,
		Args:    noArgs,
		RunE: a.online(func(c *call) error {
			list, err := c.mesh.Deployments(c.ctx)
			return listing[api.Deployment]{
				empty:   "No deployments. Create one with: tunemesh deployment create MODEL",
				columns: []table.Column{{Title: "ID"}, {Title: "MODELS", Shrink: 12}, {Title: "STATE", Paint: c.scr.Style.State}, {Title: "REASON", Shrink: 12}, {Title: "AGE", Right: true}},
				row: func(d api.Deployment) []string {
					return []string{d.ID, strings.Join(d.Models, ", "), string(d.State), d.Reason, human.Age(d.CreatedAt, c.Now())}
				},
			}.print(c, list, err)
		}),
	}
}

func (a *app) deploymentAsk() *cobra.Command {
	var r api.ChatRequest
	c := &cobra.Command{
		Use:   "ask DEPLOYMENT TEXT",
		Short: "Ask a deployed model",
		Long: `Ask a deployed model, and print the answer as it arrives.
With --json: api.ChatCompletion, with the whole answer.`,
		Example: `  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "My printer does not answer"
  tunemesh deployment ask job_01JDCK8Z3T5B7C9D1E2F3G4H5J "It does not print" --model tunemesh-mini`,
		Args: exactArgs("DEPLOYMENT", "TEXT"),
		RunE: a.online(func(c *call) error {
			r.Messages = []api.ChatMessage{{Role: "user", Content: c.args[1]}}
			var whole strings.Builder
			w := answerWriter{out: c.out, scr: c.scr}
			answer, err := c.mesh.Chat(c.ctx, c.args[0], r, func(piece string) {
				if whole.WriteString(piece); !c.json {
					w.write(piece)
				}
			})
			if err != nil {
				return err
			}
			if c.json {
				reason := ""
				for _, choice := range answer.Choices {
					if choice.FinishReason != nil {
						reason = *choice.FinishReason
					}
				}
				answer.Object, answer.Choices = "chat.completion", []api.ChatChoice{{Message: &api.ChatMessage{Role: "assistant", Content: whole.String()}, FinishReason: &reason}}
				return c.printJSON(answer)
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

func (a *app) deploymentDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete DEPLOYMENT", Aliases: []string{"rm", "stop"},
		Short:   "Stop a deployment",
		Long:    "Stop a deployment and free its memory.\nWith --json: api.Deployment.",
		Example: `  tunemesh deployment delete job_01JDCK8Z3T5B7C9D1E2F3G4H5J`,
		Args:    exactArgs("DEPLOYMENT"),
		RunE: a.online(func(c *call) error {
			d, err := c.mesh.DeleteDeployment(c.ctx, c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(d)
			}
			fmt.Fprintf(c.out, "Deployment %s is %s.\n", d.ID, cmp.Or(d.State, api.DeploymentStopped))
			return nil
		}),
	}
}
