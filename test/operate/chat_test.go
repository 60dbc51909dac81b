//go:build linux

package operate

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// TestMain also serves as the chat server to which Alertmanager sends critical alerts. It writes what
// it gets to its standard output.
func TestMain(m *testing.M) {
	if os.Getenv("OPERATE_CHAT") == "" {
		os.Exit(m.Run())
	}
	err := http.ListenAndServe(":80", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		fmt.Println(r.URL.Path, string(body), err)
	}))
	fmt.Println(err)
	os.Exit(1)
}

// chat starts the chat server.
func (l *lab) chat(host string) {
	l.t.Helper()
	l.must(os.WriteFile(l.path(host, "bin/chat"), must(os.ReadFile(must(os.Executable()))), 0o755))
	l.service(host, "chat", "root", "/var", "OPERATE_CHAT=yes\n", "chat")
}

// awaitMessage waits until the chat server has got an alert with its link to the runbook.
func (l *lab) awaitMessage(alert, page string) {
	l.t.Helper()
	l.eventually("Alertmanager sends "+alert+" to the chat", time.Minute, func() error {
		log := l.run("ssh monitor sudo journalctl -u chat -n 1000")
		if !strings.Contains(log, "/hooks/tunemesh ") || !strings.Contains(log, `"alertname":"`+alert+`"`) ||
			!strings.Contains(log, "/docs/runbook.md#"+page) {
			return fmt.Errorf("it got %q", log)
		}
		return nil
	})
}
