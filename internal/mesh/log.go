package mesh

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"sync/atomic"
)

// bridge returns a logger for memberlist that writes to a slog.Logger. It drops everything once
// closing is set, because memberlist then reports its own closed sockets as errors.
func bridge(to *slog.Logger, closing *atomic.Bool) *log.Logger {
	return log.New(logWriter{to, closing}, "", 0)
}

// logWriter parses memberlist's lines, such as "[WARN] memberlist: text". Its info messages are
// debug messages here.
type logWriter struct {
	log     *slog.Logger
	closing *atomic.Bool
}

func (l logWriter) Write(p []byte) (int, error) {
	if l.closing.Load() {
		return len(p), nil
	}
	text := bytes.TrimSpace(p)
	level := slog.LevelDebug
	for prefix, lv := range map[string]slog.Level{"[ERR] ": slog.LevelWarn,
		"[WARN] ": slog.LevelInfo, "[INFO] ": slog.LevelDebug, "[DEBUG] ": slog.LevelDebug} {
		if rest, ok := bytes.CutPrefix(text, []byte(prefix)); ok {
			text, level = rest, lv
			break
		}
	}
	l.log.Log(context.Background(), level, string(bytes.TrimPrefix(text, []byte("memberlist: "))))
	return len(p), nil
}
