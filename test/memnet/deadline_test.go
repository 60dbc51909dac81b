package memnet_test

import (
	"errors"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/test/memnet"
)

func TestADeadlineThatWasClearedEndsNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := memnet.Listen()
		defer l.Close()
		accepted := make(chan net.Conn)
		go func() { c, _ := l.Accept(); accepted <- c }()
		client, err := memnet.DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server := <-accepted
		for i := range 1000 {
			_ = server.SetReadDeadline(time.Unix(1, 0))
			if i%2 == 0 {
				runtime.Gosched()
			}
			_ = server.SetReadDeadline(time.Time{})
			time.AfterFunc(time.Second, func() { _, _ = client.Write([]byte{1}) })
			if _, err := server.Read(make([]byte, 1)); err != nil {
				t.Fatalf("read %d: %v", i, err)
			}
		}
		_ = server.SetReadDeadline(time.Now().Add(time.Second))
		_, err = server.Read(make([]byte, 1))
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
			t.Errorf("after a real deadline: %v", err)
		}
	})
}
