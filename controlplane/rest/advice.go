package rest

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/advice"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/live"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// advisor advises the caller.
func (s *Server) advisor(ctx context.Context) advice.Advisor {
	return advice.Advisor{Planner: s.planner(ctx, s.view(ctx)), Data: s.inspector(ctx), Previews: s.Reader.Previews(),
		Curves: s.live.CurvesAndNotes, LastEvents: events.Projection{Log: s.Events}.Last}
}

type detectIn struct{ Body api.TaskRequest }

func (s *Server) detectTask(ctx context.Context, in *detectIn) (*one[api.TaskAdvice], error) {
	out, err := s.advisor(ctx).DetectTask(ctx, in.Body)
	s.Wording.Reword(&out.Advice)
	return &one[api.TaskAdvice]{out}, err
}

type suggestIn struct{ Body api.ConfigRequest }

func (s *Server) suggestConfig(ctx context.Context, in *suggestIn) (*one[api.ConfigAdvice], error) {
	out, err := s.advisor(ctx).SuggestConfig(ctx, in.Body)
	s.Wording.Reword(&out.Advice)
	return &one[api.ConfigAdvice]{out}, err
}

type explainIn struct{ Body api.MetricsRequest }

func (s *Server) explainMetrics(ctx context.Context, in *explainIn) (*one[api.Advice], error) {
	out, err := s.advisor(ctx).ExplainMetrics(ctx, in.Body)
	s.Wording.Reword(&out)
	return &one[api.Advice]{out}, err
}

type diagnoseIn struct{ Body api.ErrorsRequest }

func (s *Server) diagnoseErrors(ctx context.Context, in *diagnoseIn) (*one[api.Advice], error) {
	out, err := s.advisor(ctx).DiagnoseErrors(ctx, in.Body)
	s.Wording.Reword(&out)
	return &one[api.Advice]{out}, err
}

func (s *Server) streamAnswer(w http.ResponseWriter, r *http.Request) error {
	answer := s.Wording.Answer(r.PathValue("id"))
	if answer == nil {
		return problem.NotFound("there is no answer %q: ask for the advice again", r.PathValue("id"))
	}
	end, err := s.live.Admit(auth.Caller(r.Context()).ID)
	if err != nil {
		return err
	}
	defer end()
	ctx, stop := s.untilClose(r.Context())
	defer stop()
	lines, control := live.WantsLines(r), http.NewResponseController(w)
	w.Header().Set("Content-Type", map[bool]string{true: "application/x-ndjson", false: "text/event-stream"}[lines])
	w.Header().Set("Cache-Control", "no-store")
	send := func(p api.AnswerPiece) error {
		data, err := json.Marshal(p)
		if err != nil {
			return err
		}
		if !lines {
			data = append(append([]byte("data: "), data...), '\n')
		}
		if _, err := w.Write(append(data, '\n')); err != nil {
			return err
		}
		return control.Flush()
	}
	ok, err := answer.Follow(ctx, func(sentence string) error { return send(api.AnswerPiece{Sentence: sentence}) })
	if err == nil {
		_ = send(api.AnswerPiece{Done: true, Refused: !ok, WordedBy: answer.Model})
	}
	return nil // the client has the status already
}

func (s *Server) describeStreamAnswer(o *huma.Operation) {
	o.Description = "Ends with a message that has done. Each message is one api.AnswerPiece."
	o.Parameters = []*huma.Param{{Name: "id", In: "path", Required: true,
		Schema: &huma.Schema{Type: "string"}, Description: "the answer_id of an advice"}}
	schema := s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[api.AnswerPiece](), true, "AnswerPiece")
	o.Responses = map[string]*huma.Response{"200": {Description: "Sentences",
		Content: map[string]*huma.MediaType{"text/event-stream": {Schema: &huma.Schema{Type: "string"}},
			"application/x-ndjson": {Schema: schema}}}}
}
