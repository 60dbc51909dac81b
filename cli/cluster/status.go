package cluster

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
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// StatusCommand returns `tunemesh status`.
func StatusCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show how the mesh is doing and what needs attention",
		Long: `Show the servers, nodes, queue, object store, event log and backups on one screen, and what needs
attention: each problem with what to do about it. Any server can respond, so the command also works
while others are down.
With --json: api.Status.`,
		Example: `  tunemesh status
  tunemesh status --json | jq -r '.attention[].problem'`,
		RunE: a.Online(func(c *app.Call) error {
			s, err := c.Mesh.Status(c.Ctx)
			return c.Result(s, err, func() { printStatus(c, s) })
		}),
	}
}

func printStatus(c *app.Call, s api.Status) {
	printServers(c, s)
	c.Println()
	f := c.Facts()
	f.Add("Nodes", nodesLine(s.Nodes))
	f.Add("Queue", queueLine(s.Queue, c.Now()))
	f.Add("Object store", storeLine(s))
	f.Add("Event log", eventLogLine(s))
	f.Add("Backups", backupLine(c, s.Backups))
	f.Print()
	c.Println()
	if len(s.Attention) == 0 {
		c.Println(c.Screen.Style.Good("Nothing needs attention."))
		return
	}
	c.Println(c.Screen.Style.Bold("Needs attention"))
	for _, a := range s.Attention {
		c.Println(format.Indent("- ", app.UpperFirst(format.Clean(a.Problem))+".", c.Screen.Width))
		c.Paragraph("  To do: ", a.Do)
		if a.Page != "" {
			c.Println(c.Screen.Style.Faint("  See " + format.Clean(a.Page)))
		}
	}
}

func printServers(c *app.Call, s api.Status) {
	t := table.Table{Columns: []table.Column{{Title: "SERVER", Shrink: 8}, {Title: "ROLE"},
		{Title: "VERSION", Shrink: 6}, {Title: "DISK FREE", Right: true}, {Title: "CERTIFICATE"}, {Title: "URL", Shrink: 16}}}
	for _, server := range s.Servers {
		role, free, until := "follower", "-", "-"
		switch {
		case server.Error != "" && server.Replica:
			role = "replica, gone"
		case server.Error != "":
			role = "down"
		case server.Replica:
			role = "replica"
		case server.Leader:
			role = "leader"
		case !server.Voter:
			role = "joining"
		}
		if server.Disk != nil {
			free = human.Bytes(server.Disk.FreeBytes) + " of " + human.Bytes(server.Disk.TotalBytes)
		}
		if server.CertificateEnds != nil {
			until = "until " + server.CertificateEnds.In(c.Location()).Format(time.DateOnly)
		}
		t.Row(server.Name, role, cmp.Or(server.Version, "-"), free, until, server.URL)
	}
	c.Table(&t)
}

// nodesLine counts the nodes by status, because a mesh can have hundreds.
func nodesLine(nodes []api.NodeSummary) string {
	if len(nodes) == 0 {
		return "none yet; add one with `tunemesh token create --role node`"
	}
	count, versions := map[string]int{}, map[string]int{}
	for _, n := range nodes {
		count[app.NodeStatus(api.Node{Status: n.Status, Drain: n.Drain, Approval: n.Approval})]++
		versions[cmp.Or(n.Version, "unknown")]++
	}
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprintf("%d %s", count[state], state))
	}
	return strings.Join(parts, ", ") + "; version " + strings.Join(slices.Sorted(maps.Keys(versions)), ", ")
}

func queueLine(q api.QueueStatus, now time.Time) string {
	line := fmt.Sprintf("%d running, %d waiting", q.Running, q.Waiting)
	if q.OldestSince != nil {
		line += " (the oldest for " + human.Duration(now.Sub(*q.OldestSince)) + ")"
	}
	if q.DeadLetters > 0 {
		line += fmt.Sprintf(", %d failed (tunemesh job dead-letters)", q.DeadLetters)
	}
	return line
}

// responses summarizes what the servers say about a store.
func responses(s api.Status, reason func(api.ServerStatus) string) string {
	asked, failed := 0, 0
	for _, server := range s.Servers {
		if server.Error == "" {
			asked++
			if reason(server) != "" {
				failed++
			}
		}
	}
	switch failed {
	case 0:
		return "responds"
	case asked:
		return "does not respond"
	}
	return fmt.Sprintf("responds to only %d of %d servers", asked-failed, asked)
}

func storeLine(s api.Status) string {
	line := cmp.Or(s.Stores.S3.Endpoint, "embedded in the server") + ", " +
		responses(s, func(r api.ServerStatus) string { return r.ObjectStore })
	var bytes, objects int64
	for _, b := range s.Buckets {
		bytes, objects = bytes+b.Bytes, objects+b.Objects
	}
	if len(s.Buckets) > 0 {
		line += fmt.Sprintf("; %s in %s files", human.Bytes(bytes), human.Count(objects))
	}
	return line
}

func eventLogLine(s api.Status) string {
	if s.Stores.RedisURL == "" {
		return "on the servers' disks"
	}
	return s.Stores.RedisURL + ", " + responses(s, func(r api.ServerStatus) string { return r.Redis })
}

func backupLine(c *app.Call, b api.BackupStatus) string {
	if b.Schedule.Every == "" {
		return "not scheduled"
	}
	line := "every " + app.ShortDuration(b.Schedule.Interval())
	switch {
	case b.Last == nil:
		line += "; none yet"
	default:
		line += fmt.Sprintf("; last %s, %s, in the %s",
			ago(b.Last.TakenAt, c.Now()), human.Bytes(b.Last.Bytes), strings.Join(b.Last.Places, " and the "))
	}
	if b.Failure != "" {
		line += "; failing"
	}
	return line
}

func ago(t, now time.Time) string {
	if now.Sub(t) < time.Second {
		return "just now"
	}
	return human.Age(t, now) + " ago"
}
