// Package health finds what needs attention in the status of a mesh. It is pure: the same status
// always gives the same list.
package health

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Pages of the documentation. Each explains one problem.
const (
	runbook          = "docs/runbook.md#"
	pageNoLeader     = runbook + "leader-missing"
	pageServerDown   = runbook + "server-down"
	pageServerBehind = runbook + "server-behind"
	pageServerDisk   = runbook + "server-disk-filling"
	pageCertificate  = runbook + "certificate-expires"
	pageObjectStore  = runbook + "object-store-away"
	pageRedis        = runbook + "redis-away"
	pageNodeSilent   = runbook + "nodes-silent"
	pageNodeDisk     = runbook + "node-disk-full"
	pageWaiting      = runbook + "queue-stuck"
	pageBackups      = runbook + "backup-old"
	guide            = "docs/cluster.md#"
	pageHowToBackUp  = guide + "backups"
	pageServers      = guide + "manage-the-servers"
	pageAddServer    = guide + "add-a-server"
	pageWorkstations = guide + "add-workstations"
	pageGPU          = "docs/engines.md#train-on-a-gpu"
)

const (
	gib = 1 << 30
	// A server renews its certificate 30 days before it expires.
	certificateLeft = 20 * 24 * time.Hour
	longWait        = time.Hour
	manyEntries     = 10_000
)

// list collects the problems.
type list []api.Attention

func (l *list) add(page, do, format string, args ...any) {
	*l = append(*l, api.Attention{Problem: fmt.Sprintf(format, args...), Do: do, Page: page})
}

// Attention returns the problems, the most urgent first.
func Attention(s api.Status) []api.Attention {
	out := list{}
	out.servers(s)
	out.stores(s)
	out.backups(s)
	out.disks(s)
	out.nodes(s)
	out.queue(s)
	return out
}

func (l *list) servers(s api.Status) {
	if s.Leader == "" {
		l.add(pageNoLeader, "start the servers that are down; if they are gone for good, see `tunemesh cluster recover --help`",
			"the cluster has no leader: running stages continue, but nothing new starts")
	}
	voters, versions := 0, map[string][]string{}
	for _, server := range s.Servers {
		if server.Voter {
			voters++
		}
		if server.Error != "" && server.Replica {
			continue // an autoscaler stops and starts them; the leader forgets those that are gone
		}
		if server.Error != "" {
			l.add(pageServerDown, "start it again; if it is gone for good: tunemesh cluster remove "+server.Name, "server %s does not respond: %s",
				server.Name, server.Error)
			continue
		}
		versions[server.Version] = append(versions[server.Version], server.Name)
		if server.Lag > manyEntries {
			l.add(pageServerBehind, "check its disk and its network", "server %s is %d log entries behind", server.Name, server.Lag)
		}
		if end := server.CertificateEnds; end != nil && end.Sub(s.At) < certificateLeft {
			l.add(pageCertificate, "look for \"cannot renew\" in its log, then restart it",
				"the certificate of server %s ends on %s and has not been renewed", server.Name, end.Format(time.DateOnly))
		}
	}
	if len(versions) > 1 {
		var parts []string
		for version, names := range versions {
			parts = append(parts, strings.Join(names, " and ")+" "+version)
		}
		slices.Sort(parts)
		l.add(pageServers, "upgrade the older ones", "the servers run different versions: %s", strings.Join(parts, ", "))
	}
	if voters == 2 {
		l.add(pageAddServer, "add a third: tunemesh token create --role server --uses 1",
			"the cluster has two servers: it stops when either of them fails")
	}
}

// stores reports a store once, not once for each server that misses it.
func (l *list) stores(s api.Status) {
	report := func(page, do, what string, reason func(api.ServerStatus) string) {
		var names []string
		why, reachable := "", 0
		for _, server := range s.Servers {
			if server.Error != "" {
				continue
			}
			reachable++
			if r := reason(server); r != "" {
				names, why = append(names, server.Name), cmp.Or(why, r)
			}
		}
		switch {
		case len(names) == 0:
		case len(names) == reachable:
			l.add(page, do, "%s cannot be used: %s", what, why)
		default:
			l.add(page, do, "%s cannot be used by %s: %s", what, strings.Join(names, " and "), why)
		}
	}
	objects := "the object store"
	if s.Stores.S3.Endpoint != "" {
		objects += " at " + s.Stores.S3.Endpoint
	}
	report(pageObjectStore, "start it, or check its keys and the network; jobs continue by themselves",
		objects, func(r api.ServerStatus) string { return r.ObjectStore })
	report(pageRedis, "start it, or check the network", "Redis", func(r api.ServerStatus) string { return r.Redis })
}

func (l *list) backups(s api.Status) {
	b := s.Backups
	every := b.Schedule.Interval()
	switch {
	case s.Leader == "":
	case every == 0:
		if !onOneMachine(s) {
			l.add(pageHowToBackUp, "tunemesh backup schedule --every 24h --key-file tunemesh-backup.key", "no backups are scheduled")
		}
	case b.Failure != "":
		l.add(pageBackups, "correct the cause, then run: tunemesh backup now", "the last backup failed: %s", b.Failure)
	case b.Last != nil && s.At.Sub(b.Last.TakenAt) > 2*every+time.Hour:
		l.add(pageBackups, "run: tunemesh backup now", "the last backup is from %s", b.Last.TakenAt.Format(time.DateTime))
	}
	for _, server := range s.Servers {
		if server.BackupFolder != "" && !(server.Leader && b.Failure != "") {
			l.add(pageHowToBackUp, "mount it there, because any server can become the leader",
				"server %s cannot write to the folder of the backups, %s: %s", server.Name, b.Schedule.Folder, server.BackupFolder)
		}
	}
	if every > 0 && s.Stores.Embedded != "" && b.Schedule.Folder == "" {
		l.add(pageHowToBackUp, "add a folder on another machine: tunemesh backup schedule --folder /mnt/...",
			"the backups are on the same disk as what they protect, because the object store is embedded in the server")
	}
}

// onOneMachine reports whether this is a mesh for trying things out, as `tunemesh dev` starts it.
func onOneMachine(s api.Status) bool {
	if len(s.Servers) != 1 || s.Stores.Embedded == "" {
		return false
	}
	u, err := url.Parse(s.Servers[0].URL)
	return err == nil && slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, u.Hostname())
}

func (l *list) disks(s api.Status) {
	for _, server := range s.Servers {
		if d := server.Disk; d != nil && almostFull(d.FreeBytes, d.TotalBytes) {
			l.add(pageServerDisk, "free space in "+d.Path+", or delete old jobs: tunemesh gc --dry-run",
				"the disk of server %s is almost full: %s free", server.Name, human.Bytes(d.FreeBytes))
		}
	}
	for _, n := range s.Nodes {
		if n.Status == api.NodeAlive && n.DiskFreeBytes > 0 && n.DiskFreeBytes < 5*gib {
			l.add(pageNodeDisk, "delete files on it that nobody needs", "the disk of node %s is almost full: %s free",
				n.Name, human.Bytes(n.DiskFreeBytes))
		}
	}
}

// almostFull ignores the percentage of huge disks and of the last gigabytes of small ones.
func almostFull(free, total int64) bool {
	return free < gib || free < 20*gib && free < total/10
}

func (l *list) nodes(s api.Status) {
	for _, n := range s.Nodes {
		switch {
		case n.Approval == api.ApprovalPending:
			l.add(pageWorkstations, "tunemesh node approve "+n.Name, "node %s waits for approval", n.Name)
		case n.Approval != "":
		case n.Status != api.NodeDisconnected:
			if n.IdleGPU != "" {
				l.add(pageGPU, "on that node, run: tunemesh engine install peft",
					"the %s of node %s is idle: nothing installed there can train on it", n.IdleGPU, n.Name)
			}
		default:
			since := ""
			if n.LastSeen != nil {
				since = " since " + n.LastSeen.Format(time.DateTime)
			}
			l.add(pageNodeSilent, "start its agent; if it is gone for good: tunemesh node remove --force "+n.Name, "node %s has been silent%s",
				n.Name, since)
		}
	}
}

func (l *list) queue(s api.Status) {
	if q := s.Queue; q.OldestSince != nil && s.At.Sub(*q.OldestSince) > longWait {
		l.add(pageWaiting, "see why: tunemesh job show "+q.OldestJob, "a stage of job %s has waited for a node since %s",
			q.OldestJob, q.OldestSince.Format(time.DateTime))
	}
}
