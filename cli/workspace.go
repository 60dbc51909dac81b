package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// workspaceMesh is the part of the API that manages workspaces.
type workspaceMesh interface {
	Workspaces(ctx context.Context) ([]api.WorkspaceInfo, error)
	Workspace(ctx context.Context, name string) (api.WorkspaceInfo, error)
	CreateWorkspace(ctx context.Context, r api.WorkspaceRequest) (api.WorkspaceInfo, error)
	DeleteWorkspace(ctx context.Context, name string) error
	ChangeQuota(ctx context.Context, name string, q api.QuotaChange) (api.WorkspaceInfo, error)
	SetMember(ctx context.Context, workspace, user string, role api.MemberRole) (api.WorkspaceInfo, error)
	RemoveMember(ctx context.Context, workspace, user string) (api.WorkspaceInfo, error)
	LimitNode(ctx context.Context, id string, workspaces []string) (api.Node, error)
}

// onWorkspaces wraps a command that manages workspaces.
func (a *app) onWorkspaces(run func(*call, workspaceMesh) error) func(*cobra.Command, []string) error {
	return a.online(func(c *call) error {
		m, ok := c.mesh.(workspaceMesh)
		if !ok {
			return invalid("upgrade the server", "this server does not have workspaces")
		}
		return run(c, m)
	})
}

func (a *app) workspaceCommand() *cobra.Command {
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
	group.AddCommand(a.workspaceList(), a.workspaceShow(), a.workspaceCreate(), a.workspaceAdd(), a.workspaceRemove(), a.workspaceQuota(), a.workspaceDelete())
	return group
}

func (a *app) workspaceList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List your workspaces, with what they use",
		Long:    "List your workspaces, with what they use of their quotas.\nWith --json: an array of api.WorkspaceInfo.",
		Example: "  tunemesh workspace list",
		Args:    noArgs,
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			list, err := m.Workspaces(c.ctx)
			return listing[api.WorkspaceInfo]{
				empty:   "You are not a member of any workspace. Ask an admin of a workspace to add you.",
				columns: []table.Column{{Title: "NAME"}, {Title: "YOU ARE"}, {Title: "MEMBERS", Right: true}, {Title: "JOBS RUNNING"}, {Title: "GPU-HOURS THIS MONTH"}, {Title: "STORAGE"}},
				row: func(w api.WorkspaceInfo) []string {
					jobs, gpus, storage := usedOf(w)
					return []string{w.Name, string(w.Role), fmt.Sprint(len(w.Members)), jobs, gpus, storage}
				},
			}.print(c, list, err)
		}),
	}
}

// usedOf says what a workspace uses, and what is allowed if there is a limit.
func usedOf(w api.WorkspaceInfo) (jobs, gpuHours, storage string) {
	of := func(used, allowed string, limited bool) string {
		if !limited {
			return used
		}
		return used + " of " + allowed
	}
	u, q := w.Use, w.Quota
	return of(fmt.Sprint(u.RunningJobs), fmt.Sprint(q.RunningJobs), q.RunningJobs > 0),
		of(fmt.Sprintf("%.1f", u.GPUHours), fmt.Sprintf("%g", q.GPUHours), q.GPUHours > 0),
		of(human.Bytes(u.StorageBytes), human.Bytes(q.StorageBytes), q.StorageBytes > 0)
}

func (a *app) workspaceShow() *cobra.Command {
	return &cobra.Command{
		Use: "show WORKSPACE", Aliases: []string{"get"},
		Short:             "Show a workspace, its members and its quota",
		Long:              "Show a workspace: what is in it, what it uses, and its members.\nWith --json: api.WorkspaceInfo.",
		Example:           "  tunemesh workspace show vision",
		Args:              exactArgs("WORKSPACE"),
		ValidArgsFunction: a.complete(workspaceNames),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			w, err := m.Workspace(c.ctx, c.args[0])
			return c.printWorkspace(w, err)
		}),
	}
}

func (c *call) printWorkspace(w api.WorkspaceInfo, err error) error {
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(w)
	}
	jobs, gpus, storage := usedOf(w)
	f := facts{c: c}
	f.add("Workspace", w.Name)
	f.add("You are", string(w.Role))
	f.add("Contains", strings.Join([]string{human.Plural(w.Contents.Jobs, "job"), human.Plural(w.Contents.Datasets, "dataset"), human.Plural(w.Contents.Models, "private model")}, ", "))
	f.add("Jobs running", jobs)
	f.add("GPU-hours this month", gpus)
	f.add("Storage", storage)
	f.print()
	if len(w.Members) == 0 {
		fmt.Fprintf(c.err, "No members yet. Add one: tunemesh workspace add %s E-MAIL --role editor\n", w.Name)
		return nil
	}
	fmt.Fprintln(c.out)
	t := table.Table{Columns: []table.Column{{Title: "MEMBER", Shrink: 12}, {Title: "E-MAIL", Shrink: 12}, {Title: "ROLE"}}}
	for _, member := range w.Members {
		t.Row(cmp.Or(member.Name, member.UserID), member.Email, string(member.Role))
	}
	return c.table(&t)
}

// quotaFlags are the limits of a workspace on the command line.
type quotaFlags struct {
	jobs    int
	hours   float64
	storage string
}

func (q *quotaFlags) define(c *cobra.Command) {
	naturalVar(c, &q.jobs, "running-jobs", 0, "how many jobs may run at the same time; 0 for no limit")
	c.Flags().Float64Var(&q.hours, "gpu-hours", 0, "GPU-`hours` per calendar month (UTC); 0 for no limit")
	c.Flags().StringVar(&q.storage, "storage", "0", "`size` of all files, such as 500GB; 0 for no limit")
}

// change returns the limits that were given.
func (q *quotaFlags) change(c *cobra.Command) (api.QuotaChange, error) {
	var out api.QuotaChange
	if c.Flags().Changed("running-jobs") {
		out.RunningJobs = &q.jobs
	}
	if c.Flags().Changed("gpu-hours") {
		if q.hours < 0 {
			return out, usage(c, "invalid --gpu-hours %g: want 0 or more", q.hours)
		}
		out.GPUHours = &q.hours
	}
	if c.Flags().Changed("storage") {
		n, ok := parseSize(q.storage)
		if !ok {
			return out, usage(c, "invalid --storage %q: want a size such as 500GB or 1.5TB", clip(q.storage))
		}
		out.StorageBytes = &n
	}
	return out, nil
}

// parseSize reads a size with a decimal or binary unit, as human.Bytes and human.Memory write them.
func parseSize(text string) (int64, bool) {
	text = strings.ToUpper(strings.ReplaceAll(text, " ", ""))
	at := strings.IndexFunc(text, func(r rune) bool { return (r < '0' || r > '9') && r != '.' })
	if at < 0 {
		at = len(text)
	}
	factor, ok := map[string]float64{"": 1, "B": 1, "KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "PB": 1e15, "KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30, "TIB": 1 << 40}[text[at:]]
	n, err := strconv.ParseFloat(text[:at], 64)
	return int64(n * factor), ok && err == nil && n*factor < 1<<62
}

func (a *app) workspaceCreate() *cobra.Command {
	var q quotaFlags
	c := &cobra.Command{
		Use:   "create WORKSPACE",
		Short: "Create a workspace",
		Long:  "Create a workspace. Its name consists of lower-case letters, digits and -.\nThis requires an admin of the mesh. With --json: api.WorkspaceInfo.",
		Example: `  tunemesh workspace create vision
  tunemesh workspace create vision --running-jobs 4 --gpu-hours 500 --storage 200GB`,
		Args: exactArgs("WORKSPACE"),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			change, err := q.change(c.cmd)
			if err != nil {
				return err
			}
			r := api.WorkspaceRequest{Name: c.args[0], Quota: api.Quota{RunningJobs: q.jobs, GPUHours: q.hours}}
			if change.StorageBytes != nil {
				r.Quota.StorageBytes = *change.StorageBytes
			}
			w, err := m.CreateWorkspace(c.ctx, r)
			if err != nil || c.json {
				return c.printWorkspace(w, err)
			}
			fmt.Fprintf(c.out, "Workspace %s is ready.\n", w.Name)
			fmt.Fprintf(c.err, "Add members: tunemesh workspace add %s E-MAIL --role editor\n", w.Name)
			return nil
		}),
	}
	q.define(c)
	return c
}

func (a *app) workspaceQuota() *cobra.Command {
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
		Args:              exactArgs("WORKSPACE"),
		ValidArgsFunction: a.complete(workspaceNames),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			change, err := q.change(c.cmd)
			if err != nil {
				return err
			}
			if change == (api.QuotaChange{}) {
				return usage(c.cmd, "name a limit: --running-jobs, --gpu-hours or --storage")
			}
			w, err := m.ChangeQuota(c.ctx, c.args[0], change)
			return c.printWorkspace(w, err)
		}),
	}
	q.define(c)
	return c
}

func (a *app) workspaceAdd() *cobra.Command {
	role := string(api.MemberEditor)
	c := &cobra.Command{
		Use:   "add WORKSPACE USER",
		Short: "Add a member, or change the role of one",
		Long: `Add somebody with an account to a workspace, or change the role of a member. USER is
an e-mail address or the id of an account. This requires an admin of the workspace.
With --json: api.WorkspaceInfo.`,
		Example: `  tunemesh workspace add vision anna@example.org
  tunemesh workspace add vision ben@example.org --role viewer`,
		Args:              exactArgs("WORKSPACE", "USER"),
		ValidArgsFunction: a.complete(workspaceNames),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			w, err := m.SetMember(c.ctx, c.args[0], c.args[1], api.MemberRole(role))
			return c.printWorkspace(w, err)
		}),
	}
	c.Flags().StringVar(&role, "role", role, "viewer, editor or admin")
	_ = c.RegisterFlagCompletionFunc("role", fixed("viewer", "editor", "admin"))
	return c
}

func (a *app) workspaceRemove() *cobra.Command {
	return &cobra.Command{
		Use:               "remove WORKSPACE USER",
		Short:             "Remove a member",
		Long:              "Remove a member from a workspace. What they created stays. This requires an admin of the workspace.\nWith --json: api.WorkspaceInfo.",
		Example:           "  tunemesh workspace remove vision anna@example.org",
		Args:              exactArgs("WORKSPACE", "USER"),
		ValidArgsFunction: a.complete(workspaceNames),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			w, err := m.RemoveMember(c.ctx, c.args[0], c.args[1])
			return c.printWorkspace(w, err)
		}),
	}
}

func (a *app) workspaceDelete() *cobra.Command {
	return &cobra.Command{
		Use: "delete WORKSPACE", Aliases: []string{"rm"},
		Short:             "Delete an empty workspace",
		Long:              "Delete a workspace that has no jobs, datasets and private models. Tokens that are\nlimited to it are revoked. This requires an admin of the mesh.\nWith --json: {\"deleted\": NAME}.",
		Example:           "  tunemesh workspace delete vision",
		Args:              exactArgs("WORKSPACE"),
		ValidArgsFunction: a.complete(workspaceNames),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			if err := m.DeleteWorkspace(c.ctx, c.args[0]); err != nil {
				return err
			}
			if c.json {
				return c.printJSON(map[string]string{"deleted": c.args[0]})
			}
			fmt.Fprintf(c.err, "Workspace %s is deleted.\n", format.Clean(c.args[0]))
			return nil
		}),
	}
}

func workspaceNames(ctx context.Context, m Mesh, args []string) ([]string, error) {
	w, ok := m.(workspaceMesh)
	if !ok || len(args) > 0 {
		return nil, nil
	}
	list, err := w.Workspaces(ctx)
	var out []string
	for _, one := range list {
		out = append(out, one.Name)
	}
	return out, err
}

// workspaceFlag adds the flag that chooses a workspace.
func (a *app) workspaceFlag(c *cobra.Command) {
	c.PersistentFlags().StringVar(&a.workspace, "workspace", "", "`name` of the workspace for what you create, and the only one to list (TUNEMESH_WORKSPACE)")
	_ = c.RegisterFlagCompletionFunc("workspace", a.complete(workspaceNames))
}

// severalHomes reports whether a list has things of several workspaces, so that it should say which.
func severalHomes[T any](list []T, home func(T) string) bool {
	for _, v := range list {
		if home(v) != home(list[0]) {
			return true
		}
	}
	return false
}

func (a *app) nodeLimit() *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "limit NODE WORKSPACE...",
		Short: "Let a node run only jobs of some workspaces",
		Long: `Let a node run only jobs of some workspaces. Running attempts of others continue
until they end. The members of other workspaces do not see the node any more. With
--all, the node runs all jobs again. This requires an admin of the mesh. With
--json: api.Node.`,
		Example: `  tunemesh node limit ws-anna vision
  tunemesh node limit ws-anna --all`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.complete(nodeIDs),
		RunE: a.onWorkspaces(func(c *call, m workspaceMesh) error {
			names := c.args[1:]
			if all == (len(names) > 0) {
				return usage(c.cmd, "name one or more workspaces, or use --all")
			}
			n, err := c.node(c.args[0])
			if err != nil {
				return err
			}
			if n, err = m.LimitNode(c.ctx, n.ID, names); err != nil {
				return err
			}
			switch {
			case c.json:
				return c.printJSON(n)
			case all:
				fmt.Fprintf(c.out, "%s runs jobs of all workspaces.\n", format.Clean(n.Name))
			default:
				fmt.Fprintf(c.out, "%s runs only jobs of %s.\n", format.Clean(n.Name), strings.Join(n.Workspaces, ", "))
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "run jobs of all workspaces again")
	return c
}
