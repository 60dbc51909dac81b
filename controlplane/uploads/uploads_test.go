package uploads_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
	"github.com/tunemesh/tunemesh/test/memstate"
)

// store is an object store in which every file has the same content. Its URLs are the size that they accept.
type store struct{ uploads.Objects }

const content = "weights"

func (store) PresignSealedPut(_ context.Context, _, _, _ string, size int64) (string, error) {
	return fmt.Sprint(size), nil
}

func (store) PresignPart(_ context.Context, _, _, _ string, _ api.UploadPart, size int64) (string, error) {
	return fmt.Sprint(size), nil
}

func (store) Present(_ context.Context, list []api.Artifact) ([]bool, error) {
	return make([]bool, len(list)), nil
}
func (store) Verify(context.Context, []api.Artifact) error                 { return nil }
func (store) VerifyContent(context.Context, []api.Artifact) error          { return nil }
func (store) AbortMultipart(context.Context, string, string, string) error { return nil }
func (store) PutManifest(context.Context, api.Model) error                 { return nil }

func (store) Get(context.Context, string, string) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(content)), nil
}

var sum = strings.Repeat("a", 64)

var files = []api.ModelFile{
	{Name: "config.json", Size: 7, SHA256: sum}, {Name: "model.safetensors", Size: 7, SHA256: sum},
	{Name: "tokenizer.json", Size: 7, SHA256: sum},
}

// newModels returns a mesh whose workspace small may store 100 bytes.
func newModels(t *testing.T) uploads.Models {
	s := memstate.New(t)
	s.Must(state.PutWorkspace{Name: "small", Quota: api.Quota{StorageBytes: 100}, Create: true})
	return uploads.Models{
		Files: uploads.Files{Objects: store{}, Log: slog.New(slog.DiscardHandler)}, State: s.Store, Apply: s.Apply,
		Quotas: quota.New(s.Store, store{}.Present, time.Now), Challenges: auth.NewChallenges(), Clock: time.Now,
	}
}

// outcome returns the invalid field or the type of a problem, or "ok".
func outcome(err error) string {
	switch p, isProblem := errors.AsType[*problem.Error](err); {
	case err == nil:
		return "ok"
	case !isProblem:
		return err.Error()
	case len(p.Errors) == 1:
		return p.Errors[0].Field
	default:
		return p.Type
	}
}

func TestInvalidMultipartRequestsAreExplained(t *testing.T) {
	m, good := newModels(t), []api.UploadPart{{Number: 1, SHA256: sum}}
	for _, c := range []struct {
		step  api.MultipartStep
		id    string
		parts []api.UploadPart
		want  string
	}{
		{api.MultipartLinks, "u", good, "ok"},
		{api.MultipartLinks, "", good, "upload_id"},
		{api.MultipartComplete, "", nil, "upload_id"},
		{api.MultipartAbort, "", nil, "upload_id"},
		{api.MultipartBegin, strings.Repeat("u", 2000), nil, "upload_id"},
		{api.MultipartLinks, "u", nil, "parts"},
		{api.MultipartLinks, "u", make([]api.UploadPart, api.MaxPartLinks+1), "parts"},
		{api.MultipartLinks, "u", []api.UploadPart{{Number: api.MaxParts + 1, SHA256: sum}}, "parts[0].number"},
		{api.MultipartLinks, "u", []api.UploadPart{{Number: 1, Size: -1, SHA256: sum}}, "parts[0].size"},
		{api.MultipartLinks, "u", []api.UploadPart{{Number: 1}}, "parts[0].sha256"},
	} {
		if _, err := m.Multipart(t.Context(), uploads.Multipart{Step: c.step, UploadID: c.id, Parts: c.parts}); outcome(err) != c.want {
			t.Errorf("%s: %s, want %s", c.step, outcome(err), c.want)
		}
	}
}

func TestUnderAQuotaALinkAcceptsOnlyWhatWasReserved(t *testing.T) {
	m := newModels(t)
	admin, member := uploads.Sender{View: m.State.At()}, uploads.Sender{View: m.State.At().In("small")}
	for size, by := range map[int64]uploads.Sender{artifacts.AnySize: admin, 7: member} {
		whole, err := m.Request(t.Context(), by, "m", files)
		if err != nil || whole.Files[0].URL != fmt.Sprint(size) {
			t.Errorf("%+v, %v; want links for size %d", whole, err, size)
		}
		r := api.ModelMultipart{Files: files, File: "config.json", UploadID: "u", Parts: []api.UploadPart{{Number: 1, Size: 7, SHA256: sum}}}
		part, err := m.Part(t.Context(), by, "m", api.MultipartLinks, r)
		if err != nil || part.Parts[0].URL != fmt.Sprint(size) {
			t.Errorf("%+v, %v; want links for size %d", part, err, size)
		}
	}
	for _, step := range []api.MultipartStep{api.MultipartBegin, api.MultipartLinks} {
		for size, want := range map[int64]string{1000: api.ProblemQuota, -1000: "parts[0].size"} {
			r := api.ModelMultipart{Files: files, File: "config.json", UploadID: "u", Parts: []api.UploadPart{{Number: 2, Size: size, SHA256: sum}}}
			if _, err := m.Part(t.Context(), member, "m", step, r); outcome(err) != want {
				t.Errorf("%s for a part of %d bytes: %s, want %s", step, size, outcome(err), want)
			}
		}
	}
}

func TestTheFileOfAnotherModelNeedsTheSendersOwnProof(t *testing.T) {
	m := newModels(t)
	anna, bert := uploads.Sender{TokenID: "anna", View: m.State.At()}, uploads.Sender{TokenID: "bert", View: m.State.At()}
	manifest := api.ModelManifest{Architecture: "x", Files: files}
	if _, created, err := m.Create(t.Context(), anna, "first", manifest); err != nil || !created {
		t.Fatal(created, err)
	}
	for _, c := range []struct {
		challenged uploads.Sender
		has, want  string
	}{{anna, content, api.ProblemChallenge}, {bert, "a guess", "files[0].sha256"}, {bert, content, "ok"}} {
		reply, err := m.Request(t.Context(), c.challenged, "second", files)
		if err != nil || len(reply.Prove) != len(files) {
			t.Fatalf("%+v, %v", reply, err)
		}
		proof, _ := api.ProveFile(reply.Challenge, strings.NewReader(c.has))
		manifest.Challenge, manifest.Proofs = reply.Challenge, map[string]string{files[0].Name: proof}
		if _, _, err := m.Create(t.Context(), bert, "second", manifest); outcome(err) != c.want {
			t.Errorf("with %s's challenge and %q: %s, want %s", c.challenged.TokenID, c.has, outcome(err), c.want)
		}
	}
}
