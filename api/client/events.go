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
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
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
	at := cursor{id: strconv.FormatUint(after, 10), after: after, seen: map[string]uint64{}}
	return c.resume(ctx, follow, func() call {
		query := params("after", at.after)
		if !follow {
			query.Set("follow", "false")
		}
		header := map[string]string{"Accept": "text/event-stream", "Last-Event-ID": at.id}
		return call{method: http.MethodGet, path: "/api/v1/jobs/" + esc(jobID) + "/events", query: query, header: header}
	}, func(body io.Reader) (bool, *tryError) {
		before := at.received
		failure := at.read(body, fn)
		return at.received > before, failure
	})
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
func (at *cursor) isNew(e api.Event) bool {
	if e.Seq <= at.after {
		return false // sent again after a reconnect
	}
	return e.SourceSeq == 0 || e.SourceSeq > at.seen[source(e)]
}

// advance moves the cursor past an event.
func (at *cursor) advance(e api.Event) {
	at.after, at.received = e.Seq, at.received+1
	if from := source(e); e.SourceSeq > at.seen[from] {
		at.seen[from] = e.SourceSeq
	}
}

// read reads events from one connection. It returns nil if the server ended the stream regularly.
func (at *cursor) read(body io.Reader, fn func(api.Event) error) *tryError {
	var fromCaller error
	err := readSSE(body, func(id, kind string, data []byte) error {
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
			if fromCaller = fn(e); fromCaller != nil {
				return fromCaller
			}
		}
		if e.Seq > at.after {
			at.advance(e)
		}
		return nil
	})
	switch {
	case errors.Is(err, errStreamEnded):
		return nil
	case fromCaller != nil:
		return &tryError{err: fromCaller}
	case errors.Is(err, bufio.ErrTooLong):
		return &tryError{err: fmt.Errorf("a line of the stream is longer than %d bytes", maxEventLine)}
	case err == nil:
		err = io.ErrUnexpectedEOF
	}
	return &tryError{err: err, retry: true}
}

var errSilent = fmt.Errorf("the server has sent nothing for %v", streamTimeout)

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
