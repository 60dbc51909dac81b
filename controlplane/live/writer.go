package live

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// format is how a stream is encoded.
type format struct {
	lines bool // JSON lines instead of server-sent events
	gzip  bool
}

// frame appends a message to out. JSON lines have no ids.
func (f format) frame(out []byte, id string, data []byte) []byte {
	if f.lines {
		return append(append(out, data...), '\n')
	}
	if id != "" {
		out = append(append(append(out, "id: "...), id...), '\n')
	}
	return append(append(append(out, "data: "...), data...), "\n\n"...)
}

// writer sends each piece of a stream at once, and gives up on a viewer that does not read.
type writer struct {
	format
	w     http.ResponseWriter
	rc    *http.ResponseController
	zip   *gzip.Writer  // nil without compression
	limit time.Duration // timeout of one write
}

// respond sends the headers of a stream, and then what fill writes. From then on, an error can only end
// the stream.
func (h *Hub) respond(ctx context.Context, w http.ResponseWriter, f format, fill func(*writer) error) {
	out := &writer{format: f, w: w, rc: http.NewResponseController(w), limit: h.c.WriteTime}
	header := w.Header()
	header.Set("Content-Type", "text/event-stream")
	if f.lines {
		header.Set("Content-Type", "application/x-ndjson")
	}
	header.Set("Cache-Control", "no-cache, no-transform")
	header.Set("X-Accel-Buffering", "no") // otherwise nginx buffers events
	header.Add("Vary", "Accept-Encoding")
	if f.gzip {
		header.Set("Content-Encoding", "gzip")
		out.zip, _ = gzip.NewWriterLevel(w, gzip.BestSpeed) // fails only for an invalid level
	}
	w.WriteHeader(http.StatusOK)
	if out.comment() != nil {
		return // the viewer is gone
	}
	if err := fill(out); err != nil && ctx.Err() == nil {
		h.c.Log.Debug("a stream ended early", "error", err)
	}
	if f.gzip {
		_ = out.zip.Close()
	}
	_ = out.rc.SetWriteDeadline(time.Time{})
}

// comment shows the viewer that the connection is alive.
func (o *writer) comment() error {
	if o.lines {
		return o.write([]byte("\n"))
	}
	return o.write([]byte(":\n\n"))
}

// notice tells the viewer why the stream ends ("end") or starts again from the beginning ("reset").
// JSON lines have no notices: the end of the body is all that the viewer learns.
func (o *writer) notice(kind, why string) error {
	if o.lines {
		return nil
	}
	data, _ := json.Marshal(map[string]string{"reason": why}) // strings always encode
	return o.write(fmt.Appendf(nil, "event: %s\ndata: %s\n\n", kind, data))
}

func (o *writer) write(p []byte) (err error) {
	if len(p) == 0 {
		return nil
	}
	_ = o.rc.SetWriteDeadline(time.Now().Add(o.limit))
	if o.gzip {
		_, err = o.zip.Write(p)
		err = errors.Join(err, o.zip.Flush())
	} else {
		_, err = o.w.Write(p)
	}
	if err != nil {
		return err
	}
	return o.rc.Flush()
}
