package host

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/memnet"
	"nodedb.internal/storage-svc/internal/api"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// Pebble's compaction scheduler is global and never stops.
		goleak.IgnoreAnyFunction("github.com/cockroachdb/pebble/v2.(*ConcurrencyLimitScheduler).periodicGranter"))
}

// world holds the storage processes of a test.
type world struct {
	t       testing.TB
	last    atomic.Uint64 // the last timestamp issued
	catalog catalog.Follower
	wires   *memnet.Net

	mu    sync.Mutex
	nodes map[string]*node
}

// node is one storage process.
type node struct {
	w     *world
	name  string
	fs    vfs.FS
	log   *raftlog.Log
	state *state.Store
	api   *api.API
	host  *Host
	stop  context.CancelFunc
	done  chan error
	deaf  context.CancelFunc // stops the delivery of heartbeats
	ears  sync.WaitGroup
	net   *raftnet.Network
}

func (w *world) Fetch(context.Context) (uint64, error) { return w.last.Add(tso.Step), nil }

func (w *world) Membership() rpcclient.Membership { return nil }
func (w *world) Gateway() rpcclient.Gateway       { return nil }
func (w *world) Storage(name string) rpcclient.Storage {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := w.nodes[name]; n != nil {
		return n.api
	}
	return down{}
}

type down struct{}

func (down) Execute(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return nil, dberr.New(dberr.CannotConnectNow, "it is down")
}

// start starts a node from the data on its disk.
func (w *world) start(name string, fs vfs.FS) *node {
	w.t.Helper()
	n := &node{w: w, name: name, fs: fs, done: make(chan error, 1)}
	quiet := slog.New(slog.DiscardHandler)
	fatal := func(err error) { w.t.Errorf("%s: fatal: %v", name, err) }
	var err error
	if n.log, err = raftlog.Open("log", raftlog.Options{FS: fs, SegmentSize: 256 << 10, Logger: quiet, Fatal: fatal}); err != nil {
		w.t.Fatal(err)
	}
	if n.state, err = state.Open("state", state.Options{FS: fs, CacheBytes: 1 << 20, MemTable: 256 << 10, Fatal: fatal}); err != nil {
		w.t.Fatal(err)
	}
	n.net = raftnet.New(raftnet.Config{Node: name, Peers: w.wires.From(name), Logger: quiet})
	w.wires.Serve(name, n.net.Handle)
	n.api = api.New(name, w, &w.catalog, 1000)
	cfg := shard.DefaultConfig()
	cfg.SnapshotBytes, cfg.TrailingBytes = 64<<10, 1<<10
	n.host = New(Config{
		Node: name, Catalog: &w.catalog, API: n.api, Log: n.log, State: n.state, Logger: quiet,
		Every: 20 * time.Millisecond,
		Shard: shard.Options{
			Network: n.net, Oracle: w, Peers: n.api, Catalog: &w.catalog, Tables: &engines.Tables{}, Detector: locktable.NewDetector(),
			Logger: quiet, Metrics: shard.NewMetrics(nil), Fatal: fatal, Config: cfg,
		},
	})
	w.mu.Lock()
	w.nodes[name] = n
	w.mu.Unlock()
	if err := n.host.Open(context.Background()); err != nil {
		w.t.Fatal(err)
	}
	var ctx context.Context
	ctx, n.stop = context.WithCancel(context.Background())
	go func() { n.done <- n.host.Run(ctx) }()
	ears, deaf := context.WithCancel(context.Background())
	n.deaf = deaf
	n.ears.Go(func() {
		w.wires.Beats(ears, name, func(other string, since time.Time) {
			n.net.Observe(raftnet.PeerEvent{Node: other, Unresponsive: !since.IsZero(), Since: since})
		})
	})
	return n
}

func (n *node) close() {
	n.w.mu.Lock()
	delete(n.w.nodes, n.name)
	n.w.mu.Unlock()
	n.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := errors.Join(<-n.done, n.api.Close(ctx), n.state.Close(), n.log.Close()); err != nil {
		n.w.t.Errorf("%s: %v", n.name, err)
	}
	n.w.wires.Serve(n.name, nil)
	n.deaf()
	n.ears.Wait()
	n.net.Close()
}

// await polls a condition for which there is no event.
func (w *world) await(what string, ok func() bool) {
	w.t.Helper()
	for range 60000 {
		if ok() {
			return
		}
		<-time.After(5 * time.Millisecond)
	}
	w.t.Fatalf("never happened: %s", what)
}

// lead makes a node the leader of a shard.
func (w *world) lead(n *node, id uint32) {
	w.t.Helper()
	w.await(n.name+" leads", func() bool {
		if s := n.shard(id); s != nil && s.Group().Leader().Leader != n.name {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_, _ = n.net.Handle(ctx, "test", wire.RaftTimeoutNow, wire.AppendNumber(nil, uint64(id)), nil)
		}
		return n.leads(id) && n.shard(id).Status().Leading
	})
}

func (n *node) shard(id uint32) *shard.Shard {
	for _, s := range n.api.Shards() {
		if s.ID() == id {
			return s
		}
	}
	return nil
}

func (n *node) leads(id uint32) bool { s := n.shard(id); return s != nil && s.Leading() == nil }

// place changes the shard map.
func (w *world) place(f func(*catalog.Shard)) {
	old := w.catalog.Current()
	shards := append([]catalog.Shard(nil), old.Shards()...)
	for i := range shards {
		f(&shards[i])
	}
	w.catalog.Put(catalog.Edit(old).SetShards(shards).Snapshot(old.Version + 1))
}

// write writes rows through the shard's leader.
func (w *world) write(n *node, from, to int64) {
	w.t.Helper()
	for i := from; i < to; i++ {
		k := value.AppendKey(nil, value.NewInt(value.Int8, i), false, false)
		n.again(w.t, func() error {
			_, err := n.api.Execute(context.Background(), &wire.ExecuteRequest{
				Shard: 1, Epoch: 1, TimeoutMS: 10_000,
				Op: &plan.KVPut{Table: plan.Table{ID: 20000, Version: 1}, Key: plan.Key{VShard: 1, Key: k}, Value: make([]byte, 2000)},
			}, nil)
			return err
		})
	}
}

// caughtUp reports whether n has applied as much of shard 1 as another node.
func (n *node) caughtUp(with *node) bool {
	a, b := n.shard(1), with.shard(1)
	return a != nil && b != nil && a.Group().AppliedIndex() == b.Group().AppliedIndex()
}

func (n *node) do(action wire.ShardAction, node string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	_, err := n.api.Shard(ctx, &wire.ShardRequest{Shard: 1, Action: action, Node: node})
	return err
}

// must runs an action on the leader and fails the test on error.
func (n *node) must(t testing.TB, action wire.ShardAction, node string) {
	t.Helper()
	n.again(t, func() error { return n.do(action, node) })
}

// again retries f until the node is the leader. On a busy machine, leadership may move away and
// come back.
func (n *node) again(t testing.TB, f func() error) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
		err := f()
		switch code := dberr.CodeOf(err); {
		case err == nil:
			return
		case code != dberr.NoLeader && code != dberr.NotLeader && code != dberr.StatementCompletionUnknown || time.Now().After(deadline):
			t.Fatal(err)
		}
	}
}

func newWorld(t *testing.T, replicas ...string) *world {
	w := &world{t: t, wires: memnet.New(1), nodes: map[string]*node{}}
	kv := &catalog.Collection{ID: 20000, Version: 1, Schema: "public", Name: "kv", Engine: catalog.KeyValue}
	w.catalog.Put(catalog.Edit(catalog.Build(kv)).SetShards(catalog.EvenShards(1, replicas...)).Snapshot(2))
	return w
}

// A replica moves from n2 to n4 and back. It needs a snapshot, because the log has been truncated.
func TestReplicasFollowTheCatalog(t *testing.T) {
	length.Long(t)
	w := newWorld(t, "n1", "n2", "n3")
	nodes := map[string]*node{}
	for _, name := range []string{"n1", "n2", "n3", "n4"} {
		nodes[name] = w.start(name, vfs.NewMem())
	}
	defer func() {
		for _, n := range nodes {
			n.close()
		}
	}()
	n1, n2, n4 := nodes["n1"], nodes["n2"], nodes["n4"]
	if n4.shard(1) != nil {
		t.Error("n4 hosts a shard that is not placed there")
	}
	w.lead(n1, 1)
	w.write(n1, 0, 100)

	w.place(func(d *catalog.Shard) { d.Learner = "n4" })
	w.await("n4 opens a replica", func() bool { return n4.shard(1) != nil })
	if err := n2.do(wire.ShardAddLearner, "n4"); dberr.CodeOf(err) != dberr.NotLeader {
		t.Errorf("asked of a follower: got %v, want %v", err, dberr.NotLeader)
	}
	n1.must(t, wire.ShardAddLearner, "n4")
	w.await("n4 catches up", func() bool { return n4.caughtUp(n1) })
	n1.must(t, wire.ShardPromote, "n4")
	w.place(func(d *catalog.Shard) { d.Learner, d.Replicas = "", []string{"n1", "n3", "n4"} })
	st, err := n1.api.Shard(context.Background(), &wire.ShardRequest{Shard: 1, Action: wire.ShardStatusOf})
	if err != nil || len(st.Replicas) != 4 || !st.Leading || st.Leader != "n1" || !st.Replicas[3].Voter || !st.Replicas[3].Reached {
		t.Errorf("status: got %+v, %v", st, err)
	}
	if n2.shard(1) == nil {
		t.Error("n2 has removed a replica that its group counts on")
	}
	n1.must(t, wire.ShardRemove, "n2")
	w.await("n2 removes its replica", func() bool {
		a, err := n2.state.Applied(1)
		return n2.shard(1) == nil && err == nil && a == (state.Applied{})
	})
	w.write(n1, 100, 200)

	w.place(func(d *catalog.Shard) { d.Learner = "n2" })
	w.await("n2 opens a replica again", func() bool { return n2.shard(1) != nil })
	n1.must(t, wire.ShardAddLearner, "n2")
	w.await("n2 catches up again", func() bool { return n2.caughtUp(n1) })
	n1.must(t, wire.ShardTransfer, "n3")
	w.await("leadership returns to n1", func() bool { return n1.leads(1) })
}

// A replica that was moved while its node was down is removed after the restart, but not before it
// has left its Raft group.
func TestReplicaThatWasMovedMeanwhile(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	n1, n2, n3 := w.start("n1", vfs.NewMem()), w.start("n2", vfs.NewMem()), w.start("n3", vfs.NewMem())
	defer func() { n1.close(); n2.close() }()
	w.lead(n1, 1)
	w.write(n1, 0, 10)
	w.await("n3 has a state", func() bool { return n3.caughtUp(n1) })
	fs := n3.fs
	n3.close()
	w.place(func(d *catalog.Shard) { d.Replicas = []string{"n1", "n2"} })
	n3 = w.start("n3", fs)
	defer func() { n3.close() }()
	if n3.shard(1) == nil {
		t.Error("the replica was not opened, though its group counts on it")
	}
	n1.must(t, wire.ShardRemove, "n3")
	w.await("n3 removes its replica", func() bool { return n3.shard(1) == nil })
}

// No leader contacts a learner that was removed while its node was down.
func TestAStartDoesNotWaitForAReplicaThatIsElsewhere(t *testing.T) {
	w := newWorld(t, "n1")
	n1, n2 := w.start("n1", vfs.NewMem()), w.start("n2", vfs.NewMem())
	w.lead(n1, 1)
	w.place(func(d *catalog.Shard) { d.Learner = "n2" })
	w.await("n2 opens a replica", func() bool { return n2.shard(1) != nil })
	n1.must(t, wire.ShardAddLearner, "n2")
	w.write(n1, 0, 1)
	w.await("n2 catches up", func() bool { return n2.caughtUp(n1) })
	n2.close()
	n1.must(t, wire.ShardRemove, "n2")
	w.place(func(d *catalog.Shard) { d.Learner = "" })
	n1.close() // so that the replica stays
	n2 = w.start("n2", n2.fs)
	defer n2.close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n2.host.AwaitLeaders(ended, time.Hour); err != nil || n2.shard(1) == nil {
		t.Errorf("got %v, want a replica that startup does not wait for", err)
	}
}

// A process that stopped while removing a replica has dropped the log but not the state, so the
// next process drops the state. State that a split has created, or is creating, has no log either
// but must be kept.
func TestStatesWithoutALogAreRemoved(t *testing.T) {
	w := newWorld(t, "n1")
	at := func(id, parent uint32, first, last uint16, node string) catalog.Shard {
		return catalog.Shard{ID: id, Parent: parent, First: first, Last: last, Epoch: 2, Replicas: []string{node}}
	}
	splitting := at(4, 0, 512, catalog.VShards-1, "n2")
	splitting.Split = &catalog.Split{At: 700, Lower: 5, Upper: 6}
	w.catalog.Put(catalog.Edit(w.catalog.Current()).SetShards([]catalog.Shard{
		at(2, 1, 0, 255, "n1"), at(3, 1, 256, 511, "n2"), splitting, // shard 1 was split
	}).Snapshot(3))

	fs := vfs.NewMem()
	db, err := state.Open("state", state.Options{FS: fs, CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint32(7) {
		applied := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, id+1, mvcc.SysApplied))
		if err := db.Set(applied, state.Founding(2, 1).Append(nil), pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	n := w.start("n1", fs)
	defer n.close()
	var got []uint32
	w.await("states of shards that are elsewhere, or were split, are removed", func() bool {
		got, err = n.state.Shards()
		return err != nil || !slices.Contains(got, 1) && !slices.Contains(got, 3) && !slices.Contains(got, 4)
	})
	if want := []uint32{2, 5, 6, 7}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got the states %v, %v; want %v", got, err, want)
	}
}

// While a node was down, its shard was moved and split, and the children were split again. The
// catalog no longer mentions the replica, which must still be removed to free its space.
func TestReplicaThatNobodyKnowsIsRemoved(t *testing.T) {
	w := newWorld(t, "n1")
	fs := vfs.NewMem()
	n := w.start("n1", fs)
	w.await("n1 leads", func() bool { return n.leads(1) })
	w.write(n, 0, 10)
	n.close()
	shards := catalog.EvenShards(4, "n2")
	for i := range shards {
		shards[i].ID, shards[i].Parent, shards[i].Epoch = uint32(4+i), uint32(2+i/2), 3
	}
	w.catalog.Put(catalog.Edit(w.catalog.Current()).SetShards(shards).Snapshot(3))
	n = w.start("n1", fs)
	defer n.close()
	w.await("nothing is left of the shard", func() bool {
		ids, err := n.state.Shards()
		return err == nil && len(ids) == 0 && !n.host.hasLog(1)
	})
}

// A starting node must not report a replica as absent just because it has not opened it yet. Other
// nodes would then proceed without that replica's data.
func TestStartingNodeDeniesNoReplica(t *testing.T) {
	w := newWorld(t, "n1")
	look := &wire.ShardRequest{Shard: 7, Action: wire.ShardLook}
	starting := api.New("n1", w, &w.catalog, 1)
	if _, err := starting.Shard(t.Context(), look); dberr.CodeOf(err) != dberr.CannotConnectNow {
		t.Errorf("before it has opened its replicas: got %v, want %v", err, dberr.CannotConnectNow)
	}
	n := w.start("n1", vfs.NewMem())
	defer n.close()
	if _, err := n.api.Shard(t.Context(), look); dberr.CodeOf(err) != dberr.NoLeader {
		t.Errorf("afterwards: got %v, want %v", err, dberr.NoLeader)
	}
}

// Before leadership is transferred, open transactions may finish and new ones must wait. This holds
// whether the process is stopping or continues to run.
func TestHandOver(t *testing.T) {
	const patience = 20 * time.Second
	t.Run("the process stops", func(t *testing.T) {
		testHandOver(t, func(ctx context.Context, s *shard.Shard) error { return s.HandOver(ctx, patience) })
	})
	t.Run("another one is to lead", func(t *testing.T) {
		testHandOver(t, func(ctx context.Context, s *shard.Shard) error { return s.Transfer(ctx, "n3", patience) })
	})
}

// A new shard is opened immediately, even while a leadership transfer is waiting for transactions.
func TestNewShardsDoNotWaitForHandOvers(t *testing.T) {
	length.Long(t)
	w := newWorld(t, "n1", "n2", "n3")
	var all []*node
	for _, name := range []string{"n1", "n2", "n3"} {
		n := w.start(name, vfs.NewMem())
		defer n.close()
		all = append(all, n)
	}
	n1 := all[0]
	w.lead(n1, 1)
	w.place(func(d *catalog.Shard) { d.Replicas = []string{"n2", "n1", "n3"} })
	s := n1.shard(1)
	for statement := uint32(1); !s.Draining(); statement++ {
		_, err := n1.api.Execute(t.Context(), &wire.ExecuteRequest{
			Shard: 1, Epoch: 1, TimeoutMS: 10_000, Txn: wire.Txn{ID: plan.TxnID{1}, Primary: 1, Statement: statement, StartTime: 1},
			Op: &plan.KVPut{Table: plan.Table{ID: 20000, Version: 1}, Key: plan.Key{VShard: 1, Key: []byte("k")}, Value: []byte("v")},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(20 * time.Millisecond)
	}
	old := w.catalog.Current()
	next := catalog.Shard{ID: 9, First: 512, Last: catalog.VShards - 1, Epoch: 1, Replicas: []string{"n1"}}
	first := old.Shards()[0]
	first.Last = 511
	w.catalog.Put(catalog.Edit(old).SetShards([]catalog.Shard{first, next}).Snapshot(old.Version + 1))
	w.await("the new shard is opened", func() bool { return n1.shard(9) != nil })
	if !s.Draining() {
		t.Error("the new shard has waited for the transaction")
	}
}

func testHandOver(t *testing.T, handOver func(context.Context, *shard.Shard) error) {
	w := newWorld(t, "n1", "n2", "n3")
	var all []*node
	for _, name := range []string{"n1", "n2", "n3"} {
		n := w.start(name, vfs.NewMem())
		defer n.close()
		all = append(all, n)
	}
	w.lead(all[0], 1)
	s := all[0].shard(1)
	if err := s.WaitReady(context.Background()); err != nil {
		t.Fatal(err)
	}
	put := func(txn plan.TxnID, statement uint32, born time.Time) error {
		_, err := all[0].api.Execute(context.Background(), &wire.ExecuteRequest{
			Shard: 1, Epoch: 1, TimeoutMS: 10_000, Txn: wire.Txn{ID: txn, Primary: 1, Statement: statement, StartTime: born.UnixMicro()},
			Op: &plan.KVPut{Table: plan.Table{ID: 20000, Version: 1}, Key: plan.Key{VShard: 1, Key: []byte{txn[0], byte(statement)}}, Value: []byte("v")},
		}, nil)
		return err
	}
	open, elsewhere, before := plan.TxnID{1}, plan.TxnID{3}, time.Now()
	if err := put(open, 1, before); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- handOver(ctx, s) }()
	w.await("the shard drains", s.Draining)
	if err := put(plan.TxnID{2}, 1, time.Now()); dberr.CodeOf(err) != dberr.Draining {
		t.Errorf("a new transaction: got %v, want %v", err, dberr.Draining)
	}
	if err := put(open, 2, before); err != nil {
		t.Errorf("the open transaction: %v", err)
	}
	if err := put(elsewhere, 1, before); err != nil {
		t.Errorf("a transaction that may be open in another shard: %v", err)
	}
	select {
	case err := <-done:
		t.Fatalf("handed over before the transaction ended: %v", err)
	default:
	}
	for txn, statements := range map[plan.TxnID]uint32{open: 2, elsewhere: 1} {
		_, err := all[0].api.Execute(ctx, &wire.ExecuteRequest{
			Shard: 1, Epoch: 1, TimeoutMS: 10_000, Op: &plan.Commit{Txn: txn, Primary: 1, Statements: statements},
		}, nil)
		if err != nil {
			t.Error(err)
		}
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	if all[0].leads(1) {
		t.Error("n1 still leads")
	}
	w.await("another one leads", func() bool { return all[1].leads(1) || all[2].leads(1) })
}

// A request to a replica of a leaderless shard is redirected to the leader once one is elected.
func TestAwaitLeader(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	n1, n2, n3 := w.start("n1", vfs.NewMem()), w.start("n2", vfs.NewMem()), w.start("n3", vfs.NewMem())
	defer n1.close()
	defer n2.close()
	defer n3.close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	told := make(chan error, 1)
	go func() { told <- n2.shard(1).AwaitLeader(ctx, dberr.New(dberr.NoLeader, "none")) }()
	w.lead(n1, 1)
	if e, _ := dberr.As(<-told); e == nil || e.Code != dberr.NotLeader || e.Leader == "" {
		t.Errorf("got %v, want the name of a leader", e)
	}
}

// A shard accepts transactions again after a failed leadership transfer.
func TestLeadStays(t *testing.T) {
	w := newWorld(t, "n1")
	n := w.start("n1", vfs.NewMem())
	defer n.close()
	w.await("n1 leads", func() bool { return n.leads(1) })
	s := n.shard(1)
	if err := s.Transfer(context.Background(), "n2", shard.TransferGrace); err == nil {
		t.Error("leadership was transferred to a node without a replica")
	}
	if s.Draining() {
		t.Error("the shard still sends transactions away")
	}
}

func TestVanishedDirectoryIsRefused(t *testing.T) {
	dir := t.TempDir()
	m := Marker{Path: filepath.Join(dir, "storage.exists"), Directory: filepath.Join(dir, "storage")}
	if err := m.Check(); err != nil {
		t.Errorf("a new node: %v", err)
	}
	if err := os.MkdirAll(filepath.Join(m.Directory, "log"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Set(), m.Set(), m.Check()); err != nil {
		t.Errorf("the next start: %v", err)
	}
	if err := os.RemoveAll(m.Directory); err != nil {
		t.Fatal(err)
	}
	if err := m.Check(); dberr.CodeOf(err) != dberr.DataCorrupted {
		t.Errorf("without the directory: got %v, want %v", err, dberr.DataCorrupted)
	}
}

// A leader that does not know that it was deposed must not report an unknown transaction as lost,
// because it may have committed.
func TestDeposedLeaderKnowsOfNoCommit(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	var all []*node
	for _, name := range []string{"n1", "n2", "n3"} {
		n := w.start(name, vfs.NewMem())
		defer n.close()
		all = append(all, n)
	}
	w.lead(all[0], 1)
	w.wires.Isolate("n1", "n2", "n3")
	defer w.wires.Heal()
	w.lead(all[1], 1)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	do := func(n *node, statement uint32, op plan.Op, timeout int64) error {
		_, err := n.api.Execute(ctx, &wire.ExecuteRequest{
			Shard: 1, Epoch: 1, TimeoutMS: timeout, Txn: wire.Txn{ID: plan.TxnID{1}, Primary: 1, Statement: statement}, Op: op,
		}, nil)
		return err
	}
	put := &plan.KVPut{Table: plan.Table{ID: 20000, Version: 1}, Key: plan.Key{VShard: 1, Key: []byte("k")}, Value: []byte("v")}
	commit := &plan.Commit{Txn: plan.TxnID{1}, Primary: 1, Statements: 1}
	all[1].again(t, func() error { return do(all[1], 1, put, 10_000) })
	all[1].again(t, func() error { return do(all[1], 0, commit, 10_000) })
	if err := do(all[0], 0, commit, 300); err == nil || dberr.CodeOf(err) == dberr.SerializationFailure {
		t.Errorf("n1 says of a transaction that was committed: %v", err)
	}
}
