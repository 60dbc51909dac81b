package inspect_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/inspect"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// objects has the same content under every key, or is down if there is none.
type objects struct {
	content string
	reads   int
}

func (o *objects) Get(context.Context, string, string) (io.ReadCloser, error) {
	if o.reads++; o.content == "" {
		return nil, errors.New("the store is down")
	}
	return io.NopCloser(strings.NewReader(o.content)), nil
}

// setUp returns the files of a server, and a state with the dataset ds.
func setUp(t *testing.T, o *objects) (*inspect.Files, state.View) {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	entry, err := state.Encode(state.CreateDataset{Dataset: api.Dataset{ID: "ds", Name: "t.csv"}})
	if err == nil {
		_, err = store.Apply(1, entry)
	}
	if err != nil {
		t.Fatal(err)
	}
	pool := reader.Unprotected(func(context.Context, reader.PreviewRequest) (*contract.Preview, error) {
		return &contract.Preview{}, nil
	})
	return &inspect.Files{Objects: o, Reader: pool, Closing: t.Context()}, store.At()
}

func TestAModelIsReadAgainOnlyIfTheStoreFailed(t *testing.T) {
	const valid = `{"hidden_size":64,"intermediate_size":128,"num_hidden_layers":2,"num_attention_heads":4,"vocab_size":500,
		"max_position_embeddings":128}`
	for content, reads := range map[string]int{valid: 1, "not a config": 1, "": 2} {
		o := &objects{content: content}
		files, view := setUp(t, o)
		for range 2 {
			_, err := files.For(view, "anna").Shape(t.Context(), api.Model{Name: "m", Files: []api.Artifact{{Name: "config.json"}}})
			if (err == nil) != (content == valid) {
				t.Errorf("%.20q: %v", content, err)
			}
		}
		if o.reads != reads {
			t.Errorf("%.20q was read %d times, want %d", content, o.reads, reads)
		}
	}
}

func TestAKeptCheckIsOnlyForThoseWhoSeeTheDataset(t *testing.T) {
	o := &objects{content: "text,label\n"}
	files, view := setUp(t, o)
	for _, c := range []struct {
		workspace, config string
		reads             int
		err               error
	}{
		{api.DefaultWorkspace, `{"seed":1}`, 1, nil},
		{api.DefaultWorkspace, `{"seed":1}`, 1, nil},
		{"blue", `{"seed":1}`, 1, state.ErrNotFound},
		{api.DefaultWorkspace, `{"seed":2}`, 2, nil},
	} {
		_, err := files.For(view.In(c.workspace), "anna").Check(t.Context(), "ds", api.DatasetCheckRequest{Config: []byte(c.config)})
		if !errors.Is(err, c.err) || o.reads != c.reads {
			t.Errorf("%+v: %d reads, %v", c, o.reads, err)
		}
	}
}
