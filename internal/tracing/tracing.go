package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	api "go.opentelemetry.io/otel/trace"
)

// EnvParent is the environment variable that contains the parent span of a process, in the format
// of the W3C traceparent header (opentelemetry.io/docs/specs/otel/context/env-carriers).
const EnvParent = "TRACEPARENT"

const header = "traceparent"

// w3c reads and writes the trace context (w3.org/TR/trace-context).
var w3c = propagation.TraceContext{}

// Enabled reports whether the environment names a collector.
func Enabled() bool {
	return os.Getenv("OTEL_SDK_DISABLED") != "true" &&
		(os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT") != "" || os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") != "")
}

// Start exports spans until stop is called, which sends the remaining ones within three seconds. It does
// nothing if tracing is not enabled. service and version describe the process; OTEL_SERVICE_NAME and
// OTEL_RESOURCE_ATTRIBUTES take precedence. The protocol is http/protobuf, unless
// OTEL_EXPORTER_OTLP_PROTOCOL is grpc.
//
// It sets the global provider, so that any function can start a span without extra parameters.
func Start(ctx context.Context, service, version string) (stop func(), err error) {
	if !Enabled() {
		return func() {}, nil
	}
	exporter, err := newExporter(ctx)
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	about, err := resource.New(ctx,
		resource.WithAttributes(attribute.String("service.name", service), attribute.String("service.version", version)),
		resource.WithFromEnv(), resource.WithProcessPID(), resource.WithHost())
	if err != nil {
		return nil, fmt.Errorf("tracing: describe this process: %w", err)
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(exporter), trace.WithResource(about))
	otel.SetTracerProvider(provider)
	return func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		if err := provider.Shutdown(last); err != nil {
			slog.Warn("cannot deliver the last trace spans", "error", err)
		}
	}, nil
}

func newExporter(ctx context.Context) (*otlptrace.Exporter, error) {
	protocol := os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL")
	if protocol == "" {
		protocol = os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL")
	}
	switch protocol {
	case "", "http/protobuf":
		return otlptracehttp.New(ctx)
	case "grpc":
		return otlptracegrpc.New(ctx)
	}
	return nil, fmt.Errorf("invalid OTEL_EXPORTER_OTLP_PROTOCOL %q: want http/protobuf or grpc", protocol)
}

// Span is a timed operation.
type Span struct{ span api.Span }

// Begin starts a span within that of ctx. attributes are alternating keys and values.
func Begin(ctx context.Context, name string, attributes ...string) (context.Context, Span) {
	pairs := make([]attribute.KeyValue, 0, len(attributes)/2)
	for i := 0; i+1 < len(attributes); i += 2 {
		pairs = append(pairs, attribute.String(attributes[i], attributes[i+1]))
	}
	ctx, span := otel.Tracer("github.com/tunemesh/tunemesh").Start(ctx, name, api.WithAttributes(pairs...))
	return ctx, Span{span}
}

// End ends the span and marks it as failed if err is not nil.
func (s Span) End(err error) {
	if err != nil {
		s.span.RecordError(err)
		s.span.SetStatus(codes.Error, err.Error())
	}
	s.span.End()
}

// Parent returns ctx's span as a traceparent header, or "" if there is none.
func Parent(ctx context.Context) string {
	carrier := propagation.MapCarrier{}
	w3c.Inject(ctx, carrier)
	return carrier[header]
}

// Under sets the parent span of ctx from a traceparent header. It ignores an invalid header.
func Under(ctx context.Context, parent string) context.Context {
	if parent == "" {
		return ctx
	}
	return w3c.Extract(ctx, propagation.MapCarrier{header: parent})
}

// FromRequest returns a request's context with the caller's span as its parent.
func FromRequest(r *http.Request) context.Context {
	return Under(r.Context(), r.Header.Get(header))
}
