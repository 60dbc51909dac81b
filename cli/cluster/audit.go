package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// AuditCommand returns `tunemesh audit`.
func AuditCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use:   "audit",
		Short: "See who did what in the mesh, and check that nobody changed the record",
		Long: `The audit log says who changed what, from where and with which result. It also has
refused requests and sign-ins, but no reads, except of backups and snapshots. Only
admins can read it.

Each entry contains the hash of the one before, so an entry cannot be changed or
removed unnoticed.`,
		Example: `  tunemesh audit list --since 24h
  tunemesh audit verify
  tunemesh audit export > audit.jsonl`,
	}
	group.AddCommand(auditList(a), auditVerify(a), auditExport(a))
	return group
}

func auditList(a *app.App) *cobra.Command {
	var q client.AuditQuery
	var since string
	limit := 50
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List who did what, newest first",
		Long: `List who did what, newest first. An action has the name of its request in the API, such as
submit-job. The result is "done", or why it was refused. What the mesh does by itself, such as
deleting old jobs, is done by "retention settings".
With --json: array of api.AuditEntry.`,
		Example: `  tunemesh audit list --since 24h
  tunemesh audit list --actor anna --action delete-job
  tunemesh audit list --object job_01JDCK3V5W8M2N4P6Q7R8S9T0V`,
		RunE: a.Online(func(c *app.Call) (err error) {
			if q.Since, err = moment(since, c.Now()); err != nil {
				return err
			}
			var list []api.AuditEntry
			more := false
			err = c.Mesh.Audit(c.Ctx, q, func(e api.AuditEntry) bool {
				if more = limit > 0 && len(list) == limit; !more {
					list = append(list, e)
				}
				return !more
			})
			return c.Result(list, err, func() { printAudit(c, list, more) })
		}),
	}
	f := c.Flags()
	f.StringVar(&q.Actor, "actor", "", "only what this user or token did: its id, or a part of its name")
	f.StringVar(&q.Action, "action", "", "only this action, such as submit-job")
	f.StringVar(&q.Object, "object", "", "only what was done to the object with this id")
	f.StringVar(&since, "since", "", "only entries since this `TIME`: 24h, 2026-12-01 or 2026-12-01T08:00:00Z")
	app.NaturalVar(c, &limit, "limit", limit, "how many entries to list; 0 for all")
	return c
}

// moment reads a time that is given as a duration before now, a date, or a time.
func moment(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, nil
		}
	}
	return time.Time{}, app.Invalid("use a duration such as 24h, a date such as 2026-12-01, or a time such as 2026-12-01T08:00:00Z", "--since: %q is not a time", text)
}

func printAudit(c *app.Call, list []api.AuditEntry, more bool) {
	if len(list) == 0 {
		c.Println("No entries match.")
		return
	}
	t := table.Table{Columns: []table.Column{{Title: "TIME"}, {Title: "WHO", Shrink: 8},
		{Title: "ACTION", Shrink: 10}, {Title: "OBJECT", Shrink: 12}, {Title: "RESULT"}, {Title: "FROM", Shrink: 8}}}
	for _, e := range list {
		result := e.Result
		if e.Count > 1 {
			result += fmt.Sprintf(" (%d times)", e.Count)
		}
		t.Row(e.At.In(c.Location()).Format(time.DateTime), cmp.Or(e.Name, e.UserID, e.TokenID, "unknown"),
			e.Action, cmp.Or(e.Object, "-"), result, cmp.Or(e.Address, "-"))
	}
	c.Table(&t)
	if more {
		fmt.Fprintf(c.Err, "There are older entries. See more with --limit %d.\n", 10*len(list))
	}
}

func auditExport(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Write the whole audit log as JSON lines, oldest first",
		Long: `Write the whole audit log to standard output, oldest first: one api.AuditEntry in
JSON per line, also without --json. Keep exports outside the mesh. "tunemesh audit
verify FILE" then shows whether the mesh still has the same entries.`,
		Example: `  tunemesh audit export > audit.jsonl
  tunemesh audit export | jq -r 'select(.result != "done")'`,
		RunE: a.Online(func(c *app.Call) error {
			out := json.NewEncoder(c.Out)
			var failed error
			err := c.Mesh.Audit(c.Ctx, client.AuditQuery{Oldest: true}, func(e api.AuditEntry) bool {
				failed = out.Encode(e)
				return failed == nil
			})
			return errors.Join(err, failed)
		}),
	}
}

// verified is the JSON output of the command.
type verified struct {
	Intact  bool     `json:"intact"`
	Entries uint64   `json:"entries"`
	Newest  string   `json:"newest,omitempty"` // its hash
	Faults  []string `json:"faults"`
}

// maxFaults limits how many faults are listed.
const maxFaults = 20

func auditVerify(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "verify [FILE]",
		Short: "Check that no entry was changed, removed or moved",
		Long: `Read the whole audit log and check its hashes on this machine. The command names
each entry that was changed, removed or moved.

Somebody who controls all servers could write a new log with new hashes. To notice that, keep an
export elsewhere and give it as FILE: the log must still contain its entries.

If something is wrong, the exit code is 1. With --json: {"intact", "entries",
"newest": hash of the newest entry, "faults": array of strings}.`,
		Example: `  tunemesh audit verify
  tunemesh audit verify audit.jsonl`,
		RunE: a.Online(func(c *app.Call) error {
			var kept map[uint64]string
			if len(c.Args) == 1 {
				var err error
				if kept, err = readExport(c.Args[0]); err != nil {
					return err
				}
			}
			return verifyAudit(c, kept)
		}),
	}
}

// readExport returns the hashes of the entries in an export.
func readExport(file string) (map[uint64]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	out := map[uint64]string{}
	for d := json.NewDecoder(f); ; {
		var e api.AuditEntry
		switch err := d.Decode(&e); {
		case errors.Is(err, io.EOF) && len(out) > 0:
			return out, nil
		case err != nil || e.Seq == 0 || e.Hash != e.Sum():
			return nil, app.Invalid("give a file that `tunemesh audit export` wrote",
				"%s: line %d is not an unchanged entry of an audit log", file, len(out)+1)
		}
		out[e.Seq] = e.Hash
	}
}

func verifyAudit(c *app.Call, kept map[uint64]string) error {
	var chain api.AuditChain
	faults := []string{}
	same := 0
	err := c.Mesh.Audit(c.Ctx, client.AuditQuery{Oldest: true}, func(e api.AuditEntry) bool {
		if err := chain.Check(e); err != nil {
			faults = append(faults, err.Error())
		}
		if hash, ok := kept[e.Seq]; ok && hash == e.Hash {
			same++
		} else if ok {
			faults = append(faults, fmt.Sprintf("entry %d differs from the one in %s", e.Seq, c.Args[0]))
		}
		return len(faults) < maxFaults
	})
	if err != nil {
		return err
	}
	if len(faults) == 0 && same < len(kept) {
		faults = append(faults, fmt.Sprintf("%s has %s that the log lacks", c.Args[0], entries(len(kept)-same)))
	}
	last := chain.Last()
	err = c.Result(verified{len(faults) == 0, last.Seq, last.Hash, faults}, nil, func() { printVerified(c, last, faults) })
	if err == nil && len(faults) > 0 {
		return &app.Error{Code: app.ExitJobFailed, Silent: true}
	}
	return err
}

func entries(n int) string { return human.Count(n) + app.If(n == 1, " entry", " entries") }

func printVerified(c *app.Call, last api.AuditEntry, faults []string) {
	for _, fault := range faults {
		c.Println(c.Screen.Style.Bad(app.UpperFirst(fault) + "."))
	}
	switch {
	case len(faults) >= maxFaults:
		c.Println("Stopped here: there may be more.")
	case len(faults) > 0:
	case last.Seq == 0:
		c.Println("The audit log is empty.")
	default:
		c.Printf("The audit log is intact: %s.\nHash of the newest: %s\n", entries(int(last.Seq)), last.Hash)
	}
}
