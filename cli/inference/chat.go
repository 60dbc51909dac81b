package inference

import (
	"context"
	"errors"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/inference/inferencepb"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Load implements `chat` with the trainer's inference service, without its network part.
func Load(ctx context.Context, r app.LoadRequest) ([]app.Talker, error) {
	files := []tuned.Files{{Base: r.Base, Adapter: r.Adapter, Full: r.Full}}
	if r.WithBase {
		files = append(files, tuned.Files{Base: r.Base})
	}
	var out []app.Talker
	var first *inference.Loaded
	for _, f := range files {
		l, err := openModel(r, f)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			for _, t := range out {
				_ = t.Close()
			}
			return nil, err
		}
		if first == nil {
			first = l
		} else {
			l.AskLike(first)
		}
		out = append(out, &talker{l, inference.NewServer(l, inference.Limits{Concurrent: 1, Continue: true})})
	}
	return out, nil
}

func openModel(r app.LoadRequest, f tuned.Files) (*inference.Loaded, error) {
	if err := inference.CheckFolders(f); err != nil {
		return nil, app.InvalidInput(err)
	}
	precision, err := inference.ChoosePrecision(f, r.Precision, 1, memory.FreeMemory())
	if err != nil {
		return nil, app.InvalidInput(err)
	}
	l, err := inference.Load(r.Name, f, "", precision)
	if err != nil {
		return nil, app.InvalidInput(forAdapter(err))
	}
	return l, nil
}

// talker is a loaded model in this process.
type talker struct {
	model  *inference.Loaded
	server *inference.Server
}

func (t *talker) SingleQuestions() bool { return t.model.Template.SingleQuestions() }

func (t *talker) Close() error {
	t.server.Stop()
	return t.model.Close()
}

func (t *talker) Answer(ctx context.Context, q app.Conversation, piece func(string)) (app.Answer, error) {
	in := &inferencepb.GenerateRequest{MaxTokens: int32(q.MaxTokens), Temperature: q.Temperature}
	for _, m := range q.Messages {
		in.Messages = append(in.Messages, &inferencepb.Message{Role: m.Role, Content: m.Content})
	}
	var out app.Answer
	in.Messages, out.Forgotten = t.fit(in)
	end, err := t.server.Answer(ctx, in, piece)
	var call *inference.CallError
	switch {
	case errors.As(err, &call) && errors.Is(err, inference.ErrInvalid):
		return out, app.Invalid("", "%s", call.Message)
	case err != nil:
		return out, err
	}
	out.Tokens, out.CutOff = int(end.GetCompletionTokens()), end.GetReason() == "length"
	return out, nil
}

// fit leaves out the oldest questions and answers until at least a quarter of the context is free
// for the answer, or as much as the answer may take. The system message and the last question stay.
func (t *talker) fit(in *inferencepb.GenerateRequest) (kept []*inferencepb.Message, forgotten int) {
	first := 0
	if in.Messages[0].GetRole() == "system" {
		first = 1
	}
	want := min(int(in.GetMaxTokens()), t.model.Network.Config().MaxPositions/4)
	kept = in.GetMessages()
	for len(kept) > first+2 {
		room, err := t.server.Room(&inferencepb.GenerateRequest{Messages: kept})
		if err != nil || room >= want {
			break
		}
		kept = append(kept[:first:first], kept[first+2:]...)
		forgotten += 2
	}
	return kept, forgotten
}
