// Package freeport reserves ports for tests that must know a port before its server listens, or that
// restart a server on the same port. All other tests listen on port 0.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// The ports and their locks are below those that the system gives to other sockets (32768 and up).
const first, count = 12000, 10000

// Reserve returns a free port on 127.0.0.1. Until the end of the test, no other test gets it, not even
// in another process, because a listener on a second port serves as its lock.
func Reserve(t testing.TB) int {
	t.Helper()
	var err error
	for range 100 {
		port := first + rand.IntN(count)
		var lock, probe net.Listener
		if lock, err = listen(port + count); err != nil {
			continue
		}
		t.Cleanup(func() { _ = lock.Close() })
		if probe, err = listen(port); err == nil {
			_ = probe.Close()
			return port
		}
	}
	t.Fatalf("no free port from %d to %d: %v", first, first+count-1, err)
	return 0
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}
