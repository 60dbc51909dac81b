package mesh

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"
)

func owner(name, document string) *memberlist.Node {
	return &memberlist.Node{Name: name, Meta: meta{RoleAgent, digestOf([]byte(document))}.encode()}
}

// A document must not circulate longer than its owner is a member, because members come and go for
// years.
func TestOnlyDocumentsOfMembersAreKept(t *testing.T) {
	i := newInventory("own", RoleAgent, []byte("mine"))
	state, err := json.Marshal(map[string][]byte{"a": []byte("of a"), "own": []byte("forged"), "stranger": []byte("x")})
	if err != nil {
		t.Fatal(err)
	}
	a := owner("a", "of a")
	i.NotifyJoin(a)
	i.MergeRemoteState(state, false)
	if got := i.document("a"); string(got) != "of a" {
		t.Errorf("document of a: %q", got)
	}
	i.NotifyLeave(a)
	i.MergeRemoteState(state, false)
	var kept map[string][]byte
	if err := json.Unmarshal(i.LocalState(false), &kept); err != nil {
		t.Fatal(err)
	}
	if len(kept) != 1 || string(kept["own"]) != "mine" {
		t.Errorf("the documents are %q, want only this member's own", kept)
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte(`{"a":"eHk=","":"eA==","own":"eA=="}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, data []byte) {
		i := newInventory("own", RoleAgent, []byte("mine"))
		i.NotifyJoin(owner("a", "xy"))
		i.MergeRemoteState(data, false)
		for name, doc := range i.documents {
			if name != "own" && name != "a" || len(doc) > MaxDocument || name == "own" && string(doc) != "mine" {
				t.Fatalf("document of %q is %q", name, doc)
			}
		}
	})
}

func TestAnOldDocumentDoesNotReplaceANewOne(t *testing.T) {
	i := newInventory("own", RoleServer, nil)
	receive := func(document, want string) {
		t.Helper()
		state, _ := json.Marshal(map[string][]byte{"a": []byte(document)})
		i.MergeRemoteState(state, false)
		if got := i.document("a"); string(got) != want {
			t.Errorf("after receiving %q, the document is %q, want %q", document, got, want)
		}
	}
	i.NotifyJoin(owner("a", "old"))
	receive("old", "old")
	i.NotifyUpdate(owner("a", "new"))
	receive("old", "")
	receive("new", "new")
	receive("old", "new")
}

// Members of different versions share one mesh.
func TestTheMetaKeepsItsLayout(t *testing.T) {
	m := meta{RoleAgent, digest([]byte("twelve bytes"))}
	if got, want := string(m.encode()), "\x01\x02"+strings.Repeat("\x00", 18)+"twelve bytes"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := decodeMeta([]byte("\x02\x02" + strings.Repeat("?", 18) + "twelve bytes and more")); got != m {
		t.Errorf("got %+v, want %+v", got, m)
	}
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add(meta{role: RoleAgent}.encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		if m := decodeMeta(data); decodeMeta(m.encode()) != m {
			t.Errorf("%+v does not survive encoding", m)
		}
	})
}
