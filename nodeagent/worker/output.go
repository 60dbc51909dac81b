package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/spool"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// outputPoll is how often the output is read even if inotify watches it.
const outputPoll = 100 * time.Millisecond

// sendOutput sends the command's output as it grows, until ended is closed and all is sent. Before a
// line that names a checkpoint, it sends the checkpoint, because the agent then uploads it.
func (w *worker) sendOutput(ctx context.Context, path string, ended <-chan struct{}) error {
	f, err := stagefile.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var grew <-chan struct{}
	if watch, err := spool.NewWatch(path); err == nil {
		defer watch.Close()
		grew = watch.Grew()
	}
	tick := time.NewTicker(outputPoll)
	defer tick.Stop()
	buf := make([]byte, remote.PieceSize)
	for at := int64(0); ; {
		over := closed(ended) // before reading: then nothing is added after the last read
		n, err := f.ReadAt(buf, at)
		if err != nil && err != io.EOF {
			return err
		}
		// The agent would have to store every zero of a sparse file.
		if n == len(buf) {
			if err := stagefile.CheckFile(ctx, f); err != nil {
				return fmt.Errorf("standard output: %w", err)
			}
		}
		piece, checkpoint := cut(buf[:n], over)
		if len(piece) > 0 {
			var have remote.Have
			if err := w.agent.call(ctx, http.MethodPost, "output", url.Values{"offset": {strconv.FormatInt(at, 10)}}, piece, &have); err != nil {
				return err
			}
			at = have.Bytes
			continue
		}
		if checkpoint != "" {
			w.log.Info("sending a checkpoint", "checkpoint", checkpoint)
			if err := w.sendCheckpoint(ctx, checkpoint); err != nil {
				return err
			}
			line, _ := firstLine(buf[:n])
			var have remote.Have
			if err := w.agent.call(ctx, http.MethodPost, "output", url.Values{"offset": {strconv.FormatInt(at, 10)}}, line, &have); err != nil {
				return err
			}
			at = have.Bytes
			continue
		}
		if over {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ended:
		case <-grew:
		case <-tick.C:
		}
	}
}

// cut returns the complete lines before the next one that names a checkpoint. If that is the first
// line, it returns the checkpoint's name. At the end, the last line needs no newline.
func cut(data []byte, over bool) (piece []byte, checkpoint string) {
	whole := len(data)
	if !over && whole < remote.PieceSize {
		whole = bytes.LastIndexByte(data, '\n') + 1
	}
	data = data[:whole]
	for at := 0; ; {
		found := bytes.Index(data[at:], []byte(`"checkpoint"`))
		if found < 0 {
			return data, ""
		}
		start := bytes.LastIndexByte(data[:at+found], '\n') + 1
		line, _ := firstLine(data[start:])
		var event struct {
			Checkpoint string `json:"checkpoint"`
		}
		_ = json.Unmarshal(line, &event) // other lines may contain the word too
		if name := event.Checkpoint; name != "" && name != "." && filepath.IsLocal(name) && filepath.Base(name) == name {
			if start > 0 {
				return data[:start], ""
			}
			return nil, name
		}
		at = start + len(line)
	}
}

// firstLine returns the first line with its newline, and the rest.
func firstLine(data []byte) (line, rest []byte) {
	if end := bytes.IndexByte(data, '\n'); end >= 0 {
		return data[:end+1], data[end+1:]
	}
	return data, nil
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
