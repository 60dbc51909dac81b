package inference

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
)

// chatBody limits the size of a request in bytes.
const chatBody = 1 << 20

// chatServer handles requests in OpenAI's format, which the agent forwards from the control plane.
type chatServer struct {
	servers []*Server // the first one handles requests that name no model
	secret  string
	busy    atomic.Int64
	last    atomic.Int64 // Unix time of the last request
}

// serveChat listens on loopback until ctx ends, and writes its address to a file in dir. If
// there is no request for the duration idle, it returns nil.
func serveChat(ctx context.Context, dir string, idle time.Duration, servers []*Server) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("inference: %w", err)
	}
	c := &chatServer{servers: servers, secret: rand.Text()}
	c.last.Store(time.Now().Unix())
	h := &http.Server{Handler: c, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan error, 1)
	go func() { served <- h.Serve(l) }()
	defer func() { _ = h.Close(); <-served }()
	where := contract.Serving{URL: "http://" + l.Addr().String() + "/chat/completions", Secret: c.secret}
	if err := atomicfile.WriteJSON(filepath.Join(dir, contract.ServingFile), where); err != nil {
		return fmt.Errorf("inference: %w", err)
	}
	check := time.NewTicker(time.Second)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-check.C:
			if idle > 0 && c.busy.Load() == 0 && time.Since(time.Unix(c.last.Load(), 0)) > idle {
				return nil
			}
		}
	}
}

// chatRequest is the part of OpenAI's request that is used. Clients send more fields.
type chatRequest struct {
	Model               string          `json:"model"`
	Messages            []chatMessage   `json:"messages"`
	MaxTokens           int32           `json:"max_tokens"`
	MaxCompletionTokens int32           `json:"max_completion_tokens"`
	Temperature         float32         `json:"temperature"`
	TopP                float32         `json:"top_p"`
	Seed                uint64          `json:"seed"`
	Stop                json.RawMessage `json:"stop"` // a text or a list
	Stream              bool            `json:"stream"`
}

type chatMessage struct {
	Role    string `json:"role"`
	Content string `json:"content"`
}

func (c *chatServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+c.secret)) != 1 {
		chatError(w, http.StatusUnauthorized, "wrong secret")
		return
	}
	c.busy.Add(1)
	defer func() { c.last.Store(time.Now().Unix()); c.busy.Add(-1) }()
	var in chatRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, chatBody)).Decode(&in); err != nil {
		chatError(w, http.StatusBadRequest, fmt.Sprintf("the request cannot be read: %v", err))
		return
	}
	i := 0
	if in.Model != "" {
		if i = slices.IndexFunc(c.servers, func(s *Server) bool { return s.model.Name == in.Model }); i < 0 {
			var names []string
			for _, s := range c.servers {
				names = append(names, s.model.Name)
			}
			chatError(w, http.StatusNotFound, fmt.Sprintf("model %q is not served here: choose from %s", in.Model, strings.Join(names, ", ")))
			return
		}
	}
	c.answer(w, r, c.servers[i], in)
}

func (c *chatServer) answer(w http.ResponseWriter, r *http.Request, s *Server, in chatRequest) {
	request := &inferencepb.GenerateRequest{MaxTokens: max(in.MaxTokens, in.MaxCompletionTokens),
		Temperature: in.Temperature, TopP: in.TopP, Seed: in.Seed}
	for _, m := range in.Messages {
		request.Messages = append(request.Messages, &inferencepb.Message{Role: m.Role, Content: m.Content})
	}
	if len(in.Stop) > 0 && json.Unmarshal(in.Stop, &request.Stop) != nil {
		one := ""
		if json.Unmarshal(in.Stop, &one) != nil {
			chatError(w, http.StatusBadRequest, "stop is neither a text nor a list of texts")
			return
		}
		request.Stop = []string{one}
	}
	if len(request.Messages) == 0 {
		chatError(w, http.StatusBadRequest, "messages is empty")
		return
	}
	out := completion{ID: "chatcmpl-" + rand.Text(), Created: time.Now().Unix(), Model: s.model.Name, Object: "chat.completion"}
	if !in.Stream {
		var text strings.Builder
		finish, err := s.Answer(r.Context(), request, func(piece string) { text.WriteString(piece) })
		if err != nil {
			answerFailed(w, err)
			return
		}
		out.Choices = []choice{{Message: &chatMessage{"assistant", text.String()}, FinishReason: &finish.Reason}}
		out.Usage = usageOf(finish)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(out)
		return
	}
	out.Object = "chat.completion.chunk"
	flush := http.NewResponseController(w)
	begun := false
	send := func(c choice) {
		if !begun {
			begun = true
			w.Header().Set("Content-Type", "text/event-stream")
			c.Delta.Role = "assistant"
		}
		out.Choices = []choice{c}
		data, err := json.Marshal(out)
		if err == nil {
			fmt.Fprintf(w, "data: %s\n\n", data)
			_ = flush.Flush() // if the client has gone, the context ends the answer
		}
	}
	finish, err := s.Answer(r.Context(), request, func(piece string) { send(choice{Delta: &delta{Content: piece}}) })
	switch {
	case err != nil && !begun:
		answerFailed(w, err)
		return
	case err != nil: // the stream ends without [DONE]
		data, _ := json.Marshal(map[string]any{"error": map[string]string{"message": err.Error()}})
		fmt.Fprintf(w, "data: %s\n\n", data)
		return
	}
	out.Usage = usageOf(finish)
	send(choice{Delta: &delta{}, FinishReason: &finish.Reason})
	fmt.Fprint(w, "data: [DONE]\n\n")
}

// completion is OpenAI's response, or a piece of it.
type completion struct {
	ID      string   `json:"id"`
	Object  string   `json:"object"`
	Created int64    `json:"created"`
	Model   string   `json:"model"`
	Choices []choice `json:"choices"`
	Usage   *usage   `json:"usage,omitempty"`
}

type choice struct {
	Index        int          `json:"index"`
	Message      *chatMessage `json:"message,omitempty"`
	Delta        *delta       `json:"delta,omitempty"`
	FinishReason *string      `json:"finish_reason"`
}

type delta struct {
	Role    string `json:"role,omitempty"`
	Content string `json:"content,omitempty"`
}

type usage struct {
	Prompt     int32 `json:"prompt_tokens"`
	Completion int32 `json:"completion_tokens"`
	Total      int32 `json:"total_tokens"`
}

func usageOf(f *inferencepb.Finish) *usage {
	return &usage{f.GetPromptTokens(), f.GetCompletionTokens(), f.GetPromptTokens() + f.GetCompletionTokens()}
}

func answerFailed(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, ErrInvalid):
		status = http.StatusBadRequest
	case errors.Is(err, ErrBusy):
		status = http.StatusTooManyRequests
	case errors.Is(err, ErrStopped):
		status = http.StatusServiceUnavailable
	}
	if call, ok := errors.AsType[*CallError](err); ok {
		chatError(w, status, call.Message)
		return
	}
	chatError(w, status, err.Error())
}

// chatError writes an error in OpenAI's format.
func chatError(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"error": map[string]any{"message": message, "type": http.StatusText(status), "code": status}})
}
