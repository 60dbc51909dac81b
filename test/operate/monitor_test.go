//go:build linux

package operate

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// monitor adds a host with Prometheus, Alertmanager and the shipped files, as the comment in
// deploy/prometheus/prometheus.yml says.
func (l *lab) monitor(server string) {
	l.t.Helper()
	const host = "monitor"
	l.host(host, "10.0.0.10", "")
	l.must(os.CopyFS(l.path(host, "etc/tunemesh-prometheus"), os.DirFS("../../deploy/prometheus")))
	folder := l.path(host, "etc/tunemesh-prometheus/")
	l.run("tunemesh token create --role metrics --name prometheus > tunemesh.token")
	l.write(folder+"/tunemesh.token", string(must(os.ReadFile(l.path(desk, "home/tunemesh.token")))))
	l.write(folder+"/ca.pem", string(must(os.ReadFile(l.path("s1", "var/lib/tunemesh/controlplane/ca.pem")))))

	// Only the times are shorter than in real use.
	shorten := func(file, pattern, by string) {
		text := string(must(os.ReadFile(folder + file)))
		l.write(folder+file, regexp.MustCompile(pattern).ReplaceAllString(strings.ReplaceAll(text, "localhost:7700", server), by))
	}
	shorten("/prometheus.yml", `_interval: \d+s`, "_interval: 1s")
	shorten("/rules/alerts.yml", `(?m)^( +)for: .*$`, "${1}for: 2s")
	shorten("/rules/recording.yml", `interval: 15s`, "interval: 1s")
	for _, file := range []string{"/rules/alerts.yml", "/rules/recording.yml"} {
		shorten(file, `\[\d+m\]`, "[1m]")
	}

	l.chat(host)
	l.must(os.CopyFS(l.path(host, "etc/tunemesh-alertmanager"), os.DirFS("../../deploy/alertmanager")))
	l.write(l.path(host, "etc/tunemesh-alertmanager/smtp.password"), "x")
	l.service(host, "alertmanager", "root", "/etc/tunemesh-alertmanager", "",
		"prometheus-alertmanager --config.file alertmanager.yml --storage.path /var/lib/alertmanager --cluster.listen-address=")
	l.service(host, "prometheus", "root", "/etc/tunemesh-prometheus", "", "prometheus --config.file prometheus.yml --storage.tsdb.path /var/lib/prometheus")
}

// alert is an alert that Alertmanager has now.
type alert struct{ Labels, Annotations map[string]string }

func (l *lab) alerts() (list []alert) {
	out, err := l.try("amtool alert query --active --inhibited --output json --alertmanager.url http://monitor:9093")
	if err != nil {
		return []alert{{Annotations: map[string]string{"summary": "Alertmanager does not respond: " + err.Error()}}}
	}
	l.must(json.Unmarshal([]byte(out), &list))
	return list
}

// firing returns the alert of this name, if it fires. Alerts about other jobs than these do not count.
func (l *lab) firing(name string, jobs []string) (alert, bool) {
	list := l.alerts()
	i := slices.IndexFunc(list, func(a alert) bool {
		job := a.Labels["job_id"]
		return a.Labels["alertname"] == name && (job == "" || slices.Contains(jobs, job))
	})
	if i < 0 {
		return alert{}, false
	}
	return list[i], true
}

// await waits until an alert fires, or until it has not fired for some seconds. An alert also ends
// when its metric is missing, as during a restart. await returns how long after since that was.
func (l *lab) await(name string, jobs []string, fires bool, since time.Time, limit time.Duration) (after time.Duration, found alert) {
	l.t.Helper()
	changed := time.Now()
	for deadline := changed.Add(limit); ; time.Sleep(500 * time.Millisecond) {
		found, now := l.firing(name, jobs)
		if now != fires {
			changed = time.Now()
		}
		if now && fires {
			return changed.Sub(since).Round(time.Second), found
		}
		if !now && !fires && time.Since(changed) > 5*time.Second {
			return changed.Sub(since).Round(time.Second), alert{}
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("not within %s: %s firing: %v; Alertmanager has %v", limit, name, fires, l.alerts())
		}
	}
}
