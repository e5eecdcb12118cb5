package listener

import (
	"net"
	"testing"
)

func TestLeastLikely(t *testing.T) {
	type client struct {
		addr              string
		spoke, registered bool
	}
	for _, c := range []struct {
		name    string
		clients []client
		want    uint64
	}{
		{"the oldest", []client{{addr: "10.0.0.1"}, {addr: "10.0.0.1"}}, 0},
		{"not one that has sent a request", []client{{addr: "10.0.0.1", spoke: true}, {addr: "10.0.0.1"}}, 1},
		{"not one with a session", []client{{addr: "10.0.0.1", registered: true}, {addr: "10.0.0.1", spoke: true}}, 1},
		{"from the address with the most connections", []client{{addr: "10.0.0.1"}, {addr: "10.0.0.2", spoke: true}, {addr: "10.0.0.2", spoke: true}}, 1},
		{"a host has many addresses", []client{{addr: "2001:db8::1"}, {addr: "2001:db8:1::1"}, {addr: "2001:db8:1::2"}}, 1},
	} {
		s := &Listener{conns: map[*Conn]struct{}{}}
		for i, k := range c.clients {
			s.conns[&Conn{
				arrival: uint64(i), from: hostPrefix(&net.TCPAddr{IP: net.ParseIP(k.addr)}), sentRequest: k.spoke, registered: k.registered,
			}] = struct{}{}
		}
		if got := s.evictionCandidate().arrival; got != c.want {
			t.Errorf("%s: got client %d, want %d", c.name, got, c.want)
		}
	}
}
