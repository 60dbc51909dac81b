package client

import (
	"bytes"
	"cmp"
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
	header map[string]string
	body   any       // encoded as JSON
	raw    io.Reader // sent as it is, instead of body
	size   int64     // of raw in bytes, if it is known
	// once allows a retry only if the server certainly did nothing.
	once     bool
	noRetry  bool
	timeout  time.Duration // of one try; 0 for Client.callTimeout. Streams have none.
	compress bool          // compress a large body
}

// do sends a request, retries it if that is safe, and decodes the response into out, unless out
// is nil.
func (c *Client) do(ctx context.Context, k call, out any) error {
	return c.retry(ctx, k, func() *tryError {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(k.timeout, c.callTimeout))
		defer cancel()
		return c.try(ctx, k, func(resp *http.Response) *tryError { return decode(resp, out) })
	})
}

// stream sends a request and passes the body of the response to read, which may take any time. It does
// not retry once the response has begun.
func (c *Client) stream(ctx context.Context, k call, read func(io.Reader) error) error {
	return c.retry(ctx, k, func() *tryError {
		return c.try(ctx, k, func(resp *http.Response) *tryError {
			if err := read(resp.Body); err != nil {
				return &tryError{err: err}
			}
			return nil
		})
	})
}

// download writes a response to w.
func (c *Client) download(ctx context.Context, path string, query url.Values, w io.Writer) error {
	return c.stream(ctx, call{method: http.MethodGet, path: path, query: query}, func(body io.Reader) error {
		_, err := io.Copy(w, body)
		return err
	})
}

// retry calls try until it succeeds, or until another attempt would be useless or unsafe.
func (c *Client) retry(ctx context.Context, k call, try func() *tryError) error {
	retries := c.retries
	if k.noRetry {
		retries = 0
	}
	started := time.Now()
	var leaderless error
	for n := 0; ; n++ {
		failure := try()
		if failure == nil {
			return nil
		}
		p, responded := errors.AsType[*api.Problem](failure.err)
		// That one server knows no leader says more than that another one is down.
		if failure.leaderless {
			leaderless = failure.err
		} else if leaderless != nil && failure.refused && !responded {
			failure.err = leaderless
		}
		// An election takes one to two seconds. To continue soon after it, wait often for a
		// short time instead of backing off, and do not count these retries.
		if failure.leaderless && retries > 0 && ctx.Err() == nil && time.Since(started) < electionTime && backOff(ctx, 1, 0) == nil {
			n--
			continue
		}
		if ctx.Err() != nil || !failure.retry || n >= retries || (k.once && !failure.refused) {
			return k.wrap(failure.err)
		}
		if responded && p.Status == http.StatusTooManyRequests && failure.retryAfter >= noticeable && c.waiting != nil {
			c.waiting(p, failure.retryAfter)
		}
		if backOff(ctx, n+1, failure.retryAfter) != nil {
			return k.wrap(failure.err)
		}
	}
}

func (k call) wrap(err error) error { return &CallError{k.method + " " + k.path, err} }

// try sends a request once, and passes a response with the status 2xx to read.
func (c *Client) try(ctx context.Context, k call, read func(*http.Response) *tryError) *tryError {
	req, err := c.request(ctx, k)
	if err != nil {
		return &tryError{err: err, refused: true}
	}
	resp, failure := c.send(req)
	if failure != nil {
		return failure
	}
	defer resp.Body.Close()
	return read(resp)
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
func (c *Client) request(ctx context.Context, k call) (*http.Request, error) {
	base, err := c.server()
	if err != nil {
		return nil, err
	}
	c.renewEarly(ctx)
	target := base + k.path
	if len(k.query) > 0 {
		target += "?" + k.query.Encode()
	}
	header := http.Header{"User-Agent": {c.userAgent}, "Accept": {"application/json"}}
	body := k.raw
	if k.body != nil {
		payload, err := json.Marshal(k.body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		header.Set("Content-Type", "application/json")
		if k.compress && len(payload) >= compressFrom {
			payload = compress(payload)
			header.Set("Content-Encoding", "zstd")
		}
		body = bytes.NewReader(payload)
	}
	req, err := http.NewRequestWithContext(ctx, k.method, target, body)
	if err != nil {
		return nil, fmt.Errorf("client: request to %q: %w", base, err)
	}
	if req.Header = header; k.size > 0 {
		req.ContentLength = k.size
	}
	for name, value := range k.header {
		req.Header.Set(name, value)
	}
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
			c.rotate(base)
		}
		op, ok := errors.AsType[*net.OpError](err)
		return nil, &tryError{err: proxyFault(req.URL, err), retry: true, refused: ok && op.Op == "dial"}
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
		c.rotate(base)
	}
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && s > 0 {
		failure.retryAfter = time.Duration(s) * time.Second
	}
	return nil, failure
}
