package rest_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// keyed requests a token with an Idempotency-Key.
func (m *mesh) keyed(t *testing.T, bearer, key string, r api.TokenRequest) (int, api.TokenReply) {
	t.Helper()
	body, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, m.url+"/api/v1/tokens", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+bearer)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", key)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var out api.TokenReply
	_ = json.NewDecoder(resp.Body).Decode(&out)
	return resp.StatusCode, out
}

// Concurrent repeats create only one token, even if the clock does not advance.
func TestRepeatsAtTheSameTimeMakeOneToken(t *testing.T) {
	noon := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	for name, change := range map[string]func(*rest.Config){
		"clock goes":   func(*rest.Config) {},
		"clock stands": func(c *rest.Config) { c.Clock = func() time.Time { return noon } },
	} {
		m := newMesh(t, change)
		var mu sync.Mutex
		seen, codes := map[string]bool{}, []int{}
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				code, out := m.keyed(t, m.tokens[api.RoleAdmin], "k", api.TokenRequest{Role: api.RoleNode, MaxUses: 3})
				mu.Lock()
				defer mu.Unlock()
				seen[out.Token] = true
				codes = append(codes, code)
			})
		}
		all.Wait()
		slices.Sort(codes)
		if len(seen) != 1 || codes[6] != 200 || codes[7] != 201 {
			t.Errorf("%s: %d tokens, responses %v", name, len(seen), codes)
		}
		if code, _ := m.keyed(t, m.tokens[api.RoleAdmin], "k", api.TokenRequest{Role: api.RoleNode, MaxUses: 4}); code != 422 {
			t.Errorf("%s: another body: %d", name, code)
		}
	}
}

// Other requests can be repeated without a key.
func TestOtherWritesCanBeRepeatedWithoutAKey(t *testing.T) {
	m := newMesh(t)
	c := m.client(api.RoleAdmin)
	data := "text,label\na,b\n"
	one, err := c.UploadDataset(t.Context(), "x.csv", strings.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	two, err := c.UploadDataset(t.Context(), "x.csv", strings.NewReader(data), int64(len(data)))
	if err != nil || two.ID != one.ID || two.Index != one.Index {
		t.Errorf("the same bytes are %+v and %+v, %v", one, two, err)
	}
	job, err := c.SubmitJob(t.Context(), api.JobSpec{DatasetID: one.ID})
	if err != nil {
		t.Fatal(err)
	}
	twice := func(what string, call func() (api.JobDetail, error)) {
		t.Helper()
		first, err := call()
		if err != nil {
			t.Fatal(what, err)
		}
		second, err := call()
		if err != nil || second.Index != first.Index || second.State != first.State {
			t.Errorf("%s again: %+v, first %+v, %v", what, second.Job, first.Job, err)
		}
	}
	twice("cancel", func() (api.JobDetail, error) { return c.CancelJob(t.Context(), job.ID, "enough") })
	twice("resume", func() (api.JobDetail, error) { return c.ResumeJob(t.Context(), job.ID) })
	join(t, m.client(api.RoleNode))
	first, err := c.DrainNode(t.Context(), nodeName, true)
	if err != nil {
		t.Fatal(err)
	}
	if second, err := c.DrainNode(t.Context(), nodeName, true); err != nil || second.Index != first.Index {
		t.Errorf("drained twice: %d then %d, %v", first.Index, second.Index, err)
	}
}
