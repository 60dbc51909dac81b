package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

const (
	// maxEventLine limits a line of the stream in bytes. An event has at most 256 KiB.
	maxEventLine = 1 << 20
	// streamTimeout is when a silent stream counts as dead. Servers send a comment every 15 s.
	streamTimeout = 50 * time.Second
)

// errStreamEnded means that the server has ended the stream regularly.
var errStreamEnded = errors.New("stream ended")

// Events calls fn for each event of a job after number after, in order and exactly once. With
// follow, it waits for new events and returns nil when the job has finished and fn has received
// all events. Without follow, it returns after the newest event.
//
// If the connection breaks, Events continues at any of the servers; with follow, it retries
// until ctx ends. If the event store was lost and events got new numbers, fn does not receive
// the same events again. An error of fn ends Events and is returned.
func (c *Client) Events(ctx context.Context, jobID string, after uint64, follow bool, fn func(api.Event) error) error {
	path := "/api/v1/jobs/" + esc(jobID) + "/events"
	at := cursor{id: strconv.FormatUint(after, 10), after: after, seen: map[string]uint64{}}
	failures := 0
	for {
		before := at.received
		failure := c.tryStream(ctx, path, &at, follow, fn)
		if failure == nil {
			return nil
		}
		if at.received > before {
			failures = 0
		}
		failures++
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !failure.retry || (!follow && failures > c.retries) {
			return wrap(http.MethodGet, path, failure.err)
		}
		if err := sleep(ctx, failures, failure.retryAfter); err != nil {
			return err
		}
	}
}

// cursor is a position in a stream.
type cursor struct {
	id       string // last event id from the server
	after    uint64 // number of the last event
	received int    // number of events received
	// seen maps each source to the SourceSeq of its last event. These do not change when events
	// get new numbers.
	seen map[string]uint64
}

// source returns the source that numbers an event with SourceSeq.
func source(e api.Event) string {
	if e.Type == api.EventState {
		return string(e.Type)
	}
	return strconv.FormatUint(e.Fence, 10)
}

// isNew reports whether an event has not been received before.
func (c *cursor) isNew(e api.Event) bool {
	if e.Seq <= c.after {
		return false // sent again after a reconnect
	}
	return e.SourceSeq == 0 || e.SourceSeq > c.seen[source(e)]
}

// advance moves the cursor past an event.
func (c *cursor) advance(e api.Event) {
	c.after, c.received = e.Seq, c.received+1
	if from := source(e); e.SourceSeq > c.seen[from] {
		c.seen[from] = e.SourceSeq
	}
}

// tryStream reads events from one connection. It returns nil if the server ended the stream
// regularly.
func (c *Client) tryStream(ctx context.Context, path string, at *cursor, follow bool, fn func(api.Event) error) *tryError {
	ctx, stall := wait.ForStall(ctx, streamTimeout, errSilent)
	defer stall.Stop()
	query := url.Values{"after": {strconv.FormatUint(at.after, 10)}}
	if !follow {
		query.Set("follow", "false")
	}
	req, err := c.request(ctx, http.MethodGet, path, query, nil)
	if err != nil {
		return &tryError{err: err}
	}
	req.Header.Set("Accept", "text/event-stream")
	req.Header.Set("Last-Event-ID", at.id)
	resp, failure := c.send(req)
	if failure != nil {
		return failure
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent {
		return nil // the job has finished, and the client has all events
	}
	err = readSSE(stall.Reader(resp.Body, streamTimeout), func(id, kind string, data []byte) error {
		if id != "" {
			at.id = id
		}
		switch kind {
		case "", "message", "event":
		case "end":
			return errStreamEnded
		case "reset":
			at.id, at.after = "0", 0
			return nil
		default: // unknown kinds of newer servers
			return nil
		}
		if data == nil {
			return nil // only an id: the filters removed the events before it
		}
		var e api.Event
		if err := json.Unmarshal(data, &e); err != nil {
			return fmt.Errorf("decode event: %w", err)
		}
		if at.isNew(e) {
			if err := fn(e); err != nil {
				return callerError{err}
			}
		}
		if e.Seq > at.after {
			at.advance(e)
		}
		return nil
	})
	var fromCaller callerError
	switch {
	case errors.Is(err, errStreamEnded):
		return nil
	case errors.As(err, &fromCaller):
		return &tryError{err: fromCaller.err}
	case errors.Is(err, bufio.ErrTooLong):
		return &tryError{err: fmt.Errorf("a line of the stream is longer than %d bytes", maxEventLine)}
	case err == nil:
		err = io.ErrUnexpectedEOF
	}
	return &tryError{err: err, retry: true}
}

var errSilent = fmt.Errorf("the server has sent nothing for %v", streamTimeout)

// callerError wraps an error of the caller's function, to distinguish it from errors of the
// stream.
type callerError struct{ err error }

func (e callerError) Error() string { return e.err.Error() }

// readSSE parses server-sent events (WHATWG HTML, section 9.2). It calls deliver for each event. If
// the event has no id of its own, id is empty; without data, data is nil.
func readSSE(r io.Reader, deliver func(id, kind string, data []byte) error) error {
	scan := bufio.NewScanner(r)
	scan.Buffer(make([]byte, 0, 64<<10), maxEventLine)
	var id, kind string
	var buf []byte
	some, filled := false, false
	for scan.Scan() {
		line := scan.Bytes()
		if len(line) == 0 {
			var data []byte
			if filled {
				data = buf
			}
			if some {
				if err := deliver(id, kind, data); err != nil {
					return err
				}
			}
			id, kind, buf, some, filled = "", "", buf[:0], false, false
			continue
		}
		if line[0] == ':' {
			continue
		}
		field, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "id":
			id, some = string(value), true
		case "event":
			kind, some = string(value), true
		case "data":
			if filled {
				buf = append(buf, '\n')
			}
			if buf == nil {
				buf = make([]byte, 0, 1024)
			}
			buf, some, filled = append(buf, value...), true, true
		}
	}
	return scan.Err()
}
