package inference

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

const (
	defaultTokens = 256
	// drain is the time for answers in progress when the service stops.
	drain = 5 * time.Second
)

// Server serves one loaded model over gRPC.
type Server struct {
	inferencepb.UnimplementedInferenceServer
	model   *Loaded
	control []string // control tokens, which a user's text must not produce
	engine  *engine
	grpc    *grpc.Server
	health  *health.Server
	keySum  string // see KeySum; set by Serve
}

// NewServer creates a server. The caller closes the model after Stop.
func NewServer(l *Loaded, limits Limits) *Server {
	s := &Server{model: l, control: template.ControlTokens(l.Tokenizer), engine: startEngine(l, limits), health: health.NewServer()}
	s.grpc = grpc.NewServer(grpc.MaxRecvMsgSize(maxRequest), grpc.InTapHandle(s.admit))
	inferencepb.RegisterInferenceServer(s.grpc, s)
	grpc_health_v1.RegisterHealthServer(s.grpc, s.health)
	reflection.Register(s.grpc)
	return s
}

// Serve accepts requests until Stop, from clients that send the key with this KeySum. Call it once.
func (s *Server) Serve(l net.Listener, keySum string) error {
	s.keySum = strings.ToLower(keySum)
	if err := s.grpc.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("inference: serve: %w", err)
	}
	return nil
}

// Run is like Serve, but accepts requests until ctx ends, then stops the server.
func (s *Server) Run(ctx context.Context, l net.Listener, keySum string) error {
	served := make(chan error, 1)
	go func() { served <- s.Serve(l, keySum) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
		s.Stop()
		return <-served
	}
}

// Stop refuses new requests, waits a few seconds for those in progress, and aborts the rest.
func (s *Server) Stop() {
	s.health.Shutdown()
	done := make(chan struct{})
	go func() { defer close(done); s.grpc.GracefulStop() }()
	select {
	case <-done:
	case <-time.After(drain):
	}
	s.engine.close()
	s.grpc.Stop()
	<-done
}

// Model describes the loaded model.
func (s *Server) Model(context.Context, *inferencepb.ModelRequest) (*inferencepb.ModelInfo, error) {
	c := s.model.Network.Config()
	info := &inferencepb.ModelInfo{Name: s.model.Name, Parameters: parameters(c), ContextLength: int32(c.MaxPositions),
		Template: s.model.Template.Name(), Tuned: s.model.Tuned, LoadSeconds: s.model.Took.Seconds(),
		Precision: s.model.Precision.Name, WeightBytes: s.model.Precision.WeightBytes, RequestBytes: s.model.Precision.RequestBytes}
	if a := s.model.Adapter; a != nil {
		info.Adapter = &inferencepb.Adapter{BaseModel: a.BaseModel, Rank: int32(a.LoRA.Rank), Alpha: a.LoRA.Alpha, Rslora: a.LoRA.RSLoRA,
			TargetModules: a.LoRA.TargetModules, Parameters: a.Parameters, Bytes: a.Bytes}
	}
	if len(c.Architectures) > 0 {
		info.Architecture = c.Architectures[0]
	}
	return info, nil
}

// Generate streams the continuation of a prompt or conversation.
func (s *Server) Generate(in *inferencepb.GenerateRequest, out grpc.ServerStreamingServer[inferencepb.GenerateResponse]) error {
	finish, err := s.generate(out.Context(), in, func(piece string) error {
		return out.Send(&inferencepb.GenerateResponse{Text: piece}) // if the client has gone, its context ends the request
	})
	if err != nil {
		return err
	}
	return out.Send(&inferencepb.GenerateResponse{Finish: finish})
}

// Answer generates an answer within this process, as Client.Generate does over the network.
func (s *Server) Answer(ctx context.Context, in *inferencepb.GenerateRequest, piece func(string)) (*inferencepb.Finish, error) {
	begun := false
	finish, err := s.generate(ctx, in, func(text string) error {
		begun = true
		piece(text)
		return nil
	})
	if err != nil {
		return nil, callError(ctx, err, begun)
	}
	return finish, nil
}

func (s *Server) generate(ctx context.Context, in *inferencepb.GenerateRequest,
	send func(piece string) error) (_ *inferencepb.Finish, err error) {
	defer tokenizer.Recover(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the computation if a stop string ends the text
	r, err := s.prepare(ctx, in)
	if err != nil {
		return nil, err
	}
	times := timing{received: time.Now(), promptTokens: len(r.prompt)}
	if err := s.engine.submit(r); err != nil {
		return nil, asStatus(err)
	}
	text := &stream{decoder: s.model.Tokenizer, stops: in.GetStop()}
	reason := ""
	for step := range r.out {
		switch {
		case step.err != nil:
			return nil, asStatus(step.err)
		case step.reason != "":
			reason = step.reason
			continue
		}
		times.add(step)
		piece, stopped := text.add(step.token)
		if piece != "" {
			if err := send(piece); err != nil {
				return nil, err
			}
		}
		if stopped {
			return times.finish("stop"), nil
		}
	}
	if piece := text.flush(); piece != "" {
		if err := send(piece); err != nil {
			return nil, err
		}
	}
	return times.finish(reason), nil
}

// prepare checks a request and tokenizes its text.
func (s *Server) prepare(ctx context.Context, in *inferencepb.GenerateRequest) (*request, error) {
	invalid := func(format string, args ...any) (*request, error) {
		return nil, status.Errorf(codes.InvalidArgument, format, args...)
	}
	if fault, ok := errors.AsType[contract.FieldError](Check(in)); ok {
		return invalid("%s %s", fault.Field, fault.Message)
	}
	tokens, err := s.tokens(in)
	if err != nil {
		return invalid("%v", err)
	}
	limit := s.model.Network.Config().MaxPositions
	left := limit - len(tokens)
	switch {
	case len(tokens) == 0:
		return invalid("the prompt is empty")
	case left < 1:
		return invalid("the prompt has %d tokens, but the context of the model has only %d, including the answer: shorten the prompt by at least %d tokens", len(tokens), limit, 1-left)
	}
	want, p := cmp.Or(int(in.GetMaxTokens()), defaultTokens), cmp.Or(float64(in.GetTopP()), 1)
	return &request{ctx: ctx, prompt: tokens, maxTokens: min(want, left),
		sampler: newSampler(sampling{temperature: float64(in.GetTemperature()), topK: int(in.GetTopK()), topP: p}, in.GetSeed())}, nil
}

// Room returns the number of tokens that the context has left for an answer after the prompt of a
// request. It is negative if the prompt is too long.
func (s *Server) Room(in *inferencepb.GenerateRequest) (int, error) {
	tokens, err := s.tokens(in)
	return s.model.Network.Config().MaxPositions - len(tokens), err
}

func (s *Server) tokens(in *inferencepb.GenerateRequest) (_ []int32, err error) {
	defer tokenizer.Recover(&err)
	if len(in.GetMessages()) == 0 {
		return s.model.Tokenizer.Encode(in.GetPrompt(), true), nil
	}
	messages := make([]template.Message, 0, len(in.GetMessages()))
	for _, m := range in.GetMessages() {
		content, _ := template.Plain(m.GetContent(), s.control)
		messages = append(messages, template.Message{Role: m.GetRole(), Content: content})
	}
	text, err := s.model.Template.Prompt(messages)
	if err != nil {
		return nil, err
	}
	tokens, _ := template.Tokens(s.model.Tokenizer, template.Split([]template.Segment{{Text: text}}))
	return tokens, nil
}

// timing records the times of a request.
type timing struct {
	received, began, first, last time.Time // first and last: of the tokens
	promptTokens, tokens         int
}

func (t *timing) add(s step) {
	if t.tokens == 0 {
		t.began, t.first = s.began, s.at
	}
	t.last = s.at
	t.tokens++
}

// finish returns the last message of an answer.
func (t *timing) finish(reason string) *inferencepb.Finish {
	f := &inferencepb.Finish{Reason: reason, PromptTokens: int32(t.promptTokens), CompletionTokens: int32(t.tokens)}
	if t.tokens == 0 {
		return f
	}
	f.QueueSeconds, f.PromptSeconds, f.DecodeSeconds = t.began.Sub(t.received).Seconds(),
		t.first.Sub(t.began).Seconds(), t.last.Sub(t.first).Seconds()
	if t.tokens > 1 && f.DecodeSeconds > 0 {
		f.TokensPerSecond = float64(t.tokens-1) / f.DecodeSeconds
	}
	return f
}

// parameters returns the number of weights. Tied weights count once.
func parameters(c model.Config) (n int64) {
	for _, t := range c.Tensors() {
		n += int64(t.Len())
	}
	return n
}

func asStatus(err error) error {
	switch {
	case errors.Is(err, ErrBusy):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, ErrStopped):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Internal, err.Error())
}
