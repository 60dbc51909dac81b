package rest_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// several joins n copies of a text with commas. In each, # stands for its number.
func several(n int, text string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(text, "#", fmt.Sprint(i))
	}
	return strings.Join(items, ",")
}

// effort is what one request has cost.
type effort struct {
	status, answer int // the size of the response in bytes
	cpu            time.Duration
	allocated      uint64
}

func (m *mesh) effortOf(t *testing.T, role api.Role, method, path, body string) effort {
	t.Helper()
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	_, _ = io.WriteString(zip, body) // a buffer cannot fail
	_ = zip.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, m.url+path, &packed)
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Content-Encoding": {"gzip"}}
	req.Header.Set("Authorization", "Bearer "+m.tokens[role])
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := cpuTime(t)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatalf("no response after %s of CPU time: %.200v", cpuTime(t)-began, err)
	}
	defer resp.Body.Close()
	n, _ := io.Copy(io.Discard, resp.Body)
	took := cpuTime(t) - began
	runtime.ReadMemStats(&after)
	return effort{resp.StatusCode, int(n), took, after.TotalAlloc - before.TotalAlloc}
}

func TestASmallRequestCostsLittle(t *testing.T) {
	m := newMesh(t)
	events := fmt.Sprintf("/agent/v1/attempts/%d/events", assigned(t, m, m.client(api.RoleNode)).Fence)
	long := strings.Repeat("x", 900_000)
	job := func(config, rest string) string { return `{"dataset_id":"x","config":{` + config + `}` + rest + `}` }
	stages := func(key string, n int) string {
		return `,"pipeline":{"stages":[{"name":"a"}],"` + key + `":[` +
			several(n, `{"name":"s#","kind":"training","config":{"seed":1}}`) + `]}`
	}
	file := func(name string) string { return `{"files":[{"name":"` + name + `","size":1,"sha256":"x"}]}` }
	// Reading a body of the largest size is the measure, because machines and the race detector differ.
	plain := m.effortOf(t, api.RoleUser, "POST", "/api/v1/jobs", `{"name":1,"dataset_id":"`+long+`"}`)
	for _, c := range []struct{ what, path, body string }{
		{"a long name of a setting", "/api/v1/jobs", job(`"`+long+`":1`, "")},
		{"a long name of a field", "/api/v1/jobs", `{"` + long + `":1}`},
		{"a long name with many members", "/api/v1/plans", job(`"`+long[:100_000]+`":{`+several(5000, `"#":1`)+`}`,
			`,"pipeline":{"stages":[{"name":"a","command":["x"]}]}`)},
		{"many unknown fields", "/api/v1/jobs", `{` + several(9000, `"`+long[:90]+`#":1`) + `}`},
		{"many unknown parameters", "/api/v1/jobs?" + strings.ReplaceAll(several(7000, "p#=1"), ",", "&"), "{}"},
		{"a long value in an error", "/api/v1/jobs", job(`"task":"`+long[:150_000]+`"`, "")},
		{"many wrong items", "/api/v1/jobs", job(`"export":{"gguf":[`+several(200_000, `""`)+`]}`, "")},
		{"many empty edges", "/api/v1/jobs", job("", `,"pipeline":{"stages":[{"name":"a"}],"edges":[`+several(300_000, "{}")+`]}`)},
		{"a large config for many stages", "/api/v1/plans", job(`"instruction":"`+long[:200_000]+`"`, stages("stages", 64))},
		{"more stages than the schema sees", "/api/v1/plans", job(`"instruction":"`+long[:20_000]+`"`, stages("STAGES", 2000))},
		{"many empty events", events, `{"first_seq":1,"events":[` + strings.Repeat("{},", 500_000) + `{}]}`},
		{"a file in many folders", "/api/v1/models/m/uploads", file(strings.Repeat("a/", 30_000) + "a")},
		{"a file in the root folder", "/api/v1/models/m/uploads", file("/a")},
	} {
		t.Run(c.what, func(t *testing.T) {
			role := api.RoleUser
			if c.path == events {
				role = api.RoleNode
			}
			e := m.effortOf(t, role, "POST", c.path, c.body)
			if e.status/100 != 4 || e.cpu > 200*time.Millisecond+10*plain.cpu || e.allocated > 64<<20 || e.answer > 32<<10 {
				t.Errorf("status %d after %s of CPU time (a plain body takes %s), %d MB allocated, a response of %d kB",
					e.status, e.cpu, plain.cpu, e.allocated>>20, e.answer>>10)
			}
		})
	}
}

func TestACurveThatIsNamedTwiceIsSentOnce(t *testing.T) {
	m := newMesh(t)
	agent := m.client(api.RoleNode)
	a := assigned(t, m, agent)
	body := `{"first_seq":1,"events":[{"type":"metric","step":1,"loss":1}]}`
	events := fmt.Sprintf("/agent/v1/attempts/%d/events", a.Fence)
	if status := m.status(t, "POST", events, m.tokens[api.RoleNode], body); status != http.StatusOK {
		t.Fatal(status)
	}
	_, text := m.read(t, "GET", "/api/v1/metrics?job="+several(50, a.JobID)+"&name="+several(50, "loss"), m.tokens[api.RoleViewer], "")
	if n := strings.Count(text, `"name":"loss"`); n != 1 {
		t.Errorf("the response has %d curves, want 1", n)
	}
}
