package transport

import (
	"testing"

	"nodedb.internal/services/rpc/wire"
)

// A datagram arrives with the sender's certified name, provided that both ends enable datagrams and
// are already connected.
func TestDatagrams(t *testing.T) {
	m := newMesh(t)
	got := make(chan string, 1000)
	take := func(c *Config) {
		c.Datagram = func(p Peer, b []byte) { got <- p.Node + ":" + string(b) }
	}
	a, b, deaf := m.start("n1", take), m.start("n2", take), m.start("n3")
	if a.Post("n2", []byte("x")) {
		t.Error("posted without a connection")
	}
	for _, n := range []string{"n2", "n3"} {
		if _, err := a.Conn(n).Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	for name, ok := range map[string]bool{
		"too long":                      a.Post("n2", make([]byte, maxDatagram+1)),
		"to a node without datagrams":   a.Post("n3", []byte("x")),
		"from a node without datagrams": deaf.Post("n1", []byte("x")),
		"to a stranger":                 b.Post("n9", []byte("x")),
	} {
		if ok {
			t.Errorf("posted: %s", name)
		}
	}
	long := make([]byte, maxDatagram)
	for arrived := false; !arrived; { // one may be lost
		until(t, "there is room", func() bool { return b.Post("n1", long) })
		select {
		case s := <-got:
			if s != "n2:"+string(long) {
				t.Errorf("got %.20q", s)
			}
			arrived = true
		default:
			until(t, "another is posted", func() bool { return len(got) > 0 || b.Post("n1", long) })
		}
	}
}
