package cluster

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/human"
)

// settings is the JSON output of the command.
type settings struct {
	api.ClusterSettings
	Stores api.Stores `json:"stores"`
}

func clusterSettings(a *app.App) *cobra.Command {
	var approval, redact bool
	var keep api.Retention
	var objects api.ObjectStore
	var redis string
	var limits string
	c := &cobra.Command{
		Use:   "settings",
		Short: "Show or change the cluster's settings",
		Long: `Show the cluster's settings. A setting given as a flag is changed.

By default jobs are kept forever. With --keep-days or --keep-jobs, the leader looks every hour for
ended jobs that exceed the limit, and deletes them with all their files. Running jobs do not count.
"tunemesh gc --dry-run" lists what the settings will delete.

With --redact-personal-data, every new job replaces e-mail addresses, telephone, card and social
security numbers by placeholders before it trains. A job that asks for something else is refused.

Each user may send 100 requests and submit 5 jobs a minute. --rate-limits changes that; a limit that
it does not name gets its default, and -1 stands for no limit. Nodes, servers, Prometheus, the first
admin token, and tokens created with --unlimited are not limited.

All servers use the same object store and the same event log. When you change them, each server
restarts itself within seconds, and running stages continue. Existing files are not copied: copy
the buckets first. The keys of the object store come from TUNEMESH_S3_ACCESS_KEY and
TUNEMESH_S3_SECRET_KEY. To replace the keys, give the same --s3-endpoint again. With --json:
api.ClusterSettings, with api.Stores as "stores".`,
		Example: `  tunemesh cluster settings
  tunemesh cluster settings --require-approval
  tunemesh cluster settings --keep-days 90 --keep-jobs 500
  tunemesh cluster settings --redact-personal-data
  tunemesh cluster settings --rate-limits requests=300,jobs=20
  tunemesh cluster settings --s3-endpoint minio.lab:9000`,
		RunE: a.Online(func(c *app.Call) error {
			var s settings
			var err error
			changed := c.Cmd.Flags().Changed
			if s.Stores, err = changeStores(c, objects, redis); err != nil {
				return err
			}
			s.ClusterSettings, err = c.Mesh.ClusterSettings(c.Ctx)
			before := s.ClusterSettings
			app.Override(c, "require-approval", &s.RequireApproval, approval)
			app.Override(c, "redact-personal-data", &s.RedactPII, redact)
			app.Override(c, "keep-days", &s.Retention.Days, keep.Days)
			app.Override(c, "keep-jobs", &s.Retention.Jobs, keep.Jobs)
			if changed("rate-limits") && err == nil {
				s.RateLimits, err = rateLimits(limits)
			}
			if err == nil && s.ClusterSettings != before {
				s.ClusterSettings, err = c.Mesh.SetClusterSettings(c.Ctx, s.ClusterSettings)
			}
			if err != nil {
				return err
			}
			if changed("redact-personal-data") && s.RedactPII != redact {
				return app.Invalid("upgrade the servers first", "the servers are too old for --redact-personal-data")
			}
			return c.Result(s, nil, func() { printSettings(c, s) })
		}),
	}
	f := c.Flags()
	f.BoolVar(&approval, "require-approval", false, "new nodes must be approved before they run attempts")
	f.BoolVar(&redact, "redact-personal-data", false, "redact personal data in every new job")
	app.NaturalVar(c, &keep.Days, "keep-days", 0, "delete ended jobs, and datasets that no job uses, after this many days; 0 for never")
	app.NaturalVar(c, &keep.Jobs, "keep-jobs", 0, "keep only this many ended jobs, the newest; 0 for no limit")
	f.StringVar(&limits, "rate-limits", "", "requests a minute for each user, such as `requests=100,jobs=5,ai=10`; \"\" for the defaults")
	f.StringVar(&objects.Endpoint, "s3-endpoint", "", "`HOST:PORT` of the object store")
	f.StringVar(&objects.Public, "s3-public-endpoint", "", "`HOST:PORT` at which agents and clients reach the object store, if different")
	f.BoolVar(&objects.TLS, "s3-tls", false, "use https for the object store")
	f.StringVar(&redis, "redis-url", "", "`URL` of a Redis server for the event log; empty to keep events on the servers' disks")
	return c
}

// changeStores changes the stores if a flag asks for it, and returns the current ones.
func changeStores(c *app.Call, objects api.ObjectStore, redis string) (api.Stores, error) {
	changed := c.Cmd.Flags().Changed
	change := api.StoresChange{RedisURL: app.Given(c, "redis-url", redis)}
	switch {
	case changed("s3-endpoint"):
		objects.AccessKey, objects.SecretKey = c.Getenv("TUNEMESH_S3_ACCESS_KEY"), c.Getenv("TUNEMESH_S3_SECRET_KEY")
		if objects.AccessKey == "" || objects.SecretKey == "" {
			return api.Stores{}, app.Invalid("set both variables", "--s3-endpoint needs TUNEMESH_S3_ACCESS_KEY and TUNEMESH_S3_SECRET_KEY in the environment")
		}
		change.S3 = &objects
	case changed("s3-public-endpoint") || changed("s3-tls"):
		return api.Stores{}, app.Invalid("add --s3-endpoint HOST:PORT", "--s3-public-endpoint and --s3-tls need --s3-endpoint")
	}
	if change == (api.StoresChange{}) {
		return c.Mesh.Stores(c.Ctx)
	}
	return c.Mesh.ChangeStores(c.Ctx, change)
}

func printSettings(c *app.Call, s settings) {
	approval := app.If(s.RequireApproval, "yes: new nodes wait for `tunemesh node approve`", "no: new nodes run attempts at once")
	personal := app.If(s.RedactPII, "redacted in every new job", "each job decides with preprocessing.pii; by default it is reported and kept")
	objects := s.Stores.S3.Endpoint
	if s.Stores.Embedded != "" {
		objects = "embedded in server " + s.Stores.Embedded + ": no other server can join"
	}
	f := c.Facts()
	f.Add("Require approval", approval)
	f.Add("Personal data", personal)
	f.Add("Keep jobs", describeRetention(s.Retention))
	f.Add("Rate limits", describeLimits(s.RateLimits))
	f.Add("Object store", objects)
	f.Add("Event log", cmp.Or(s.Stores.RedisURL, "on the servers' disks"))
	f.Print()
}

// rateLimits reads --rate-limits. Without any, the defaults apply.
func rateLimits(given string) (api.RateLimits, error) {
	var out api.RateLimits
	fields := map[string]*int{"requests": &out.Requests, "jobs": &out.Jobs, "ai": &out.AI}
	for part := range strings.SplitSeq(given, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		name, value, _ := strings.Cut(part, "=")
		if fields[name] == nil {
			return out, app.Invalid("there are requests, jobs and ai", "--rate-limits: there is no limit %q", name)
		}
		n, err := strconv.Atoi(value)
		if err != nil || n == 0 || n < -1 {
			return out, app.Invalid("use a positive number, or -1 for no limit", "--rate-limits: %q is not possible", part)
		}
		*fields[name] = n
	}
	return out, nil
}

func describeLimits(l api.RateLimits) string {
	l = l.WithDefaults()
	text := func(n int, what string) string {
		if n < 0 {
			return "any number of " + what
		}
		return fmt.Sprintf("%d %s", n, what)
	}
	return strings.Join([]string{text(l.Requests, "requests"), text(l.Jobs, "job submissions"), text(l.AI, "AI requests")}, ", ") +
		" a minute for each user"
}

func describeRetention(r api.Retention) string {
	switch {
	case r.Days > 0 && r.Jobs > 0:
		return fmt.Sprintf("the newest %d that have ended, for up to %s", r.Jobs, human.Plural(r.Days, "day"))
	case r.Days > 0:
		return "for " + human.Plural(r.Days, "day") + " after they have ended"
	case r.Jobs > 0:
		return fmt.Sprintf("the newest %d that have ended", r.Jobs)
	}
	return "forever"
}
