package raftgroup

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/pkitest"
	"nodedb.internal/services/testkit/quictest"
)

// quicNode is a process whose groups communicate over QUIC.
type quicNode struct {
	replica
	endpoint *transport.Endpoint
	stop     func()
}

func quicNodes(t *testing.T, names ...string) []*quicNode {
	t.Helper()
	ca := pkitest.CA(t)
	var mu sync.Mutex
	addrs := map[string]string{}
	resolve := func(node string) string { mu.Lock(); defer mu.Unlock(); return addrs[node] }
	var all []*quicNode
	for _, name := range names {
		n := &quicNode{replica: replica{name: name, log: openLog(t, t.TempDir()), fsm: &restores{}}}
		var err error
		n.endpoint, err = transport.Listen(transport.Config{
			Addr: "127.0.0.1:0", Node: name, Role: "storage", Epoch: 1, Resolve: resolve, Credentials: quictest.Credentials(t, ca, name),
		})
		if err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		addrs[name] = n.endpoint.Addr().String()
		mu.Unlock()
		n.net = raftnet.New(raftnet.Config{Node: name, Peers: n.endpoint})
		n.endpoint.Handle(func(ctx context.Context, p transport.Peer, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
			return n.net.Handle(ctx, p.Node, m, body, part)
		})
		n.watch()
		all = append(all, n)
	}
	for _, n := range all {
		n.endpoint.KeepConnected(names)
	}
	return all
}

// watch reports unresponsive peers to the network.
func (n *quicNode) watch() {
	ctx, cancel := context.WithCancel(context.Background())
	pulses := n.endpoint.WatchPeers(500 * time.Millisecond)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			p, err := pulses.Next(ctx)
			if err != nil {
				return
			}
			n.net.Observe(raftnet.PeerEvent{Node: p.Node, Unresponsive: p.Unresponsive > 0, Since: time.Now().Add(-p.Unresponsive)})
		}
	}()
	n.stop = func() {
		cancel()
		<-done
		pulses.Close()
	}
}

func (n *quicNode) close(t *testing.T) {
	t.Helper()
	n.stop()
	shutdown(t, n.group)
	n.net.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.endpoint.Close(ctx); err != nil {
		t.Error(err)
	}
	if err := n.log.Close(); err != nil {
		t.Error(err)
	}
}

// The test runs a group over QUIC. It covers small and large entries, reads, a member that needs a
// snapshot, and the death of the leader's process.
func TestGroupOverQUIC(t *testing.T) {
	all := quicNodes(t, "n1", "n2", "n3", "n4")
	for _, n := range all[:3] {
		n.start(t, "n1", "n2", "n3")
	}
	all[0].lead(t)
	g := all[0].group
	for i := range uint64(100) {
		propose(t, g, i)
	}
	long := append(add(1000), bytes.Repeat([]byte("x"), 3<<20)...)
	if limit := g.cfg.Log.Log().MaxEntry(); len(long) > limit {
		long = long[:limit]
	}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if _, _, err := g.Propose(long).Wait(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	want := uint64(99*100/2 + 8*1000)
	agreed := func(ns []*quicNode) bool {
		for _, n := range ns {
			if sum, _ := n.fsm.total(); sum != want {
				return false
			}
		}
		return true
	}
	await(t, "all have all", func() bool { return agreed(all[:3]) })

	// The log is truncated, and a fourth member joins.
	if err := g.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	j, err := Start(Config{ID: 1, Node: "n4", Log: all[3].log.Group(1), FSM: all[3].fsm, Network: all[3].net, Join: true})
	if err != nil {
		t.Fatal(err)
	}
	all[3].group = j
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	if err := g.AddLearner(ctx, "n4"); err != nil {
		t.Fatal(err)
	}
	if err := g.Promote(ctx, "n4"); err != nil {
		t.Fatalf("%v; %+v", err, g.Status())
	}
	await(t, "the fourth has all", func() bool { return agreed(all) })

	// The process of the leader dies.
	all[0].stop()
	began := time.Now()
	endpointCtx, end := context.WithTimeout(context.Background(), 10*time.Second)
	defer end()
	if err := all[0].endpoint.Close(endpointCtx); err != nil {
		t.Error(err)
	}
	var next *quicNode
	await(t, "another leads", func() bool {
		for _, n := range all[1:] {
			if leading, _ := n.group.Leadership(); leading {
				next = n
				return true
			}
		}
		return false
	})
	t.Logf("%s leads after %v", next.name, time.Since(began))
	propose(t, next.group, 5)
	want += 5
	await(t, "the others follow", func() bool { return agreed(all[1:]) })
	await(t, "a read is confirmed", func() bool { return next.group.Confirm(ctx) == nil })
	all[0].stop = func() {}
	for _, n := range all { // close all at once, or the last would lead without a quorum
		wg.Go(func() { n.close(t) })
	}
	wg.Wait()
}
