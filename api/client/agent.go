package client

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Register registers a node. Repeat it whenever the node's capability changes or the reply to a
// heartbeat says that the node is not registered.
func (c *Client) Register(ctx context.Context, nodeID string, r api.Registration) (api.RegistrationReply, error) {
	return put[api.RegistrationReply](ctx, c, "/agent/v1/nodes/"+esc(nodeID), r)
}

// DrainOwnNode takes the node that the client's credential belongs to out of service, or back into it.
// With nil it only returns the node.
func (c *Client) DrainOwnNode(ctx context.Context, nodeID string, drain *bool) (api.Node, error) {
	return put[api.Node](ctx, c, "/agent/v1/nodes/"+esc(nodeID)+"/drain", api.OwnDrain{Drain: drain})
}

// Heartbeat renews the node's lease. It does not retry, and times out after 10 seconds: the
// agent measures its lease from when it sent the last successful heartbeat.
func (c *Client) Heartbeat(ctx context.Context, nodeID string, h api.Heartbeat) (api.HeartbeatReply, error) {
	path := "/agent/v1/nodes/" + esc(nodeID) + "/heartbeat"
	return fetch[api.HeartbeatReply](ctx, c, call{method: http.MethodPost, path: path, body: h, timeout: 10 * time.Second, noRetry: true})
}

// Assignments returns the attempts that the node must run. It waits until their index differs
// from the given one, at most for the duration wait.
func (c *Client) Assignments(ctx context.Context, nodeID string, index uint64, wait time.Duration) (api.Assignments, error) {
	path, query := "/agent/v1/nodes/"+esc(nodeID)+"/assignments", params("index", index, "wait", wait)
	return fetch[api.Assignments](ctx, c, call{method: http.MethodGet, path: path, query: query, timeout: wait + 15*time.Second})
}

func attemptPath(fence uint64, action string) string {
	return "/agent/v1/attempts/" + strconv.FormatUint(fence, 10) + "/" + action
}

// AppendEvents sends lines of one attempt. Lines that the server already has are not stored
// again, and a batch that would leave a gap is not stored at all. In every case, continue from
// NextSeq in the reply.
func (c *Client) AppendEvents(ctx context.Context, fence uint64, b api.EventBatch) (api.EventAck, error) {
	return fetch[api.EventAck](ctx, c, call{method: http.MethodPost, path: attemptPath(fence, "events"), body: b, compress: true})
}

// Multipart does one step of a multipart upload. Every step may be repeated.
func (c *Client) Multipart(ctx context.Context, fence uint64, step api.MultipartStep, r api.MultipartRequest) (api.Multipart, error) {
	return fetch[api.Multipart](ctx, c, multipartCall(attemptPath(fence, string(step)), step, r))
}

// completeTimeout is long because a store may copy all parts of a large file to complete the
// upload.
const completeTimeout = 15 * time.Minute

func multipartCall(path string, step api.MultipartStep, body any) call {
	k := call{method: http.MethodPost, path: path, body: body}
	if step == api.MultipartComplete {
		k.timeout = completeTimeout
	}
	return k
}

// RequestUploads returns presigned PUT URLs in the order of the request. Set Content-Length to
// the size of the file and send the headers that the URL lists in X-Amz-SignedHeaders.
func (c *Client) RequestUploads(ctx context.Context, fence uint64, r api.UploadRequest) (api.UploadReply, error) {
	return post[api.UploadReply](ctx, c, attemptPath(fence, "uploads"), r)
}

// NextRequest waits for a request to the model that an attempt serves. Its id is empty if there is none
// in time.
func (c *Client) NextRequest(ctx context.Context, fence uint64, wait time.Duration) (api.ServingRequest, error) {
	k := call{method: http.MethodGet, path: attemptPath(fence, "requests"),
		query: params("wait", wait), timeout: wait + 15*time.Second, once: true}
	return fetch[api.ServingRequest](ctx, c, k)
}

// AnswerRequest streams the response to a request. It returns an error if the client has gone.
func (c *Client) AnswerRequest(ctx context.Context, fence uint64, id string, status int, kind string, body io.Reader) error {
	header := map[string]string{api.ServingStatusHeader: strconv.Itoa(status), "Content-Type": kind}
	k := call{method: http.MethodPost, path: attemptPath(fence, "requests/"+esc(id)), header: header, raw: body, noRetry: true}
	return c.stream(ctx, k, func(io.Reader) error { return nil })
}

// ReportCheckpoint registers an uploaded checkpoint. It may be repeated.
func (c *Client) ReportCheckpoint(ctx context.Context, fence uint64, r api.CheckpointReport) error {
	return c.do(ctx, call{method: http.MethodPost, path: attemptPath(fence, "checkpoints"), body: r}, nil)
}

// ReportAttempt reports the start or the end of an attempt. It may be repeated. If the attempt
// is no longer current, the error is an api.ProblemStaleFence.
func (c *Client) ReportAttempt(ctx context.Context, fence uint64, r api.AttemptReport) error {
	return c.do(ctx, call{method: http.MethodPost, path: attemptPath(fence, "report"), body: r}, nil)
}

// Challenge returns a challenge for a node to sign when it enrolls.
func (c *Client) Challenge(ctx context.Context, nodeID string) (api.Challenge, error) {
	return get[api.Challenge](ctx, c, "/agent/v1/nodes/"+esc(nodeID)+"/challenge")
}

// Enrol enrolls a machine as a node and returns its credential. Enrolling again replaces the
// credential.
func (c *Client) Enrol(ctx context.Context, nodeID string, r api.EnrolRequest) (api.EnrolReply, error) {
	return post[api.EnrolReply](ctx, c, "/agent/v1/nodes/"+esc(nodeID)+"/enrol", r)
}
