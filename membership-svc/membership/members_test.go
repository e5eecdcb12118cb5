package membership_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/memnet"
)

// group is a set of membership processes connected by an in-memory network.
type group struct {
	t       *testing.T
	dir     string
	names   []string // the initial members
	certs   string   // directory of certificates
	cfg     membership.Config
	mu      sync.Mutex
	members map[string]*member
	wires   *memnet.Net
	// directory, if set, replaces the process's Directory.
	directory func(*process.Env) rpcclient.Directory
	options   []membership.Option
}

type member struct {
	*membership.Service
	name string
	p    *process.Process
	net  *raftnet.Network
	// catalog provides the snapshots that the process's other services see.
	catalog *catalog.Follower
}

func newGroup(t *testing.T, cfg membership.Config, names ...string) *group {
	cfg.Password, cfg.InitialMembers = "secret", names
	certs := filepath.Join(t.TempDir(), "certs")
	if err := pki.InitFiles(certs, "test", pki.LocalNames(), time.Now()); err != nil {
		t.Fatal(err)
	}
	g := &group{t: t, dir: t.TempDir(), certs: certs, names: names, cfg: cfg, members: map[string]*member{}, wires: memnet.New(1)}
	t.Cleanup(func() {
		for _, m := range g.all() {
			g.stop(m.name)
		}
	})
	return g
}

func (g *group) all() []*member {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []*member
	for _, m := range g.members {
		all = append(all, m)
	}
	return all
}

// start starts a member; it does not wait until it is ready.
func (g *group) start(name string) *member {
	g.t.Helper()
	m := &member{name: name}
	var register func(context.Context, catalog.Node) error
	if !slices.Contains(g.names, name) {
		register = g.register // It does not know the leader.
	}
	m.net = raftnet.New(raftnet.Config{Node: name, Peers: g.wires.From(name)})
	g.wires.Serve(name, m.net.Handle)
	go g.wires.Beats(g.t.Context(), name, func(other string, since time.Time) {
		m.net.Observe(raftnet.PeerEvent{Node: other, Unresponsive: !since.IsZero(), Since: since})
	})
	m.Service = membership.New(g.cfg, append(slices.Clone(g.options), membership.WithPeers(func(env *process.Env) (membership.Peers, error) {
		m.catalog = env.Catalog()
		return membership.Peers{
			Self:     catalog.Node{Name: name, Role: catalog.RoleMembership, Control: env.ControlAddr(), Epoch: env.Identity().Epoch},
			Network:  m.net,
			Register: register,
			Storage:  storageOf(g, env),
		}, nil
	}))...)
	g.mu.Lock()
	g.members[name] = m
	g.mu.Unlock()
	p, err := process.Start(process.Options{
		Name: name, Node: name, Role: pki.Membership, DataDir: filepath.Join(g.dir, name), Control: "127.0.0.1:0",
		Cluster: &process.Cluster{Certs: g.certs, Transport: "127.0.0.1:0", Advertise: "127.0.0.1"},
	}, m.Service, &storage{})
	if err != nil {
		g.t.Fatal(err)
	}
	m.p = p
	return m
}

// storageOf returns the function through which the members of a group reach storage nodes.
func storageOf(g *group, env *process.Env) func(string) rpcclient.Storage {
	if g.directory == nil {
		return nil
	}
	return g.directory(env).Storage
}

// register sends a registration request to the members, as a starting process would.
func (g *group) register(ctx context.Context, self catalog.Node) error {
	err := errors.New("nobody is there")
	for _, m := range g.all() {
		if err = m.Register(ctx, self); err == nil {
			return nil
		}
	}
	return err
}

// cut partitions a member from the others.
func (g *group) cut(name string) {
	for _, o := range g.all() {
		g.wires.Isolate(name, o.name)
	}
}

// heal removes all partitions.
func (g *group) heal() { g.wires.Heal() }

func (g *group) stop(name string) {
	g.t.Helper()
	g.mu.Lock()
	m := g.members[name]
	delete(g.members, name)
	g.mu.Unlock()
	if err := m.p.Stop(context.Background()); err != nil {
		g.t.Errorf("stop %s: %v", name, err)
	}
	g.wires.Serve(name, nil)
	m.net.Close()
}

func (g *group) ready() {
	g.t.Helper()
	for _, m := range g.all() {
		if err := m.p.Ready(g.t.Context()); err != nil {
			g.t.Fatalf("%s: %v", m.name, err)
		}
	}
}

// leader waits until a member serves requests as the leader. It skips the member named by not.
func (g *group) leader(not ...string) *member {
	g.t.Helper()
	for {
		for _, m := range g.all() {
			if len(not) > 0 && m.name == not[0] {
				continue
			}
			if _, err := m.Timestamps(g.t.Context(), 1, 0); err == nil {
				return m
			}
		}
		select { // No event signals an election to all members.
		case <-time.After(5 * time.Millisecond):
		case <-g.t.Context().Done():
			g.t.Fatal("no member is the leader")
		}
	}
}

func TestThreeMembersAreReadyAndOneLeads(t *testing.T) {
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	v := g.change(&catalog.Change{PutSetting: &catalog.PutSetting{Name: "gc_window", Value: "2h"}})
	for _, m := range g.all() {
		s := snapshot(t, m, v)
		if got, _ := s.Setting("gc_window"); got != "2h0m0s" && got != "2h" {
			t.Errorf("%s: the setting is %q", m.name, got)
		}
		for what, call := range map[string]func() error{
			"Timestamps": func() error { _, err := m.Timestamps(t.Context(), 1, 0); return err },
			"Horizon":    func() error { _, err := m.Horizon(t.Context()); return err },
			"Change":     func() error { _, err := m.Change(t.Context(), create("a")); return err },
		} {
			err := call()
			for errors.Is(err, dberr.NoLeader) || errors.Is(err, dberr.StatementCompletionUnknown) {
				g.leader() // an election is under way
				err = call()
			}
			if err == nil || errors.Is(err, dberr.DuplicateTable) {
				continue // this member is the leader
			}
			if e, ok := dberr.As(err); !ok || e.Code != dberr.NotLeader || e.Leader == m.name || g.members[e.Leader] == nil || e.LeaderTerm == 0 {
				t.Errorf("%s of %s: got %#v, want NotLeader with a leader hint", what, m.name, err)
			}
		}
	}
	// Every process is registered.
	for _, n := range g.names {
		await(t, g.leader(), func(s *catalog.Snapshot) bool {
			n := s.Node(n)
			return n != nil && n.Role == catalog.RoleMembership && n.Control == g.members[n.Name].p.ControlAddr() && n.Epoch == 1
		})
	}
}

// await waits until the member's catalog satisfies ok.
func await(t *testing.T, m rpcclient.Membership, ok func(*catalog.Snapshot) bool) {
	t.Helper()
	watch(t, m, func(s *catalog.Snapshot) error {
		if ok(s) {
			return errEnough
		}
		return nil
	})
}

// Timestamps increase strictly across leader changes. A partitioned leader that does not know it
// was deposed issues none.
func TestTimestampsRiseOverLeaders(t *testing.T) {
	length.Long(t)
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	var last uint64
	fetch := func(m *member) {
		t.Helper()
		for range 50 {
			ts, err := m.Timestamps(t.Context(), 2, 0)
			if unsettled(err) {
				m = g.leader()
				continue
			}
			if err != nil {
				t.Fatalf("%s: %v", m.name, err)
			}
			if ts <= last {
				t.Fatalf("%s issued %d after %d", m.name, ts, last)
			}
			last = ts
		}
	}
	first := g.leader()
	fetch(first)

	g.cut(first.name)
	// Whether or not it still believes that it is the leader, it must not issue a timestamp.
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	asked := make(chan error, 1)
	go func() {
		_, err := first.Timestamps(ctx, 1, 0)
		asked <- err
	}()
	second := g.leader(first.name)
	fetch(second)
	if err := <-asked; err == nil {
		t.Error("a leader without a quorum issued a timestamp")
	}
	if _, err := first.Timestamps(ctx, 1, 0); err == nil {
		t.Error("a deposed leader issued a timestamp")
	}
	g.heal()
	fetch(g.leader())

	third := g.leader()
	g.stop(third.name)
	fetch(g.leader())
	v := g.change(create("a"))
	g.start(third.name)
	g.ready()
	for _, m := range g.all() {
		if snapshot(t, m, v).Lookup("public", "a") == nil {
			t.Errorf("%s lacks the table", m.name)
		}
	}
	await(t, g.leader(), func(s *catalog.Snapshot) bool { return s.Node(third.name).Epoch == 2 })
}

// A member that was removed or partitioned from the leader disconnects its watchers, so they learn
// of new tables from another member.
func TestWatchersLeaveAMemberThatHearsNothing(t *testing.T) {
	length.Long(t)
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3", "m4", "m5")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	for _, n := range g.names { // Watchers find other members in the catalog.
		await(t, g.leader(), func(s *catalog.Snapshot) bool { return s.Node(n) != nil })
	}
	var away []*member
	lead := g.leader()
	for _, m := range g.all() {
		if m != lead && len(away) < 2 {
			away = append(away, m)
		}
	}
	removed, lost := away[0], away[1]
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // Raft's timers take a quarter of this.
	defer cancel()
	follow := func(m *member) <-chan error {
		ended, c := make(chan error, 1), g.control(m)
		go func() { ended <- c.Watch(ctx, 0, func(*catalog.Snapshot) error { return nil }) }()
		return ended
	}
	watches := map[string]<-chan error{"removed": follow(removed), "cut off": follow(lost)}
	err := settled(func() error { return g.leader().RemoveMember(t.Context(), removed.name) })
	if err != nil && !errors.Is(err, dberr.UndefinedObject) { // An earlier attempt may have succeeded.
		t.Fatal(err)
	}
	g.cut(lost.name)
	v := g.change(create("a"))
	for _, m := range away {
		if _, err := m.catalog.AtLeast(ctx, v); err != nil {
			t.Fatalf("%s: %v", m.name, err)
		}
	}
	for what, ended := range watches {
		if err := <-ended; !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("a watch of a member that is %s: got %v", what, err)
		}
	}
	// A partitioned member still serves its catalog, because all members may be partitioned.
	snapshot(t, lost, 1)
}

func TestProcessesAreRegistered(t *testing.T) {
	m, stop := run(t, t.TempDir(), membership.Config{Password: "x"})
	defer stop()
	node := func(f func(*catalog.Node)) catalog.Node {
		n := catalog.Node{Name: "s1", Role: catalog.RoleStorage, Control: "a:1", Transport: "a:2", Epoch: 3, Key: "k"}
		if f != nil {
			f(&n)
		}
		return n
	}
	for i, x := range []struct {
		name string
		n    catalog.Node
		code dberr.Code
	}{
		{"a new one", node(nil), 0},
		{"the same again", node(nil), 0},
		{"no such role", node(func(n *catalog.Node) { n.Role = "king" }), dberr.InvalidParameterValue},
		{"an older epoch", node(func(n *catalog.Node) { n.Epoch = 2 }), dberr.ObjectNotInPrerequisiteState},
		{"another key", node(func(n *catalog.Node) { n.Epoch, n.Key = 9, "other" }), dberr.DuplicateObject},
		{"another role", node(func(n *catalog.Node) { n.Epoch, n.Role = 9, catalog.RoleGateway }), dberr.DuplicateObject},
		{"a new address with a newer epoch", node(func(n *catalog.Node) { n.Epoch, n.Control = 4, "b:1" }), 0},
		{"the previous epoch again", node(nil), dberr.ObjectNotInPrerequisiteState},
	} {
		err := m.Register(t.Context(), x.n)
		if x.code == 0 && err != nil || x.code != 0 && !errors.Is(err, x.code) {
			t.Errorf("%d, %s: got %v", i, x.name, err)
		}
	}
	await(t, m, func(s *catalog.Snapshot) bool { n := s.Node("s1"); return n.Epoch == 4 && n.Control == "b:1" })
}

// The shard map is created when enough storage processes have joined.
func TestShardsArePlacedWhenStorageHasJoined(t *testing.T) {
	g := newGroup(t, membership.Config{InitialShards: 8, Replication: 3, InitialStorageNodes: 3}, "m1")
	m := g.start("m1")
	g.ready()
	for i := range 3 {
		if s := snapshot(t, m, 1); len(s.Shards()) != 0 {
			t.Fatalf("with %d storage processes there are %d shards", i, len(s.Shards()))
		}
		err := m.Register(t.Context(), catalog.Node{Name: fmt.Sprint("s", i), Role: catalog.RoleStorage, Epoch: 1})
		if err != nil {
			t.Fatal(err)
		}
	}
	await(t, m, func(s *catalog.Snapshot) bool { return len(s.Shards()) > 0 })
	replicas, leads := map[string]int{}, map[string]int{}
	for _, sh := range snapshot(t, m, 1).Shards() {
		leads[sh.Replicas[0]]++
		for _, r := range sh.Replicas {
			replicas[r]++
		}
	}
	for i := range 3 {
		if n := fmt.Sprint("s", i); replicas[n] != 8 || leads[n] < 2 || leads[n] > 3 {
			t.Errorf("%s has %d replicas and leads %d", n, replicas[n], leads[n])
		}
	}
}
