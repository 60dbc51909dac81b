package connlimit

import (
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
)

// remote is a connection from any address, which loopback does not offer on every system.
type remote struct {
	net.Conn
	from   string
	closed func()
}

func (r remote) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(r.from), 1))
}
func (r remote) Close() error { r.closed(); return nil }

func TestTheGreediestLosesItsOldestConnection(t *testing.T) {
	const a, b, c, d, e = "10.0.0.1 ", "10.0.0.2 ", "10.0.0.3 ", "10.0.0.4 ", "10.0.0.5 "
	// A step opens a connection from an address, or does something to the connection with a number.
	for what, test := range map[string]struct{ steps, closed string }{
		"within the limits":              {a + a + a + b, ""},
		"one address":                    {a + a + a + a + a, "01"},
		"one IPv6 network":               {"2001:db8::1 2001:db8::2 2001:db8::ffff:3 2001:db8::4", "0"},
		"two IPv6 networks":              {"2001:db8::1 2001:db8::2 2001:db8:0:1::1 2001:db8:0:1::2", ""},
		"IPv4 written as IPv6":           {a + a + a + "::ffff:10.0.0.1", "0"},
		"the greediest address":          {a + b + b + c + d, "1"},
		"equally greedy addresses":       {a + b + c + d + e + a, "01"},
		"a busy connection stays":        {a + "hold/0/anna " + a + a + a + a, "1"},
		"idle since its last request":    {a + "hold/0/anna " + a + a + "release/0 " + a + a + a, "120"},
		"another request is still open":  {a + "hold/0/anna hold/0/anna release/0 " + a + a + a + a, "1"},
		"an exempt connection stays":     {a + "exempt/0 hold/0/anna release/0 " + a + a + a + a, "1"},
		"a closed connection makes room": {a + a + a + "hold/2/anna close/2 release/2 " + a, "2"},
		"the greediest caller":           {a + "hold/0/anna " + a + "hold/1/eve " + b + "hold/2/eve " + c + "hold/3/eve", "1"},
	} {
		pool := New(Limits{Idle: 4, IdlePerAddress: 3, Busy: 3}, slog.New(slog.DiscardHandler))
		var conns []net.Conn
		release, closed := map[int]func(){}, ""
		for step := range strings.FieldsSeq(test.steps) {
			words := strings.Split(step, "/")
			if len(words) == 1 {
				n := strconv.Itoa(len(conns))
				conns = append(conns, pool.Admit(remote{from: step, closed: func() { closed += n }}))
				continue
			}
			switch n, _ := strconv.Atoi(words[1]); words[0] {
			case "hold":
				release[n] = Hold(Context(t.Context(), conns[n]), words[2])
			case "release":
				release[n]()
			case "exempt":
				Exempt(conns[n])
			case "close":
				_ = conns[n].Close()
			}
		}
		if closed != test.closed {
			t.Errorf("%s: closed %q, want %q", what, closed, test.closed)
		}
		for _, c := range conns {
			_ = c.Close()
		}
		if n := pool.idle.total + pool.busy.total + len(pool.idle.by) + len(pool.busy.by); n != 0 {
			t.Errorf("%s: the pool still counts connections after all were closed", what)
		}
	}
}
