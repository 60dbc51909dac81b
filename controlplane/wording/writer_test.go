package wording_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/test/memnet"
)

var findings = []api.AdviceFinding{{Rule: "overfitting", Message: "the validation loss rises since epoch 3",
	Fix: "lower training.epochs to 3; ask ann@shop.com", ConfigPatch: json.RawMessage(`{"training":{"epochs":3}}`)}}

// server responds like Ollama, piece by piece. The tests run on simulated time, which also finds leaked goroutines.
func server(t *testing.T, say func(w http.ResponseWriter, r *http.Request, request string)) (*wording.Writer, *atomic.Int64) {
	t.Helper()
	var calls atomic.Int64
	memnet.ReplaceDefaultTransport(t)
	url := memnet.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		var body json.RawMessage
		_ = json.NewDecoder(r.Body).Decode(&body)
		say(w, r, string(body))
	}))
	writer, err := wording.New(wording.Config{URL: url, Model: "small"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(writer.Close)
	return writer, &calls
}

func pieces(w http.ResponseWriter, text string) {
	for len(text) > 0 {
		n := min(len(text), 7)
		piece, _ := json.Marshal(map[string]any{"model": "small", "message": map[string]string{"role": "assistant", "content": text[:n]}})
		fmt.Fprintf(w, "%s\n", piece)
		w.(http.Flusher).Flush()
		text = text[n:]
	}
	fmt.Fprintln(w, `{"model":"small","message":{"role":"assistant","content":""},"done":true}`)
}

func follow(t *testing.T, a *wording.Answer) (sentences []string, ok bool) {
	t.Helper()
	if a == nil {
		t.Fatal("the model was not asked")
	}
	ok, err := a.Follow(context.Background(), func(s string) error { sentences = append(sentences, s); return nil })
	if err != nil {
		t.Fatal(err)
	}
	return sentences, ok
}

func TestAnAnswerComesInSentencesAndIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked string
		w, calls := server(t, func(w http.ResponseWriter, _ *http.Request, request string) {
			asked = request
			pieces(w, `{"sentences": ["Since epoch 3 the model learns its rows by heart.", "Train for 3 epochs."]}`)
		})
		for range 2 {
			if s, ok := follow(t, w.Word(findings)); !ok || len(s) != 2 {
				t.Errorf("%v %v", s, ok)
			}
		}
		if calls.Load() != 1 {
			t.Errorf("the model was asked %d times for the same findings", calls.Load())
		}
		if strings.Contains(asked, "ann@") || !strings.Contains(asked, "epoch 3") {
			t.Errorf("the request has personal data or lacks the facts: %s", asked)
		}
	})
}

func TestMadeUpAnswersAreRefused(t *testing.T) {
	for _, answer := range []string{
		`{"sentences": ["The loss rises since epoch 5."]}`,
		`{"sentences": ["Train for seven epochs."]}`,
		`{"sentences": ["You should increase the epochs."]}`,
		`{"sentences": ["Set weight_decay."]}`,
		`{"sentences": []}`,
		`{"text": "The loss rises."}`,
		`The loss rises since epoch 3.`,
		`{"sentences": ["The loss rises`,
	} {
		t.Run(answer, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _ := server(t, func(w http.ResponseWriter, _ *http.Request, _ string) { pieces(w, answer) })
				if s, ok := follow(t, w.Word(findings)); ok {
					t.Errorf("accepted %v", s)
				}
			})
		})
	}
}

func TestADeadOrSlowServerIsLeftAlone(t *testing.T) {
	for name, say := range map[string]func(http.ResponseWriter, *http.Request, string){
		"dead": func(w http.ResponseWriter, _ *http.Request, _ string) {
			http.Error(w, "no", http.StatusInternalServerError)
		},
		"slow": func(_ http.ResponseWriter, r *http.Request, _ string) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, calls := server(t, say)
				for i := range 5 {
					began := time.Now()
					a := w.Word([]api.AdviceFinding{{Message: fmt.Sprint("finding ", i)}})
					if time.Since(began) > 0 {
						t.Error("the caller had to wait")
					}
					if a == nil {
						break
					}
					if _, ok := follow(t, a); ok {
						t.Error("an answer without a server")
					}
					synctest.Wait()
				}
				if n := calls.Load(); n != 3 {
					t.Errorf("%d requests, want 3 before the pause", n)
				}
			})
		})
	}
}
