package process

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/schema/catalog"
)

// routedConn is a socket whose route leaves through the interface 192.0.2.7.
type routedConn struct{ net.Conn }

func (routedConn) LocalAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 1} }
func (routedConn) Close() error        { return nil }

func TestStartupWaitsUntilAJoinNameResolves(t *testing.T) {
	var lookups atomic.Int32
	dial := func(context.Context, string, string) (net.Conn, error) {
		if lookups.Add(1) != 3 { // The name also stops resolving again.
			return nil, errors.New("no such host")
		}
		return routedConn{}, nil
	}
	advertised := make(chan catalog.Node, 1)
	service := part{"member", func(env *Env) error {
		if self := env.Self(); self.Transport != "" || self.Control != "" {
			t.Errorf("the process has guessed its addresses: %+v", self)
		}
		// Holding this phase keeps the process from contacting the Join address.
		env.Hold(lifecycle.CatalogOpen, "register", func(ctx context.Context) error {
			advertised <- env.Self()
			<-ctx.Done()
			return ctx.Err()
		})
		return nil
	}}
	p, err := Start(Options{
		DataDir: t.TempDir(), Role: pki.Membership, Control: "127.0.0.1:0",
		Cluster: &Cluster{Certs: initCerts(t), Transport: ":0", Join: []string{"membership-1:7400"}, dial: dial},
	}, service)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop(context.Background())
	self := <-advertised
	for _, addr := range []string{self.Control, self.Transport, p.Advertised()} {
		if !strings.HasPrefix(addr, "192.0.2.7:") {
			t.Errorf("the process advertises %q, want the interface that leads to the member", addr)
		}
	}
}

func TestTransportAddrs(t *testing.T) {
	cfg := Cluster{Transport: ":7401", Join: []string{"a:7400", "b:7400"}, Hosts: map[string]string{"given": "c:9"}}
	member := func(addr string) *catalog.Node { return &catalog.Node{Role: catalog.RoleMembership, Transport: addr} }
	for _, c := range []struct {
		name, node string
		known      *catalog.Node
		searching  bool
		want       []string
	}{
		{"before there is a catalog", "m", nil, true, []string{"m:7401"}},
		{"with a quorum", "m", member("192.0.2.1:5"), false, []string{"192.0.2.1:5"}},
		{"a member that may have moved", "m", member("192.0.2.1:5"), true, []string{"192.0.2.1:5", "a:5", "b:5"}},
		{"a member that advertises a name", "m", member("m:5"), true, []string{"m:5"}},
		{"a storage process", "s", &catalog.Node{Role: catalog.RoleStorage, Transport: "192.0.2.1:5"}, true, []string{"192.0.2.1:5"}},
		{"settings that differ from the catalog", "given", member("m:5"), false, []string{"m:5", "c:9"}},
		{"settings that agree with the catalog", "given", member("c:9"), false, []string{"c:9"}},
	} {
		if got := cfg.transportAddrs(c.node, c.known, c.searching); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
