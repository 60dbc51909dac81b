package mesh

import (
	"errors"
	"net"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// create starts memberlist with a transport that limits the connections it accepts, unless it has one.
func create(c *memberlist.Config, pool *connlimit.Pool) (*memberlist.Memberlist, error) {
	if c.Transport != nil {
		return memberlist.Create(c)
	}
	listen := &memberlist.NetTransportConfig{BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: c.Logger}
	sockets, err := memberlist.NewNetTransport(listen)
	for try := 1; err != nil && c.BindPort == 0 && try < 10; try++ { // a free TCP port may be in use for UDP
		sockets, err = memberlist.NewNetTransport(listen)
	}
	if err != nil {
		return nil, err
	}
	t := &limitedTransport{NetTransport: sockets, streams: make(chan net.Conn), closing: make(chan struct{}), closed: make(chan struct{})}
	go t.admit(pool)
	c.Transport, c.BindPort, c.AdvertisePort = t, sockets.GetAutoBindPort(), sockets.GetAutoBindPort()
	list, err := memberlist.Create(c)
	if err != nil {
		return nil, errors.Join(err, t.Shutdown())
	}
	return list, nil
}

type limitedTransport struct {
	*memberlist.NetTransport
	streams         chan net.Conn
	closing, closed chan struct{}
	once            sync.Once
}

func (t *limitedTransport) admit(pool *connlimit.Pool) {
	for {
		select {
		case c := <-t.NetTransport.StreamCh():
			c = pool.Admit(c)
			select {
			case t.streams <- c:
			case <-t.closing:
				_ = c.Close()
			}
		case <-t.closed:
			return
		}
	}
}

// StreamCh implements memberlist.Transport.
func (t *limitedTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. The sockets close only when somebody has taken their last
// connection, so admit ends after them.
func (t *limitedTransport) Shutdown() (err error) {
	t.once.Do(func() {
		close(t.closing)
		err = t.NetTransport.Shutdown()
		close(t.closed)
	})
	return err
}
