package inference_test

import (
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Any process of a machine can find the port of a service.
func TestEveryCallNeedsTheKey(t *testing.T) {
	dir := t.TempDir()
	tunedtest.WriteModel(t, dir, tunedtest.Tickets(60), "F32")
	addr, _ := listen(t, load(t, tuned.Files{Base: dir}, "stored"), inference.Limits{})
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, method := range []string{
		inferencepb.Inference_Model_FullMethodName, inferencepb.Inference_Generate_FullMethodName,
		"/grpc.health.v1.Health/Check", "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "/no.Such/Method",
	} {
		call := func(sent ...string) codes.Code {
			ctx := metadata.NewOutgoingContext(t.Context(), metadata.MD{"authorization": sent})
			return status.Code(conn.Invoke(ctx, method, &inferencepb.ModelRequest{}, &inferencepb.ModelRequest{}))
		}
		for _, sent := range [][]string{
			nil, {""}, {"Bearer "}, {key}, {"Bearer " + key[1:]}, {"Bearer " + key + "x"},
			{"Bearer " + inference.KeySum(key)}, {"Bearer guess", "Bearer " + key},
		} {
			if code := call(sent...); code != codes.Unauthenticated {
				t.Errorf("%s with %q: %v, want Unauthenticated", method, sent, code)
			}
		}
		if call("Bearer "+key) == codes.Unauthenticated {
			t.Errorf("%s refuses the right key", method)
		}
	}
	stranger, err := inference.Dial(addr, "")
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	_, err = stranger.Generate(t.Context(), &inferencepb.GenerateRequest{Prompt: "a"}, func(string) {})
	if !errors.Is(err, inference.ErrWrongKey) {
		t.Errorf("a client without the key got %v, want ErrWrongKey", err)
	}
}
