package trial

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == Child {
		os.Exit(Main(os.Stdout))
	}
	os.Exit(m.Run())
}

func TestTheBundledModelTrainsAStepInAChild(t *testing.T) {
	r, err := Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r.LossAfter >= r.LossBefore || r.TokensPerSec <= 0 || r.Tokens != stepRows*stepLength || r.Model != "tunemesh-mini" {
		t.Errorf("%+v", r)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := Run(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a step that does not end: %v", err)
	}
}
