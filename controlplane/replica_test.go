package controlplane_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
)

// uploads returns how many datasets a server has received, from its metrics.
func uploads(t *testing.T, s *controlplane.Server) string {
	t.Helper()
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(s.URL() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "api_requests_total{") && strings.Contains(line, `"/api/v1/datasets"`) && strings.Contains(line, `"POST"`) {
			return strings.TrimSpace(line[strings.LastIndex(line, " "):])
		}
	}
	return "0"
}

// A read replica takes uploads itself and sees its own writes at once. It never votes. When it vanishes,
// nobody is alarmed, and the leader forgets it; it can come back with its old folder and a used token.
func TestAReadReplicaServesWithoutAVote(t *testing.T) {
	t.Parallel()
	store := startStore(t, t.TempDir())
	defer store.Close()
	leading := withStore(t, store)
	leading.ForgetReplicas, leading.PublicMetrics = time.Hour, true
	first := open(t, leading)
	defer closing(t, first)()
	admin, done := user(t, first)
	defer done()
	made, err := admin.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleServer, MaxUses: 1})
	if err != nil {
		t.Fatal(err)
	}
	c := joining(t, first, "replica", made.Token)
	c.Replica, c.PublicMetrics = true, true
	began := time.Now()
	replica := open(t, c)
	t.Logf("the replica was ready after %s", time.Since(began).Round(time.Millisecond))

	token, err := first.AdminToken()
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	through := client.New(client.Config{Servers: []string{replica.URL()}, Token: token, HTTP: &http.Client{Transport: transport}})
	const data = "text,label\nhello,a\n"
	ds, err := through.UploadDataset(t.Context(), "x.csv", strings.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	if at, through := uploads(t, first), uploads(t, replica); at != "0" || through != "1" {
		t.Errorf("the leader received %s uploads and the replica %s", at, through)
	}
	if list, err := through.Datasets(t.Context()); err != nil || len(list) != 1 || list[0].ID != ds.ID {
		t.Errorf("the replica lists %v, %v after the upload", list, err)
	}
	user, err := through.CreateToken(t.Context(), api.TokenRequest{Role: api.RoleViewer})
	if err != nil {
		t.Fatal(err)
	}
	reader := client.New(client.Config{Servers: []string{replica.URL()},
		Token: user.Token, HTTP: &http.Client{Transport: transport}, Retries: -1})
	if _, err := reader.Datasets(t.Context()); err != nil {
		t.Errorf("a new token does not work at once: %v", err)
	}

	waitUntil(t, "an ordinary server would be a voter", first.CouldHavePromoted)
	peers, err := admin.Peers(t.Context())
	if err != nil || len(peers) != 2 || !votes(admin, t.Context(), 1) {
		t.Fatalf("the members are %+v, %v", peers, err)
	}
	if err := admin.TransferLeadership(t.Context(), "replica"); err == nil || !strings.Contains(err.Error(), "read replica") {
		t.Errorf("the leadership went to a read replica: %v", err)
	}

	closing(t, replica)() // it vanishes without leaving
	status, err := admin.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range status.Attention {
		if strings.Contains(a.Problem, "replica") {
			t.Errorf("a stopped replica raises an alarm: %s", a.Problem)
		}
	}
	waitUntil(t, "the leader forgets the replica", func() bool {
		probed := first.ProlongSilence(leading.ForgetReplicas)
		peers, err := admin.Peers(t.Context())
		return err == nil && len(peers) == 1 && probed == 0
	})
	replica = open(t, c)
	if err := replica.Retire(t.Context()); err != nil {
		t.Error(err)
	}
	closing(t, replica)()
	if peers, err := admin.Peers(t.Context()); err != nil || len(peers) != 1 {
		t.Errorf("after the replica has left, the members are %+v, %v", peers, err)
	}
}

// A server that has voted must not forget its votes.
func TestAVoterCannotBeStartedAsAReadReplica(t *testing.T) {
	t.Parallel()
	c := config(t, t.TempDir())
	first := open(t, c)
	url := first.URL()
	closing(t, first)()
	c.Bootstrap, c.Replica, c.Join = false, true, []string{url}
	if _, err := controlplane.Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), "votes") {
		t.Errorf("the voter started as a read replica: %v", err)
	}
	if _, err := os.Stat(filepath.Join(c.Dir, "raft", "raft.db")); err != nil {
		t.Error(err)
	}
}
