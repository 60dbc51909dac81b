//go:build unix

package controlplane_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/test/freeport"
)

// openWithFiles starts a server that believes that it may open only so many files. Tests that call it cannot be parallel.
func openWithFiles(t *testing.T, c controlplane.Config, files uint64) *controlplane.Server {
	t.Helper()
	var real syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &real); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: files, Max: real.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &real) }()
	return open(t, c)
}

// The flood comes from the address of an honest client, as behind a NAT or a proxy.
func TestIdleConnectionsCannotUseUpTheServersFiles(t *testing.T) {
	const files, flood = 400, 150
	for _, plain := range []bool{false, true} {
		t.Run(fmt.Sprint("plain HTTP ", plain), func(t *testing.T) {
			c := config(t, t.TempDir())
			c.HTTPAddr, c.GossipAddr = fmt.Sprint("127.0.0.1:", freeport.Reserve(t)), fmt.Sprint("127.0.0.1:", freeport.Reserve(t))
			c.PlainHTTP, c.ElectionTimeout = plain, 100*time.Millisecond
			s := openWithFiles(t, c, files)
			defer s.Close()
			token, err := s.AdminToken()
			if err != nil {
				t.Fatal(err)
			}
			dial := func(address string, secure bool, send string) net.Conn {
				t.Helper()
				conn, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				if secure {
					conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
				}
				if _, err := io.WriteString(conn, send); err != nil {
					t.Fatal(err)
				}
				return conn
			}
			ask := func(path string) (net.Conn, *http.Response) {
				t.Helper()
				conn := dial(c.HTTPAddr, !plain, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+token+"\r\n\r\n")
				resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil || resp.StatusCode != http.StatusOK {
					t.Fatalf("%s: %v %v", path, resp, err)
				}
				return conn, resp
			}
			stream, events := ask("/api/v1/events")
			defer stream.Close()
			var streamEnded atomic.Bool
			go func() { _, _ = io.Copy(io.Discard, events.Body); streamEnded.Store(true) }()

			const slowBody = "POST /api/v1/auth/session HTTP/1.1\r\nHost: localhost\r\n" +
				"Content-Type: application/json\r\nContent-Length: 99\r\n\r\n{"
			floods := map[string]func() net.Conn{
				"after a request": func() net.Conn { return dial(c.HTTPAddr, !plain, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n") },

				"in a request": func() net.Conn { return dial(c.HTTPAddr, !plain, slowBody) },
				"for gossip":   func() net.Conn { return dial(c.GossipAddr, false, "") },
			}
			if plain {
				floods["for Raft"] = func() net.Conn { return dial(c.RaftAddr, false, "") }
			}
			for what, connect := range floods {
				// Gossip and Raft end a silent connection after seconds anyway. The first one, to the API, has two
				// minutes, so its end shows that the others count.
				first, resp := ask("/healthz")
				defer first.Close()
				_, _ = io.Copy(io.Discard, resp.Body)
				var held atomic.Int32
				for range flood {
					conn := connect()
					defer conn.Close()
					held.Add(1)
					go func() { _, _ = io.Copy(io.Discard, conn); held.Add(-1) }()
				}
				deadline := time.Now().Add(20 * time.Second)
				_ = first.SetReadDeadline(deadline)
				if _, err := first.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
					t.Fatalf("the oldest connection stays, although %d are silent %s", flood, what)
				}
				// One address may keep a tenth of the files. While more are open, some of the flood has not been accepted
				// yet, and could push out the next honest connection during its handshake.
				for ; held.Load() > files/10; time.Sleep(5 * time.Millisecond) {
					if time.Now().After(deadline) {
						t.Fatalf("the server holds %d of %d connections that are silent %s", held.Load(), flood, what)
					}
				}
			}
			conn, _ := ask("/api/v1/jobs")
			conn.Close()
			if streamEnded.Load() {
				t.Error("the flood has ended an event stream")
			}
		})
	}
}
