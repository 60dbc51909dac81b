package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// maxResponse limits the size of a response in bytes. The largest are a node's assignments with
// all their presigned URLs, at a few MiB.
const maxResponse = 64 << 20

// call describes a request.
type call struct {
	method string
	path   string
	query  url.Values
	body   any // encoded as JSON
	// once allows a retry only if the server certainly did nothing.
	once     bool
	timeout  time.Duration // of one try; 0 for Client.callTimeout
	compress bool          // compress a large body
	key      string        // Idempotency-Key
}

// do sends a request, retries it if that is safe, and decodes the response into out, unless out
// is nil.
func (c *Client) do(ctx context.Context, k call, out any) error {
	var payload []byte
	if k.body != nil {
		var err error
		if payload, err = json.Marshal(k.body); err != nil {
			return wrap(k.method, k.path, fmt.Errorf("encode request: %w", err))
		}
	}
	started := time.Now()
	var leaderless error
	for n := 0; ; n++ {
		failure := c.try(ctx, k, payload, out)
		if failure == nil {
			return nil
		}
		// That one server knows no leader says more than that another one is down.
		if failure.leaderless {
			leaderless = failure.err
		} else if _, answered := problemOf(failure.err); leaderless != nil && failure.refused && !answered {
			failure.err = leaderless
		}
		// An election takes one to two seconds. To continue soon after it, wait often for a
		// short time instead of backing off, and do not count these retries.
		if failure.leaderless && c.retries > 0 && ctx.Err() == nil && time.Since(started) < electionTime {
			if sleep(ctx, 1, 0) == nil {
				n--
				continue
			}
		}
		if ctx.Err() != nil || !failure.retry || n >= c.retries || (k.once && !failure.refused) {
			return wrap(k.method, k.path, failure.err)
		}
		if p, ok := problemOf(failure.err); ok && p.Status == http.StatusTooManyRequests && failure.retryAfter >= noticeable && c.waiting != nil {
			c.waiting(p, failure.retryAfter)
		}
		if sleep(ctx, n+1, failure.retryAfter) != nil {
			return wrap(k.method, k.path, failure.err)
		}
	}
}

func (c *Client) try(ctx context.Context, k call, payload []byte, out any) *tryError {
	timeout := k.timeout
	if timeout == 0 {
		timeout = c.callTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var body io.Reader
	if payload != nil {
		body = bytes.NewReader(payload)
	}
	compressed := k.compress && len(payload) >= compressFrom
	if compressed {
		body = bytes.NewReader(compress(payload))
	}
	req, err := c.request(ctx, k.method, k.path, k.query, body)
	if err != nil {
		return &tryError{err: err, refused: true}
	}
	if payload != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if compressed {
		req.Header.Set("Content-Encoding", "zstd")
	}
	if k.key != "" {
		req.Header.Set("Idempotency-Key", k.key)
	}
	resp, failure := c.send(req)
	if failure != nil {
		return failure
	}
	defer resp.Body.Close()
	return decode(resp, out)
}

// tryJSON sends a request once, without retries.
func (c *Client) tryJSON(ctx context.Context, k call, out any) *tryError {
	var payload []byte
	if k.body != nil {
		var err error
		if payload, err = json.Marshal(k.body); err != nil {
			return &tryError{err: fmt.Errorf("encode request: %w", err), refused: true}
		}
	}
	return c.try(ctx, k, payload, out)
}

// decode reads a response into out. If out is nil, it discards the response.
func decode(resp *http.Response, out any) *tryError {
	if out == nil || resp.StatusCode == http.StatusNoContent {
		_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxResponse))
		return nil
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	if err != nil {
		return &tryError{err: fmt.Errorf("read response: %w", err), retry: true}
	}
	if len(data) > maxResponse {
		return &tryError{err: fmt.Errorf("response is larger than %d bytes", maxResponse)}
	}
	if err := json.Unmarshal(data, out); err != nil {
		if p := foreign(resp, data); p != nil && !isJSON(resp) {
			return &tryError{err: p}
		}
		return &tryError{err: fmt.Errorf("decode response: %w", err)}
	}
	return nil
}

// request creates a request to the current server.
func (c *Client) request(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Request, error) {
	base, err := c.server()
	if err != nil {
		return nil, err
	}
	c.renewEarly(ctx)
	target := base + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, fmt.Errorf("client: request to %q: %w", base, err)
	}
	req.Header.Set("User-Agent", c.userAgent)
	req.Header.Set("Accept", "application/json")
	if c.device != "" {
		req.Header.Set(api.DeviceHeader, c.device)
	}
	if token := *c.token.Load(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

// send sends a request once. If the status is 2xx, the caller must close the response's body.
func (c *Client) send(req *http.Request) (*http.Response, *tryError) {
	base := req.URL.Scheme + "://" + req.URL.Host
	resp, err := c.http.Do(req)
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			// If a router was restarted, it has forgotten all connections, and requests on the
			// other idle ones would time out too.
			c.http.CloseIdleConnections()
		}
		if !errors.Is(err, context.Canceled) { // a cancelled request says nothing about the server
			c.rotatePrefix(base)
		}
		return nil, &tryError{err: proxyFault(req.URL, err), retry: true, refused: neverSent(err)}
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	p := readProblem(resp)
	failure := &tryError{err: p}
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		failure.refused = true
		failure.retry = c.renewed(req.Context(), strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer "))
	case http.StatusTooManyRequests:
		failure.retry, failure.refused = true, true
	case http.StatusServiceUnavailable, http.StatusBadGateway, http.StatusGatewayTimeout:
		failure.retry = true
		failure.refused = resp.StatusCode == http.StatusServiceUnavailable && p.Outcome != "unknown"
		failure.leaderless = failure.refused && p.Type == api.ProblemNotLeader
		c.rotatePrefix(base)
	}
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && s > 0 {
		failure.retryAfter = time.Duration(s) * time.Second
	}
	return nil, failure
}

func (c *Client) rotatePrefix(base string) {
	for _, s := range *c.servers.Load() {
		if s == base || (len(s) > len(base) && s[:len(base)+1] == base+"/") {
			c.rotate(s)
			return
		}
	}
}

// neverSent reports whether a request failed before it reached the server.
func neverSent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// readProblem converts an error response of any format into a problem document.
func readProblem(resp *http.Response) *api.Problem {
	data, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	var p api.Problem
	if json.Unmarshal(data, &p) != nil || p.Title == "" {
		if other := foreign(resp, data); other != nil {
			return other
		}
		p = api.Problem{Title: http.StatusText(resp.StatusCode), Detail: firstLine(data)}
	}
	p.Status = resp.StatusCode
	return &p
}

func isJSON(resp *http.Response) bool {
	return strings.Contains(resp.Header.Get("Content-Type"), "json")
}

func firstLine(data []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(data), []byte("\n"))
	if len(line) > 200 {
		line = line[:200]
	}
	return string(line)
}

func esc(segment string) string { return url.PathEscape(segment) }
