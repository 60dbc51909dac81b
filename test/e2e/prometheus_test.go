package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// A GPU that is always the same, for machines without one.
const fakeSMI = `#!/bin/sh
case "$*" in
*utilization*) echo "0, 42, 1000, 61" ;;
*) echo "0, NVIDIA Test, GPU-1, 8192, 7192, 550.1, 8.9" ;;
esac
`

// observed is a mesh as in docs/cluster.md and docs/observability.md: a server with TLS, an agent
// started with the printed line, and a real Prometheus with the shipped files.
type observed struct {
	*cluster
	prometheus string // base URL
}

func tool(t *testing.T, name, debian string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed (Debian: %s)", name, debian)
	}
	return path
}

// launch starts a program that ends with the test.
func (o *observed) launch(name string, args ...string) {
	o.t.Helper()
	p := &process{name: name, log: &lockedBuffer{}, exited: make(chan struct{}), cmd: exec.Command(args[0], args[1:]...)}
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	if err := p.cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	go func() { _ = p.cmd.Wait(); close(p.exited) }()
	o.t.Cleanup(func() {
		p.stop(os.Interrupt)
		if o.t.Failed() {
			o.t.Logf("log of %s:\n%s", name, tail(p.log.String(), 4000))
		}
	})
}

func newObserved(t *testing.T) *observed {
	t.Helper()
	binary(t)
	prometheus, redis := tool(t, "prometheus", "prometheus"), tool(t, "redis-server", "redis-server")
	o := &observed{cluster: &cluster{t: t, dir: t.TempDir(),
		servers: map[string]*process{}, http: map[string]string{}, gossip: map[string]string{}}}
	t.Cleanup(func() {
		for _, p := range append(o.agents, o.servers["s1"]) {
			p.stop(os.Interrupt)
			if t.Failed() {
				t.Logf("log of %s:\n%s", p.name, tail(p.log.String(), 4000))
			}
		}
	})
	events := freeAddr(t)
	host, port, _ := strings.Cut(events, ":")
	o.launch("redis", redis, "--bind", host, "--port", port, "--save", "", "--dir", o.dir)
	o.http["s1"], o.gossip["s1"] = freeAddr(t), freeAddr(t)
	s := &process{name: "s1", dir: filepath.Join(o.dir, "s1"),
		args: []string{"controlplane", "--bootstrap", "--name", "s1", "--data-dir", filepath.Join(o.dir, "s1"),
			"--http-addr", o.http["s1"], "--gossip-addr", o.gossip["s1"], "--redis-url", "redis://" + events}}
	o.servers["s1"] = s
	o.start(s)
	o.eventually("the server is ready", func() string {
		if err := o.client().Ready(t.Context()); err != nil {
			return err.Error()
		}
		return ""
	})
	o.joinAsPrinted()
	o.run("backup", "schedule", "--every", "24h", "--key-file", filepath.Join(o.dir, "backup.key"))
	o.startPrometheus(prometheus)
	return o
}

func (o *observed) client() *client.Client {
	return client.New(client.Config{Servers: []string{"https://" + o.http["s1"]}, Token: o.token(), UserAgent: "e2e"})
}

func (o *observed) run(args ...string) string {
	o.t.Helper()
	out, err := o.cliAt("https://"+o.http["s1"], args...)
	if err != nil {
		o.t.Fatal(err)
	}
	return out
}

// joinAsPrinted starts an agent with the printed line, and with a folder and a name of this test.
func (o *observed) joinAsPrinted() {
	tools := filepath.Join(o.dir, "tools")
	if err := os.MkdirAll(tools, 0o755); err != nil {
		o.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(tools, "nvidia-smi"), []byte(fakeSMI), 0o755); err != nil {
		o.t.Fatal(err)
	}
	words := strings.Fields(o.run("token", "create", "--role", "node"))
	dir := filepath.Join(o.dir, "ws1")
	a := &process{name: "ws1", dir: dir, args: append(words[2:], "--data-dir", dir, "--name", "ws1", "--skip-preflight")}
	o.agents = append(o.agents, a)
	o.start(a, words[0], "PATH="+tools+":"+os.Getenv("PATH"))
	o.eventually("the agent has joined", func() string {
		list, err := o.client().Nodes(o.t.Context())
		if err != nil || len(list) != 1 || list[0].Status != api.NodeAlive {
			return fmt.Sprint(list, err)
		}
		return ""
	})
}

// startPrometheus follows the comment in deploy/prometheus/prometheus.yml.
func (o *observed) startPrometheus(program string) {
	t := o.t
	t.Helper()
	dir := filepath.Join(o.dir, "prometheus")
	if err := os.CopyFS(dir, os.DirFS("../../deploy/prometheus")); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(filepath.Join(dir, "prometheus.yml"))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := os.ReadFile(filepath.Join(o.servers["s1"].dir, "ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	config = bytes.ReplaceAll(config, []byte("localhost:7700"), []byte(o.http["s1"]))
	config = bytes.ReplaceAll(config, []byte("_interval: 15s"), []byte("_interval: 1s")) // to be done sooner
	for name, data := range map[string][]byte{"prometheus.yml": config, "ca.pem": ca,
		"tunemesh.token": []byte(o.run("token", "create", "--role", "metrics", "--name", "prometheus"))} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	address := freeAddr(t)
	o.prometheus = "http://" + address
	o.launch("prometheus", program, "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", address, "--enable-feature=native-histograms")
}

// ask calls the API of Prometheus and decodes the data in its response.
func (o *observed) ask(path string, query url.Values, out any) error {
	resp, err := http.Get(o.prometheus + "/api/v1/" + path + "?" + query.Encode())
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %v %s", resp.Status, err, data)
	}
	return json.Unmarshal(data, &struct{ Data any }{out})
}

// numbers returns the results of a query that are numbers.
func (o *observed) numbers(expr string) (found []float64, err error) {
	var answer struct {
		Result []struct{ Value [2]any }
	}
	err = o.ask("query", url.Values{"query": {expr}}, &answer)
	for _, r := range answer.Result {
		if v, err := strconv.ParseFloat(fmt.Sprint(r.Value[1]), 64); err == nil && v == v {
			found = append(found, v)
		}
	}
	return found, err
}

// eventually waits until missing returns nothing.
func (o *observed) eventually(what string, missing func() string) {
	o.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); ; time.Sleep(500 * time.Millisecond) {
		text := missing()
		if text == "" {
			return
		}
		if time.Now().After(deadline) {
			o.t.Errorf("not within 60 s: %s; missing: %s", what, text)
			return
		}
	}
}

// documentedMetrics returns a query for each metric in the table of docs/observability.md.
func documentedMetrics(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/observability.md")
	if err != nil {
		t.Fatal(err)
	}
	queries := map[string]string{}
	name := regexp.MustCompile("`([a-z_]+)`( \\((?:histogram|summary)\\))?")
	for line := range strings.Lines(string(page)) {
		cell, _, ok := strings.Cut(strings.TrimPrefix(line, "| "), " |")
		if !ok || !strings.HasPrefix(line, "| `") {
			continue
		}
		for _, m := range name.FindAllStringSubmatch(cell, -1) {
			queries[m[1]] = m[1]
			if m[2] != "" {
				queries[m[1]] = "sum(" + m[1] + "_count) > 0"
			}
		}
	}
	if len(queries) < 55 {
		t.Fatalf("found only %d metrics in the documentation", len(queries))
	}
	return queries
}

// panels returns the queries of all dashboards, for all jobs and nodes.
func panels(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob("../../deploy/grafana/dashboards/*.json")
	if err != nil || len(files) == 0 {
		t.Fatal("no dashboards", err)
	}
	queries := map[string]string{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		var board struct {
			Panels []struct {
				Title   string
				Targets []struct{ Expr string }
			}
		}
		if err == nil {
			err = json.Unmarshal(data, &board)
		}
		if err != nil {
			t.Fatal(file, err)
		}
		for _, p := range board.Panels {
			for i, q := range p.Targets {
				queries[fmt.Sprintf("%s: %s, query %d",
					filepath.Base(file), p.Title, i+1)] = strings.NewReplacer("$job", ".*", "$node", ".*").Replace(q.Expr)
			}
		}
	}
	return queries
}

// After one job, the real Prometheus has a value of each documented metric and of each query in the
// dashboards, and no alert fires without a reason. The shipped configuration once found no targets.
func TestPrometheusAndGrafanaSeeAMeshThatHasRunAJob(t *testing.T) {
	o := newObserved(t)
	o.eventually("Prometheus reaches the server and the agent", func() string {
		up, err := o.numbers("up")
		if err != nil || !slices.Equal(up, []float64{1, 1}) {
			return fmt.Sprint(up, err)
		}
		return ""
	})
	data := tickets(t)
	ds, err := o.client().UploadDataset(t.Context(), "tickets.csv", bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	job, err := o.client().SubmitJob(t.Context(), api.JobSpec{DatasetID: ds.ID, Config: []byte(short)})
	if err != nil {
		t.Fatal(err)
	}
	// A program of our own can report a divergence too.
	bad, err := o.client().SubmitJob(t.Context(), api.JobSpec{DatasetID: ds.ID, Pipeline: &api.Pipeline{Stages: []api.StageSpec{
		{Name: "stall", Command: []string{"sh", "-c", `echo '{"level":"WARN","error_code":"STEP_STALLED","message":"slow"}'`}, MaxAttempts: 1}}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{job.ID, bad.ID} {
		o.await(id, 5*time.Minute)
	}
	for kind, queries := range map[string]map[string]string{"documented metric": documentedMetrics(t), "panel": panels(t)} {
		o.eventually("every "+kind+" has a value", func() string {
			var empty []string
			for name, expr := range queries {
				if found, err := o.numbers(expr); err != nil || len(found) == 0 {
					empty = append(empty, fmt.Sprintf("%s (%s) %v", name, expr, err))
				}
			}
			slices.Sort(empty)
			return strings.Join(empty, "\n")
		})
	}
	var alerts struct {
		Alerts []struct {
			State  string
			Labels map[string]string
		}
	}
	if err := o.ask("alerts", nil, &alerts); err != nil {
		t.Fatal(err)
	}
	stalled := false
	for _, a := range alerts.Alerts {
		name := a.Labels["alertname"]
		stalled = stalled || name == "TunemeshTrainingStalled"
		if name != "TunemeshTrainingStalled" && name != "TunemeshDeadLetters" {
			t.Errorf("alert %s is %s: %v", name, a.State, a.Labels)
		}
	}
	if !stalled {
		t.Error("the stalled training raised no alert")
	}
}
