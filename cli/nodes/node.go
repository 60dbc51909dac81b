package nodes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh node`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "node", Aliases: []string{"nodes"},
		Short: "List, approve and drain nodes",
		Long:  "A node is a machine that runs the node agent. The stages of a job run on nodes.",
		Example: `  tunemesh node list
  tunemesh node show node_5f0c2b9a7e31`,
	}
	group.AddCommand(nodeList(a), nodeShow(a), nodeDrain(a), nodeLimit(a), nodeAttempts(a), nodeLoad(a))
	group.AddCommand(nodeJoining(a)...)
	return group
}

func nodeList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the nodes and their capabilities",
		Long:  "List the nodes and their capabilities.\nWith --json: an array of api.Node.",
		Example: `  tunemesh node list
  tunemesh node list --json | jq '.[] | select(.status == "alive") | .name'`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Nodes(c.Ctx)
			return app.Listing[api.Node]{
				Empty: "No nodes yet. To add one, see: tunemesh nodeagent --help",
				Columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 8}, {Title: "STATUS", Paint: c.Screen.Style.State},
					{Title: "CPU", Right: true}, {Title: "MEMORY", Right: true}, {Title: "GPUS", Shrink: 8},
					{Title: "ENGINES", Shrink: 7}, {Title: "RUNNING", Right: true}, {Title: "SEEN", Right: true}},
				Row: func(n api.Node) []string {
					return []string{n.ID, n.Name, app.NodeStatus(n), fmt.Sprint(n.Capability.CPU.Cores),
						human.Memory(n.Capability.MemoryBytes), gpus(n.Capability.GPUs), engines(n.Capability), fmt.Sprint(n.Running), seen(c, n)}
				},
			}.Print(c, list, err)
		}),
	}
}

func seen(c *app.Call, n api.Node) string { return c.Age(*cmp.Or(n.LastSeen, new(time.Time))) }

// gpus formats GPUs as "2 x NVIDIA RTX 4090".
func gpus(list []api.GPU) string {
	count := map[string]int{}
	for _, g := range list {
		count[g.Name]++
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(count)) {
		if count[name] > 1 {
			name = fmt.Sprintf("%d x %s", count[name], name)
		}
		parts = append(parts, name)
	}
	return strings.Join(parts, ", ")
}

func engines(capability api.Capability) string {
	var parts []string
	for _, e := range capability.Engines {
		if e.Available {
			parts = append(parts, e.Name)
		}
	}
	return strings.Join(parts, ",")
}

func nodeShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show NODE", Aliases: []string{"get"},
		Short: "Show a node and its capabilities",
		Long:  "Show a node and its capabilities.\nWith --json: api.Node.",
		Example: `  tunemesh node show node_5f0c2b9a7e31
  tunemesh node show ws-anna`,
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			n, err := c.Mesh.Node(c.Ctx, c.Args[0])
			return c.Result(n, err, func() { printNode(c, n) })
		}, app.Nodes),
	}
}

func printNode(c *app.Call, n api.Node) {
	k := n.Capability
	f := c.Facts()
	f.Add("Node", n.ID)
	f.Add("Name", n.Name)
	f.Add("Status", app.NodeStatus(n))
	if n.LastSeen != nil {
		f.Add("Last seen", c.When(*n.LastSeen))
	}
	f.Add("Joined", c.When(n.CreatedAt))
	f.Add("Running", human.Plural(n.Running, "attempt"))
	f.Add("Labels", app.Labels(n.Labels))
	f.Add("Only for", strings.Join(n.Workspaces, ", "))
	f.Add("Agent", strings.TrimSpace(n.Version+fmt.Sprintf(" (protocol %d)", n.Protocol)))
	f.Add("System", strings.TrimSpace(k.OS+"/"+k.Arch+"  "+k.Hostname))
	f.Add("CPU", strings.TrimSpace(fmt.Sprintf("%s  %s", human.Plural(k.CPU.Cores, "core"), k.CPU.Model)))
	f.Add("CPU features", strings.Join(k.CPU.Features, " "))
	f.Add("Memory", human.Memory(k.MemoryBytes))
	f.AddIf(k.DiskBytes > 0, "Disk free", human.Bytes(k.DiskBytes))
	f.AddIf(len(k.GPUs) == 0, "GPUs", "none")
	for _, g := range k.GPUs {
		f.Add(fmt.Sprintf("GPU %d", g.Index), gpuText(g))
	}
	for _, e := range k.Engines {
		f.Add("Engine "+e.Name, engineText(e))
	}
	f.Add("Launchers", strings.Join(k.Launchers, ", "))
	if k.Isolation != nil {
		f.Add("Isolation", string(k.Isolation.Level)+": "+k.Isolation.Detail)
	}
	f.Print()
}

func gpuText(g api.GPU) string {
	parts := []string{g.Name, g.Kind}
	memory := human.Memory(g.MemoryBytes)
	if g.MemoryFreeBytes > 0 {
		memory = human.Memory(g.MemoryFreeBytes) + " of " + memory + " free"
	}
	parts = append(parts, memory)
	if g.ComputeCapability != "" {
		parts = append(parts, "compute "+g.ComputeCapability)
	}
	if g.Driver != "" {
		parts = append(parts, "driver "+g.Driver)
	}
	return strings.Join(parts, ", ")
}

func engineText(e api.Engine) string {
	switch {
	case !e.Available && e.Reason == "":
		return "not available"
	case !e.Available:
		return "not available: " + e.Reason
	}
	text := "available"
	if len(e.Devices) > 0 {
		text += " on " + strings.Join(e.Devices, ", ")
	}
	if e.Version != "" {
		text += ", version " + e.Version
	}
	if e.Reason != "" {
		text += "; " + e.Reason
	}
	return text
}
