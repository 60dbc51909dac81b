package accounts

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// WorkspaceCommand returns `tunemesh workspace`.
func WorkspaceCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "workspace", Aliases: []string{"workspaces"},
		Short: "Manage workspaces, their members and quotas",
		Long: `A workspace belongs to a team. Its datasets, jobs and private models are visible to
its members only.

Viewers read. Editors also upload, train and serve models, and delete what they
created. Admins of the workspace delete everything in it, and choose its members.
Admins of the mesh create workspaces and set their quotas.

To choose the workspace of something new, use --workspace or the environment variable
TUNEMESH_WORKSPACE.`,
		Example: `  tunemesh workspace create vision --running-jobs 4 --gpu-hours 500 --storage 200GB
  tunemesh workspace add vision anna@example.org --role editor
  tunemesh dataset upload cats.csv --workspace vision`,
	}
	group.AddCommand(workspaceList(a), workspaceShow(a), workspaceCreate(a),
		workspaceAdd(a), workspaceRemove(a), workspaceQuota(a), workspaceDelete(a))
	return group
}

func workspaceList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List your workspaces, with what they use",
		Long:    "List your workspaces, with what they use of their quotas.\nWith --json: an array of api.WorkspaceInfo.",
		Example: "  tunemesh workspace list",
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Workspaces(c.Ctx)
			return app.Listing[api.WorkspaceInfo]{
				Empty: "You are not a member of any workspace. Ask an admin of a workspace to add you.",
				Columns: []table.Column{{Title: "NAME"}, {Title: "YOU ARE"}, {Title: "MEMBERS", Right: true},
					{Title: "JOBS RUNNING"}, {Title: "GPU-HOURS THIS MONTH"}, {Title: "STORAGE"}},
				Row: func(w api.WorkspaceInfo) []string {
					jobs, gpus, storage := usedOf(w)
					return []string{w.Name, string(w.Role), fmt.Sprint(len(w.Members)), jobs, gpus, storage}
				},
			}.Print(c, list, err)
		}),
	}
}

// usedOf says what a workspace uses, and what is allowed if there is a limit.
func usedOf(w api.WorkspaceInfo) (jobs, gpuHours, storage string) {
	of := func(used, allowed string, limited bool) string { return used + app.If(limited, " of "+allowed, "") }
	u, q := w.Use, w.Quota
	return of(fmt.Sprint(u.RunningJobs), fmt.Sprint(q.RunningJobs), q.RunningJobs > 0),
		of(fmt.Sprintf("%.1f", u.GPUHours), fmt.Sprintf("%g", q.GPUHours), q.GPUHours > 0),
		of(human.Bytes(u.StorageBytes), human.Bytes(q.StorageBytes), q.StorageBytes > 0)
}

func workspaceShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show WORKSPACE", Aliases: []string{"get"},
		Short:             "Show a workspace, its members and its quota",
		Long:              "Show a workspace: what is in it, what it uses, and its members.\nWith --json: api.WorkspaceInfo.",
		Example:           "  tunemesh workspace show vision",
		ValidArgsFunction: a.Complete(app.Workspaces),
		RunE: a.Online(func(c *app.Call) error {
			w, err := c.Mesh.Workspace(c.Ctx, c.Args[0])
			return printWorkspace(c, w, err)
		}),
	}
}

func printWorkspace(c *app.Call, w api.WorkspaceInfo, err error) error {
	return c.Result(w, err, func() {
		jobs, gpus, storage := usedOf(w)
		f := c.Facts()
		f.Add("Workspace", w.Name)
		f.Add("You are", string(w.Role))
		f.Add("Contains", strings.Join([]string{human.Plural(w.Contents.Jobs, "job"),
			human.Plural(w.Contents.Datasets, "dataset"), human.Plural(w.Contents.Models, "private model")}, ", "))
		f.Add("Jobs running", jobs)
		f.Add("GPU-hours this month", gpus)
		f.Add("Storage", storage)
		f.Print()
		if len(w.Members) == 0 {
			fmt.Fprintf(c.Err, "No members yet. Add one: tunemesh workspace add %s E-MAIL --role editor\n", w.Name)
			return
		}
		c.Println()
		t := table.Table{Columns: []table.Column{{Title: "MEMBER", Shrink: 12}, {Title: "E-MAIL", Shrink: 12}, {Title: "ROLE"}}}
		for _, member := range w.Members {
			t.Row(cmp.Or(member.Name, member.UserID), member.Email, string(member.Role))
		}
		c.Table(&t)
	})
}

// quotaFlags are the limits of a workspace on the command line.
type quotaFlags struct {
	jobs    int
	hours   float64
	storage string
}

func (q *quotaFlags) define(c *cobra.Command) {
	app.NaturalVar(c, &q.jobs, "running-jobs", 0, "how many jobs may run at the same time; 0 for no limit")
	c.Flags().Float64Var(&q.hours, "gpu-hours", 0, "GPU-`hours` per calendar month (UTC); 0 for no limit")
	c.Flags().StringVar(&q.storage, "storage", "0", "`size` of all files, such as 500GB; 0 for no limit")
}

// change returns the limits that were given.
func (q *quotaFlags) change(c *app.Call) (api.QuotaChange, error) {
	size, ok := human.ParseBytes(q.storage)
	switch {
	case q.hours < 0:
		return api.QuotaChange{}, app.Usage(c.Cmd, "invalid --gpu-hours %g: want 0 or more", q.hours)
	case !ok:
		return api.QuotaChange{}, app.Usage(c.Cmd, "invalid --storage %q: want a size such as 500GB or 1.5TB", app.Clip(q.storage))
	}
	return api.QuotaChange{
		RunningJobs: app.Given(c, "running-jobs", q.jobs), GPUHours: app.Given(c, "gpu-hours", q.hours),
		StorageBytes: app.Given(c, "storage", size),
	}, nil
}

func workspaceCreate(a *app.App) *cobra.Command {
	var q quotaFlags
	c := &cobra.Command{
		Use:   "create WORKSPACE",
		Short: "Create a workspace",
		Long:  "Create a workspace. Its name consists of lower-case letters, digits and -.\nThis requires an admin of the mesh. With --json: api.WorkspaceInfo.",
		Example: `  tunemesh workspace create vision
  tunemesh workspace create vision --running-jobs 4 --gpu-hours 500 --storage 200GB`,
		RunE: a.Online(func(c *app.Call) error {
			change, err := q.change(c)
			if err != nil {
				return err
			}
			r := api.WorkspaceRequest{Name: c.Args[0], Quota: api.Quota{RunningJobs: q.jobs, GPUHours: q.hours}}
			if change.StorageBytes != nil {
				r.Quota.StorageBytes = *change.StorageBytes
			}
			w, err := c.Mesh.CreateWorkspace(c.Ctx, r)
			return c.Result(w, err, func() {
				c.Printf("Workspace %s is ready.\n", w.Name)
				fmt.Fprintf(c.Err, "Add members: tunemesh workspace add %s E-MAIL --role editor\n", w.Name)
			})
		}),
	}
	q.define(c)
	return c
}

func workspaceQuota(a *app.App) *cobra.Command {
	var q quotaFlags
	c := &cobra.Command{
		Use:   "quota WORKSPACE",
		Short: "Change the quota of a workspace",
		Long: `Change the quota of a workspace. Limits that you do not name stay. This requires an
admin of the mesh.

When too many jobs run, others wait. When the GPU-hours or the storage are used up, new jobs are
refused, and with the storage uploads too; running jobs continue.
With --json: api.WorkspaceInfo.`,
		Example: `  tunemesh workspace quota vision --gpu-hours 800
  tunemesh workspace quota vision --running-jobs 0`,
		ValidArgsFunction: a.Complete(app.Workspaces),
		RunE: a.Online(func(c *app.Call) error {
			change, err := q.change(c)
			if err != nil {
				return err
			}
			if change == (api.QuotaChange{}) {
				return app.Usage(c.Cmd, "name a limit: --running-jobs, --gpu-hours or --storage")
			}
			w, err := c.Mesh.ChangeQuota(c.Ctx, c.Args[0], change)
			return printWorkspace(c, w, err)
		}),
	}
	q.define(c)
	return c
}

func workspaceAdd(a *app.App) *cobra.Command {
	role := string(api.MemberEditor)
	c := &cobra.Command{
		Use:   "add WORKSPACE USER",
		Short: "Add a member, or change the role of one",
		Long: `Add somebody with an account to a workspace, or change the role of a member. USER is
an e-mail address or the id of an account. This requires an admin of the workspace.
With --json: api.WorkspaceInfo.`,
		Example: `  tunemesh workspace add vision anna@example.org
  tunemesh workspace add vision ben@example.org --role viewer`,
		ValidArgsFunction: a.Complete(app.Workspaces),
		RunE: a.Online(func(c *app.Call) error {
			w, err := c.Mesh.SetMember(c.Ctx, c.Args[0], c.Args[1], api.MemberRole(role))
			return printWorkspace(c, w, err)
		}),
	}
	c.Flags().StringVar(&role, "role", role, "viewer, editor or admin")
	app.Choices(c, "role", "viewer", "editor", "admin")
	return c
}

func workspaceRemove(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:               "remove WORKSPACE USER",
		Short:             "Remove a member",
		Long:              "Remove a member from a workspace. What they created stays. This requires an admin of the workspace.\nWith --json: api.WorkspaceInfo.",
		Example:           "  tunemesh workspace remove vision anna@example.org",
		ValidArgsFunction: a.Complete(app.Workspaces),
		RunE: a.Online(func(c *app.Call) error {
			w, err := c.Mesh.RemoveMember(c.Ctx, c.Args[0], c.Args[1])
			return printWorkspace(c, w, err)
		}),
	}
}

func workspaceDelete(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete WORKSPACE", Aliases: []string{"rm"},
		Short:             "Delete an empty workspace",
		Long:              "Delete a workspace that has no jobs, datasets and private models. Tokens that are\nlimited to it are revoked. This requires an admin of the mesh.\nWith --json: {\"deleted\": NAME}.",
		Example:           "  tunemesh workspace delete vision",
		ValidArgsFunction: a.Complete(app.Workspaces),
		RunE: a.Online(func(c *app.Call) error {
			err := c.Mesh.DeleteWorkspace(c.Ctx, c.Args[0])
			return c.Result(map[string]string{"deleted": c.Args[0]}, err, func() {
				fmt.Fprintf(c.Err, "Workspace %s is deleted.\n", format.Clean(c.Args[0]))
			})
		}),
	}
}
