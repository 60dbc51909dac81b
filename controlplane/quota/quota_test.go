package quota_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestOnlyItsOwnFilesFillAWorkspace(t *testing.T) {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	commands := []state.Command{state.SetMinVersion{Version: api.ProtocolVersion}}
	for name, allowed := range map[string]int64{"free": 0, "half": 3000, "full": 1500} {
		commands = append(commands,
			state.PutWorkspace{Name: name, Quota: api.Quota{StorageBytes: allowed}, Create: true, At: time.Now()},
			state.CreateDataset{Dataset: api.Dataset{ID: "ds_" + name, SHA256: name, Key: "raw/" + name, Workspace: name, Size: 1500}})
	}
	for _, c := range commands {
		entry, err := state.Encode(c)
		r, failed := store.Apply(store.Index()+1, entry)
		if err := errors.Join(err, failed, r.Err); err != nil {
			t.Fatal(err)
		}
	}
	keeper := quota.New(store, nil, time.Now)
	for _, c := range []struct {
		workspace string
		more      int64
		want      string
	}{
		{"free", 1 << 40, ""},
		{"half", 1500, ""},
		{"half", 1501, "the file does not fit: workspace half uses 1.5 kB of 3"},
		{"full", 0, "workspace full uses 1.5 kB of 1.5 kB of storage"},
	} {
		err := keeper.CheckStorage(store.At(), c.workspace, c.more)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%d more bytes in %s: %v, want %q", c.more, c.workspace, err, c.want)
		}
	}
	if err := keeper.CheckJob(store.At().In("half"), "free", false); !errors.Is(err, state.ErrNotFound) {
		t.Errorf("a job in a workspace that the caller does not see: %v", err)
	}
}
