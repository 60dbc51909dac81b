//go:build linux

package operate

import (
	"encoding/json"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// status returns what `tunemesh status --json` prints. Every field must be one of api.Status.
func (l *lab) status() (s api.Status) {
	l.t.Helper()
	d := json.NewDecoder(strings.NewReader(l.run("tunemesh status --json")))
	d.DisallowUnknownFields()
	l.must(d.Decode(&s))
	return s
}

// healthy checks the status of a cluster in which nothing is wrong.
func (l *lab) healthy() {
	l.t.Helper()
	s := l.status()
	leaders := 0
	for _, server := range s.Servers {
		if server.Leader && server.Name == s.Leader {
			leaders++
		}
		if !server.Voter || server.Error != "" || server.Version == "" ||
			server.Disk == nil || server.Disk.FreeBytes <= 0 || server.CertificateEnds == nil {
			l.t.Errorf("a healthy server is %+v", server)
		}
	}
	if len(s.Servers) != 3 || leaders != 1 || s.At.IsZero() || s.Server == "" {
		l.t.Errorf("%d servers, %d of them lead; leader %q; answered by %q at %v", len(s.Servers), leaders, s.Leader, s.Server, s.At)
	}
	for _, n := range s.Nodes {
		if n.Name == "" || n.Status != api.NodeAlive {
			l.t.Errorf("a healthy node is %+v", n)
		}
	}
	if len(s.Nodes) != 2 || s.Stores.S3.Endpoint == "" || s.Stores.RedisURL == "" || s.Backups.Schedule.Every == "" {
		l.t.Errorf("%d nodes; stores %+v; backups %+v", len(s.Nodes), s.Stores, s.Backups)
	}
	for _, a := range s.Attention { // two hosts have small disks, so that they can be filled
		if a.Problem == "" || a.Do == "" || !strings.Contains(a.Page, "-disk-") {
			l.t.Errorf("a healthy cluster needs attention: %+v", a)
		}
	}
}
