package rpcclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// network is a Dialer whose processes a test can make unreachable.
type network struct {
	mu    sync.Mutex
	nodes map[string]*remote
}

// remote is one process.
type remote struct {
	Server
	refuse error // fails calls before they start
	lose   error // replaces the response after a call has run
	calls  int
}

func (n *network) Connected(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nodes[node] != nil
}

type conn struct {
	n    *network
	node string
}

func (n *network) Conn(node string) Conn { return conn{n, node} }

func (c conn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	c.n.mu.Lock()
	r := c.n.nodes[c.node]
	var refuse, lose error
	if r != nil {
		r.calls++
		refuse, lose = r.refuse, r.lose
	}
	c.n.mu.Unlock()
	if r == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "nobody listens")
	}
	if refuse != nil {
		return nil, refuse
	}
	b, err := r.Serve(ctx, m, body, part)
	if e, ok := r.Gateway.(*echo); lose != nil && !(ok && e.declined) {
		return nil, lose
	}
	return b, err
}

func (n *network) cluster(roles ...catalog.Node) *Cluster {
	var f catalog.Follower
	e := catalog.Edit(nil)
	for i := range roles {
		e.PutNode(&roles[i])
	}
	f.Put(e.Snapshot(1))
	return NewCluster("me", nil, nil, n, &f, nil)
}

// echo is a fake gateway that responds with its own name, and begins and ends transaction blocks.
type echo struct {
	Gateway
	name string
	open map[SessionID]uint64 // binding generations with an open block
	keys map[[16]byte]bool    // shared by all gateways
	// declined is set if the gateway did not run the last statement. Only the responses of
	// statements that ran are lost.
	declined bool
}

func (e *echo) Execute(_ context.Context, req *GatewayRequest, sink Sink) (*Result, error) {
	res := &Result{Tag: e.name, TxnStatus: Idle}
	if lane := req.Idempotency.Session; req.Idempotency.Tried() {
		if !e.keys[lane] {
			return nil, dberr.New(dberr.Internal, "asked again for a statement without a key")
		}
	} else if req.Idempotency.Given() {
		e.keys[lane] = true
	}
	if e.declined = strings.Contains(strings.ToLower(req.SQL), "setval(") && req.Expected != wire.AnyEffect; e.declined {
		return &Result{Unexpected: true, TxnStatus: Idle}, nil
	}
	visit := req.Session.Generation
	if v, ok := e.open[req.Session.ID]; ok && v != visit {
		delete(e.open, req.Session.ID)
	}
	switch req.SQL {
	case "BEGIN":
		e.open[req.Session.ID] = visit
	case "COMMIT", "/* x */ COMMIT", "COMMIT -- chain":
		delete(e.open, req.Session.ID)
	case "SELECT rows":
		sink.Columns(nil)
	default:
		if req.Session.Block != NoBlock && e.open[req.Session.ID] != visit {
			res.Err, res.TxnStatus = dberr.New(dberr.SerializationFailure, "lost"), Failed
			return res, nil
		}
	}
	if e.open[req.Session.ID] == visit {
		res.TxnStatus = Open
	}
	return res, nil
}

func (e *echo) Close(_ context.Context, id SessionID) error {
	delete(e.open, id)
	return nil
}

// lastWords is a gateway that executes a statement and then fails, together with all other
// gateways.
type lastWords struct {
	Gateway
	n *network
}

func (g lastWords) Execute(context.Context, *GatewayRequest, Sink) (*Result, error) {
	g.n.mu.Lock()
	defer g.n.mu.Unlock()
	for _, r := range g.n.nodes {
		r.refuse = refused
	}
	return nil, lost
}

// A statement that may have run is reported as having an unknown outcome if no gateway can be
// asked.
func TestNobodyKnowsWhatBecameOfAStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := gatewaysOf("g1", "g2")
		for _, r := range n.nodes {
			r.Gateway = lastWords{n: n}
		}
		_, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: &Session{}, SQL: "INSERT 1"}, nowhere{})
		if code := dberr.CodeOf(err); code != dberr.StatementCompletionUnknown {
			t.Errorf("got %v: %v", code, err)
		}
	})
}

type nowhere struct{ Sink }

func (nowhere) Columns([]Column) error   { return nil }
func (nowhere) Batch(*value.Batch) error { return nil }

func gatewaysOf(names ...string) (*network, *Cluster) {
	n := &network{nodes: map[string]*remote{}}
	keys := map[[16]byte]bool{}
	var all []catalog.Node
	for _, name := range names {
		r := &remote{}
		r.Gateway = &echo{name: name, open: map[SessionID]uint64{}, keys: keys}
		n.nodes[name] = r
		all = append(all, catalog.Node{Name: name, Role: catalog.RoleGateway})
	}
	return n, n.cluster(all...)
}

var (
	refused = dberr.New(dberr.CannotConnectNow, "nobody listens")
	lost    = dberr.New(dberr.ConnectionFailure, "the connection broke")
)

// A transaction block stays at its gateway. A statement outside a block moves to another gateway
// after a failure, if it had not started or is read-only.
func TestSessionsAndGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := gatewaysOf("g1", "g2", "g3")
		gw := c.Gateway()
		s := &Session{ID: SessionID{1}}
		run := func(sql string) (string, dberr.Code) {
			t.Helper()
			res, err := gw.Execute(t.Context(), &GatewayRequest{Session: s, SQL: sql}, nowhere{})
			if err == nil {
				s = &Session{ID: s.ID}
				if res.TxnStatus != Idle {
					s.Block = ExplicitBlock
				}
				err = res.Err
			}
			if err != nil {
				return "", dberr.CodeOf(err)
			}
			return res.Tag, dberr.SuccessfulCompletion
		}
		home, _ := run("BEGIN")
		for range 20 {
			if at, code := run("SELECT 1"); at != home || code != dberr.SuccessfulCompletion {
				t.Fatalf("a statement of the block went to %q: %v", at, code)
			}
		}
		n.nodes[home].refuse = refused
		if _, code := run("INSERT 1"); code != dberr.SerializationFailure {
			t.Fatalf("the block went on without its gateway: %v", code)
		}
		s = &Session{ID: s.ID}
		if at, code := run("INSERT 1"); at == home || code != dberr.SuccessfulCompletion {
			t.Fatalf("at %q: %v", at, code)
		}
		n.nodes[home].refuse = nil // the gateway still has the block that the session has lost
		time.Sleep(2 * avoid)

		for sql, want := range map[string]dberr.Code{
			"SELECT 1":                dberr.SuccessfulCompletion,
			"SELECT rows":             dberr.SerializationFailure, // the client may already have received some rows
			"INSERT 1":                dberr.SuccessfulCompletion, // another gateway resolves the outcome
			"CREATE 1":                dberr.StatementCompletionUnknown,
			"/* a */ SELECT 'setval'": dberr.SuccessfulCompletion,
			"BEGIN":                   dberr.SuccessfulCompletion,
			"START TRANSACTION":       dberr.SuccessfulCompletion,
			"SET a TO 1":              dberr.SuccessfulCompletion,
			"ROLLBACK":                dberr.SuccessfulCompletion,
			"-- a\rMERGE 1":           dberr.SuccessfulCompletion,
			// Other sessions may have allocated sequence values since then.
			"SELECT Setval('s', 1)":        dberr.StatementCompletionUnknown,
			"WITH x AS () SELECT setval()": dberr.StatementCompletionUnknown,
		} {
			s = &Session{ID: s.ID}
			if err := gw.Close(t.Context(), s.ID); err != nil { // BEGIN has left a block open.
				t.Fatal(err)
			}
			at, _ := run("SELECT 1")
			n.nodes[at].lose = lost
			if _, code := run(sql); code != want {
				t.Errorf("%s, whose gateway went away: %v, want %v", sql, code, want)
			}
			n.nodes[at].lose = nil
			clear(n.nodes[at].Gateway.(*echo).open)
			time.Sleep(2 * avoid)
		}
		for sql, want := range map[string]dberr.Code{
			"INSERT 1":         dberr.SerializationFailure,
			"ALTER 1":          dberr.SerializationFailure,
			"COMMIT":           dberr.SuccessfulCompletion,
			"/* x */ COMMIT":   dberr.SuccessfulCompletion,
			"COMMIT -- chain":  dberr.SuccessfulCompletion,
			"COMMIT AND CHAIN": dberr.StatementCompletionUnknown, // no other gateway can continue the chained transaction
			"SELECT for COPY1": dberr.SerializationFailure,
		} {
			if err := gw.Close(t.Context(), SessionID{1}); err != nil {
				t.Fatal(err)
			}
			s = &Session{ID: SessionID{2}}
			at, _ := run("BEGIN")
			n.nodes[at].lose = lost
			if _, code := run(sql); code != want {
				t.Errorf("%s in a block, whose gateway went away: %v, want %v", sql, code, want)
			}
			n.nodes[at].lose = nil
			clear(n.nodes[at].Gateway.(*echo).open)
			time.Sleep(2 * avoid)
		}
		if g := c.gateways; len(g.load) != 0 || len(g.sessions) != 0 {
			t.Errorf("left behind: %v, %v", g.load, g.sessions)
		}
	})
}

// Sessions are spread over the gateways, and an unresponsive gateway is never chosen.
func TestSessionsSpread(t *testing.T) {
	n, c := gatewaysOf("g1", "g2")
	at := map[string]int{}
	for i := range 200 {
		s := &Session{ID: SessionID{byte(i), 7}}
		res, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: s, SQL: "SELECT 1"}, nowhere{})
		if err != nil {
			t.Fatal(err)
		}
		at[res.Tag]++
	}
	if at["g1"] < 50 || at["g2"] < 50 {
		t.Errorf("200 sessions went %v", at)
	}
	n.nodes["g1"].refuse = dberr.New(dberr.Draining, "stopping")
	calls := n.nodes["g1"].calls
	for i := range 200 {
		s := &Session{ID: SessionID{byte(i), 7}}
		res, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: s, SQL: "INSERT 1"}, nowhere{})
		if err != nil || res.Tag != "g2" {
			t.Fatalf("%v, %v", res, err)
		}
	}
	if n := n.nodes["g1"].calls - calls; n > 5 {
		t.Errorf("a gateway that refuses was asked %d times", n)
	}
}

// A draining gateway rejects sessions for which it has no state. Another gateway then reports the
// lost block without delay.
func TestLostBlocksBesideAGatewayThatStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := gatewaysOf("g1", "g2")
		n.nodes["g1"].refuse = dberr.New(dberr.Draining, "stopping")
		for i := range 20 {
			begin := time.Now()
			s := &Session{ID: SessionID{byte(i)}, Block: ExplicitBlock}
			res, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: s, SQL: "COMMIT"}, nowhere{})
			if took := time.Since(begin); err != nil || res.Tag != "g2" || took > time.Second {
				t.Fatalf("%v, %v after %v", res, err, took)
			}
			time.Sleep(2 * avoid)
		}
	})
}

// Each gateway must catch up with the catalog version that an earlier gateway reported.
func TestGatewaysCatchUp(t *testing.T) {
	n, c := gatewaysOf("g1", "g2")
	for i, name := range []string{"g1", "g2"} {
		n.nodes[name].Gateway = &versioned{version: uint64(5 - i)}
	}
	asked := uint64(0)
	for i := range 50 {
		s := &Session{ID: SessionID{byte(i), 9}}
		res, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: s, SQL: "SELECT 1"}, nowhere{})
		if err != nil {
			t.Fatal(err)
		}
		if got := uint64(len(res.Tag)); got < asked {
			t.Fatalf("a gateway was asked for version %d after one had answered with %d", got, asked)
		}
		asked = max(asked, res.Catalog)
	}
	if asked != 5 {
		t.Errorf("the newest version that was seen is %d", asked)
	}
}

// versioned is a fake gateway with a catalog version. The length of its command tag equals the
// version that the request asked for.
type versioned struct {
	Gateway
	version uint64
}

func (v *versioned) Execute(_ context.Context, req *GatewayRequest, _ Sink) (*Result, error) {
	return &Result{Tag: strings.Repeat("x", int(req.Catalog)), TxnStatus: Idle, Catalog: v.version}, nil
}

// The search for a gateway eventually times out.
func TestNoGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := gatewaysOf("g1")
		n.nodes["g1"].refuse = refused
		s := &Session{ID: SessionID{1}}
		_, err := c.Gateway().Execute(t.Context(), &GatewayRequest{Session: s, SQL: "SELECT 1"}, nowhere{})
		if dberr.CodeOf(err) != dberr.CannotConnectNow {
			t.Errorf("got %v", err)
		}
	})
}

// member is a member of the metadata group.
type member struct {
	Membership
	name   string
	leader *atomic.Pointer[string]
	next   *uint64
	lose   error // returned in place of the response to a change
}

func (m *member) Timestamps(context.Context, int, uint64) (uint64, error) {
	if leader := *m.leader.Load(); leader != m.name {
		e := dberr.New(dberr.NotLeader, "not me")
		e.Leader = leader
		return 0, e
	}
	*m.next += 4096
	return *m.next, nil
}

func (m *member) Horizon(ctx context.Context) (uint64, error) { return m.Timestamps(ctx, 1, 0) }

func (m *member) Change(ctx context.Context, _ *catalog.Change) (uint64, error) {
	version, err := m.Timestamps(ctx, 1, 0)
	return version, errors.Join(err, m.lose)
}

// The client finds the leader, also after a leader change. It retries a call that may have run only
// if the call is idempotent.
func TestFindingTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{nodes: map[string]*remote{}}
		var leader atomic.Pointer[string]
		lead := func(name string) { leader.Store(&name) }
		lead("m2")
		next := uint64(0)
		var all []catalog.Node
		for i := range 3 {
			name := fmt.Sprintf("m%d", i+1)
			r := &remote{}
			r.Membership = &member{name: name, leader: &leader, next: &next}
			n.nodes[name] = r
			all = append(all, catalog.Node{Name: name, Role: catalog.RoleMembership})
		}
		m := n.cluster(all...).Membership()
		last := uint64(0)
		for range 10 {
			ts, err := m.Timestamps(t.Context(), 1, 0)
			if err != nil || ts <= last {
				t.Fatalf("%d after %d: %v", ts, last, err)
			}
			last = ts
		}
		if got := n.nodes["m2"].calls; got != 10 {
			t.Errorf("the leader was asked %d times for 10 fetches", got)
		}
		lead("")
		go func() {
			time.Sleep(700 * time.Millisecond)
			lead("m3")
		}()
		if _, err := m.Timestamps(t.Context(), 1, 0); err != nil {
			t.Fatal(err)
		}
		m3 := n.nodes["m3"].Membership.(*member)
		m3.lose = lost
		if _, err := m.Change(t.Context(), &catalog.Change{PutSetting: &catalog.PutSetting{}}); dberr.CodeOf(err) != dberr.ConnectionFailure {
			t.Errorf("a change whose answer was lost: %v", err)
		}
		// The failure of a follower does not make the outcome of a change unknown.
		m3.lose, n.nodes["m1"].lose = nil, lost
		for range 10 {
			if _, err := n.cluster(all...).Membership().Change(t.Context(), &catalog.Change{PutSetting: &catalog.PutSetting{}}); err != nil {
				t.Errorf("a change beside a dead member: %v", err)
			}
		}
		// If no member responds, the error says that nothing was changed.
		for _, r := range n.nodes {
			r.lose = lost
		}
		if _, err := m.Change(t.Context(), &catalog.Change{PutSetting: &catalog.PutSetting{}}); dberr.CodeOf(err) != dberr.LeaderTimeout {
			t.Errorf("a change without members: %v", err)
		}
		for _, r := range n.nodes {
			r.lose = nil
		}
		n.nodes["m3"].refuse = refused
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := m.Timestamps(ctx, 1, 0); err == nil {
			t.Error("timestamps without a leader")
		}
	})
}

// router is a fake gateway that records the shard leaders that are reported to it.
type router struct {
	Gateway
	learned chan *wire.Leaderships
}

func (r router) Learn(l *wire.Leaderships) { r.learned <- l }

// Leadership announcements reach all connected gateways and no other nodes.
func TestAnnounce(t *testing.T) {
	g := router{learned: make(chan *wire.Leaderships, 3)}
	n := &network{nodes: map[string]*remote{"g1": {Server: Server{Gateway: g}}, "g2": {Server: Server{Gateway: g}}, "s1": {}}}
	c := n.cluster(catalog.Node{Name: "g1", Role: catalog.RoleGateway}, catalog.Node{Name: "g2", Role: catalog.RoleGateway},
		catalog.Node{Name: "g3", Role: catalog.RoleGateway}, catalog.Node{Name: "s1", Role: catalog.RoleStorage})
	c.Announce(t.Context(), &wire.Leaderships{Node: "me", Shards: []wire.Leadership{{Shard: 1, Term: 2}}})
	close(g.learned)
	heard := 0
	for l := range g.learned {
		if heard++; l.Node != "me" || len(l.Shards) != 1 || l.Shards[0] != (wire.Leadership{Shard: 1, Term: 2}) {
			t.Errorf("got %+v", l)
		}
	}
	if heard != 2 || n.nodes["s1"].calls != 0 {
		t.Errorf("%d gateways have heard of it, want 2; a storage process was called %d times", heard, n.nodes["s1"].calls)
	}
}
