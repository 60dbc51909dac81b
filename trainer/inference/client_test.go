package inference_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// The client refuses an invalid request before it sends anything. The service refuses it too, for
// other clients. Both errors have the name of the field.
func TestInvalidRequestsAreRefused(t *testing.T) {
	dir := t.TempDir()
	tunedtest.WriteModel(t, dir, tunedtest.Tickets(60), "F32")
	addr, _ := listen(t, load(t, tuned.Files{Base: dir}, "stored"), inference.Limits{})
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	bare, client, offline := inferencepb.NewInferenceClient(conn), dial(t, addr), dial(t, "127.0.0.1:1")
	user := func(text string) []*inferencepb.Message { return []*inferencepb.Message{{Role: "user", Content: text}} }
	for name, c := range map[string]struct {
		in    *inferencepb.GenerateRequest
		field string // "" if only the service can detect it
		want  string
	}{
		"both":             {&inferencepb.GenerateRequest{Prompt: "a", Messages: user("b")}, "prompt", "set only one of them"},
		"temperature":      {&inferencepb.GenerateRequest{Prompt: "a", Temperature: -1}, "temperature", "is -1, want 0 to 100"},
		"top_p":            {&inferencepb.GenerateRequest{Prompt: "a", TopP: 2}, "top_p", "is 2, want 0 to 1"},
		"top_k":            {&inferencepb.GenerateRequest{Prompt: "a", TopK: -1}, "top_k", "is -1, want 0"},
		"max_tokens":       {&inferencepb.GenerateRequest{Prompt: "a", MaxTokens: -5}, "max_tokens", "is -5, want 0"},
		"empty stop":       {&inferencepb.GenerateRequest{Prompt: "a", Stop: []string{""}}, "stop", "has an empty string"},
		"many stops":       {&inferencepb.GenerateRequest{Prompt: "a", Stop: make([]string, 17)}, "stop", "has 17 strings"},
		"bytes":            {&inferencepb.GenerateRequest{Prompt: "a\ufffd\xffb"}, "prompt", "the first invalid byte is at offset 4"},
		"bytes in message": {&inferencepb.GenerateRequest{Messages: user("\xe2\x82")}, "messages", "the first invalid byte is at offset 0"},
		"bytes in stop":    {&inferencepb.GenerateRequest{Prompt: "a", Stop: []string{"\xff"}}, "stop", "not valid UTF-8"},
		"megabytes":        {&inferencepb.GenerateRequest{Prompt: strings.Repeat("a", 4<<20)}, "prompt", "want at most 4194304"},
		"nothing":          {&inferencepb.GenerateRequest{}, "", "the prompt is empty"},
		"bad role":         {&inferencepb.GenerateRequest{Messages: []*inferencepb.Message{{Role: "robot", Content: "b"}}}, "", "robot"},
		"too long": {&inferencepb.GenerateRequest{Prompt: strings.Repeat("zq", 300)},
			"", "has only 160, including the answer: shorten the prompt by at least 441 tokens"},
	} {
		t.Run(name, func(t *testing.T) {
			noText := func(string) { t.Error("got text") }
			if c.field != "" {
				var fault contract.FieldError
				if _, err := offline.Generate(t.Context(), c.in, noText); !errors.As(err, &fault) ||
					fault.Field != c.field || !strings.Contains(fault.Message, c.want) {
					t.Errorf("the client returned %v, want %s %s", err, c.field, c.want)
				}
			} else if _, err := client.Generate(t.Context(), c.in, noText); !errors.Is(err, inference.ErrInvalid) ||
				!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "rpc error") {
				t.Errorf("the client returned %v, want %s", err, c.want)
			}
			if strings.HasPrefix(name, "bytes") || name == "megabytes" {
				return // gRPC itself refuses these
			}
			answer, err := bare.Generate(metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+key), c.in)
			if err == nil {
				_, err = answer.Recv()
			}
			if s := status.Convert(err); s.Code() != codes.InvalidArgument || !strings.Contains(s.Message(), c.want) {
				t.Errorf("the service returned %v, want INVALID_ARGUMENT and %s", err, c.want)
			}
		})
	}
}

// incomplete is a service that ends its answers without a finish.
type incomplete struct {
	inferencepb.UnimplementedInferenceServer
}

func (incomplete) Generate(_ *inferencepb.GenerateRequest, out grpc.ServerStreamingServer[inferencepb.GenerateResponse]) error {
	return out.Send(&inferencepb.GenerateResponse{Text: "one"})
}

// Each kind of failure has its own error, without the texts of gRPC.
func TestEachKindOfFailureHasItsOwnError(t *testing.T) {
	generate := func(ctx context.Context, c *inference.Client) error {
		_, err := c.Generate(ctx, &inferencepb.GenerateRequest{Prompt: "a", MaxTokens: 400, Temperature: 1}, func(string) {})
		return err
	}
	start := func(t *testing.T, register func(*grpc.Server)) string {
		s := grpc.NewServer()
		register(s)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- s.Serve(l) }()
		t.Cleanup(func() { s.Stop(); <-done })
		return l.Addr().String()
	}
	for name, c := range map[string]struct {
		call func(t *testing.T) error
		kind error
	}{
		"no service": {func(t *testing.T) error { return generate(t.Context(), dial(t, "127.0.0.1:1")) }, inference.ErrNoResponse},
		"another service": {func(t *testing.T) error {
			return generate(t.Context(), dial(t, start(t, func(s *grpc.Server) { grpc_health_v1.RegisterHealthServer(s, health.NewServer()) })))
		}, inference.ErrNoService},
		"incomplete answer": {func(t *testing.T) error {
			return generate(t.Context(), dial(t, start(t, func(s *grpc.Server) { inferencepb.RegisterInferenceServer(s, incomplete{}) })))
		}, inference.ErrBroken},
		"interrupted": {func(t *testing.T) error {
			c, _, _ := serve(t, inference.Limits{})
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			return generate(ctx, c)
		}, context.Canceled},
		"no service for Model": {func(t *testing.T) error {
			_, err := dial(t, "127.0.0.1:1").Model(t.Context())
			return err
		}, inference.ErrNoResponse},
	} {
		t.Run(name, func(t *testing.T) {
			if err := c.call(t); !errors.Is(err, c.kind) || strings.Contains(err.Error(), "rpc error") {
				t.Errorf("%v, want %v", err, c.kind)
			}
		})
	}
}

// Model describes the loaded model, with the memory that ChoosePrecision calculated.
func TestTheModelIsDescribed(t *testing.T) {
	in := tunedtest.Job(t, tunedtest.Tickets(60), `{}`, "F32")
	tunedtest.AddAdapter(t, &in, 1, nil)
	files, err := tuned.Find(in)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		f         tuned.Files
		precision string
	}{{tuned.Files{Base: files.Base}, "stored"}, {files, "q8"}} {
		choice, err := inference.ChoosePrecision(c.f, c.precision, 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		l := load(t, c.f, c.precision)
		addr, _ := listen(t, l, inference.Limits{})
		info, err := dial(t, addr).Model(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if info.GetName() != "tiny" || info.GetParameters() < 1000 ||
			int(info.GetContextLength()) != l.Network.Config().MaxPositions || info.GetArchitecture() != "LlamaForCausalLM" {
			t.Errorf("%v", info)
		}
		if info.GetPrecision() != c.precision || info.GetWeightBytes() != choice.WeightBytes ||
			info.GetRequestBytes() != choice.RequestBytes || choice.WeightBytes == 0 || choice.RequestBytes == 0 {
			t.Errorf("%s: %v, choice was %+v", c.precision, info, choice)
		}
		a := info.GetAdapter()
		if tuned := c.f.Adapter != ""; info.GetTuned() != tuned || (a != nil) != tuned {
			t.Errorf("tuned %v, adapter %v", info.GetTuned(), a)
		}
		if a != nil && (a.GetRank() != 4 || a.GetAlpha() != 8 || len(a.GetTargetModules()) == 0 ||
			a.GetParameters() < 100 || a.GetBytes() != 4*a.GetParameters() || a.GetBaseModel() == "") {
			t.Errorf("adapter %v", a)
		}
		if got, f := text(t, dial(t, addr), &inferencepb.GenerateRequest{Prompt: "my printer", MaxTokens: 4}); f.GetCompletionTokens() == 0 &&
			got == "" && f.GetReason() != "stop" {
			t.Errorf("%q, %v", got, f)
		}
	}
}
