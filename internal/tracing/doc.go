// Package tracing wraps OpenTelemetry. A trace follows a job from its submission through Raft, the
// agent and the stage to its artifacts. Tracing is off and costs almost nothing unless
// OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is set.
package tracing
