package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/memnet"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
)

// cluster simulates several storage processes that replicate the same shards. Its network can be
// partitioned, and its disks lose unsynced data in a crash.
type cluster struct {
	t      testing.TB
	names  []string
	shards []catalog.Shard
	snap   *catalog.Snapshot
	oracle *oracle
	tune   func(*shard.Config)
	// The metrics are shared by all nodes and survive restarts.
	registry *prometheus.Registry
	metrics  *shard.Metrics
	wires    *memnet.Net // the network of the Raft groups
	space    atomic.Pointer[func() error]

	mu    sync.Mutex
	nodes map[string]*replica // guarded by mu; nil for a node that is down
	disks map[string]*testkit.Disk
	life  map[string]int     // guarded by mu; the incarnation of each node
	cut   map[[2]string]bool // guarded by mu; blocked links as {from, to}
	seed  uint64             // guarded by mu
}

// replica is one storage process.
type replica struct {
	name  string
	log   *raftlog.Log
	state *state.Store
	api   *API
	tasks sync.WaitGroup // the deadlock detection and heartbeat goroutines
	stop  context.CancelFunc
	net   *raftnet.Network
}

// newCluster starts the named nodes. Each shard has a replica on every node.
func newCluster(t testing.TB, shards int, tune func(*shard.Config), names ...string) *cluster {
	t.Helper()
	c := &cluster{
		t: t, names: names, oracle: &oracle{}, tune: tune, shards: catalog.EvenShards(shards, names...),
		nodes: map[string]*replica{}, disks: map[string]*testkit.Disk{}, life: map[string]int{}, cut: map[[2]string]bool{}, seed: 1,
		registry: prometheus.NewRegistry(), wires: memnet.New(1),
	}
	c.wires.Refuse(true)
	c.metrics = shard.NewMetrics(c.registry)
	c.snap = catalog.Edit(catalog.Build(accounts())).SetShards(c.shards).Snapshot(2)
	for i, n := range names {
		c.disks[n] = testkit.NewDisk(uint64(i + 1))
		c.start(n)
	}
	for _, d := range c.shards {
		c.elect(d.ID, names[int(d.ID)%len(names)])
	}
	return c
}

// start starts a node from the data on its disk.
func (c *cluster) start(name string) *replica {
	c.t.Helper()
	r, err := c.open(name, c.disks[name].FS())
	if err != nil {
		c.t.Fatalf("start %s: %v", name, err)
	}
	return r
}

func (c *cluster) open(name string, fs vfs.FS) (*replica, error) {
	r := &replica{name: name}
	quiet := slog.New(slog.DiscardHandler)
	fatal := func(err error) { c.t.Errorf("%s: fatal: %v", name, err) }
	var err error
	if r.log, err = raftlog.Open("log", raftlog.Options{FS: fs, SegmentSize: 256 << 10, Logger: quiet, Fatal: fatal}); err != nil {
		return nil, err
	}
	if r.state, err = state.Open("state", state.Options{FS: fs, CacheBytes: 8 << 20, MemTable: 1 << 20, Fatal: fatal}); err != nil {
		return nil, err
	}
	follower := &catalog.Follower{}
	follower.Put(c.snap)
	r.api = New(name, directory{c, name}, follower, 10_000)
	cfg := shard.DefaultConfig()
	if c.tune != nil {
		c.tune(&cfg)
	}
	r.net = raftnet.New(raftnet.Config{Node: name, Peers: c.wires.From(name), Logger: quiet})
	c.wires.Serve(name, r.net.Handle)
	c.mu.Lock()
	c.nodes[name] = r
	c.life[name]++
	c.mu.Unlock()
	tables, detector := &engines.Tables{}, locktable.NewDetector()
	var ctx context.Context
	ctx, r.stop = context.WithCancel(context.Background())
	r.tasks.Go(func() { _ = r.api.FindDeadlocks(ctx, detector) })
	r.tasks.Go(func() {
		c.wires.Beats(ctx, name, func(other string, since time.Time) {
			r.net.Observe(raftnet.PeerEvent{Node: other, Unresponsive: !since.IsZero(), Since: since})
		})
	})
	for _, d := range c.shards {
		s, err := shard.Open(d.ID, shard.Options{
			Node: name, Epoch: d.Epoch, First: d.First, Last: d.Last, Voters: d.Replicas, Network: r.net,
			DB: r.state, Log: r.log.Group(uint64(d.ID)), Oracle: c.oracle, Peers: r.api, Catalog: follower,
			Tables: tables, Detector: detector, Logger: quiet, Metrics: c.metrics, Fatal: fatal, Config: cfg, Space: c.room,
			SampleThrottle: shard.NewSampleThrottle(),
		})
		if err != nil {
			return nil, err
		}
		r.api.Add(s)
	}
	return r, nil
}

// room returns the simulated disk space error, which applies to all nodes.
func (c *cluster) room() error {
	if f := c.space.Load(); f != nil {
		return (*f)()
	}
	return nil
}

func (c *cluster) node(name string) *replica {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// crash simulates a power failure of a node. Unsynced data may be lost, and none of the node's
// later responses is delivered.
func (c *cluster) crash(name string) {
	c.mu.Lock()
	r := c.nodes[name]
	c.nodes[name] = nil
	c.life[name]++
	c.seed++
	c.mu.Unlock()
	c.wires.Serve(name, nil)
	c.disks[name] = c.disks[name].Crash([]int{0, 50, 100}[c.seed%3])
	r.abandon()
}

func (r *replica) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	r.stop()
	r.tasks.Wait()
	r.api.Close(ctx)
	r.state.Abandon()
	r.log.Close()
	r.net.Close()
}

// stop stops all nodes.
func (c *cluster) stop() {
	for _, n := range c.names {
		c.mu.Lock()
		r := c.nodes[n]
		c.nodes[n] = nil
		c.mu.Unlock()
		if r != nil {
			c.wires.Serve(n, nil)
			r.abandon()
		}
	}
}

// isolate partitions a node from the others, or reconnects it.
func (c *cluster) isolate(name string, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.names {
		c.cut[[2]string{name, n}] = cut && n != name
		c.cut[[2]string{n, name}] = cut && n != name
	}
	if cut {
		c.wires.Isolate(name, c.names...)
	} else {
		c.wires.Heal()
	}
}

func (c *cluster) heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = map[[2]string]bool{}
	c.wires.Heal()
}

// kick makes a replica start an election immediately.
func (c *cluster) kick(id uint32, name string) {
	r := c.node(name)
	if r == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, _ = r.net.Handle(ctx, name, wire.RaftTimeoutNow, wire.AppendNumber(nil, uint64(id)), nil)
}

// shard returns a node's replica of a shard, or nil while the node is down.
func (c *cluster) shard(id uint32, name string) *shard.Shard {
	r := c.node(name)
	if r == nil {
		return nil
	}
	for _, s := range r.api.Shards() {
		if s.ID() == id {
			return s
		}
	}
	return nil
}

// leader returns the replica that considers itself the shard's leader in the highest term.
func (c *cluster) leader(id uint32) string {
	name, highest := "", uint64(0)
	for _, n := range c.names {
		if s := c.shard(id, n); s != nil {
			if leading, term := s.Group().Leadership(); leading && term > highest {
				name, highest = n, term
			}
		}
	}
	return name
}

// elect makes a node the leader of a shard, and waits until it serves requests.
func (c *cluster) elect(id uint32, name string) {
	c.t.Helper()
	deadline := time.Now().Add(5 * time.Minute)
	for {
		c.kick(id, name)
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		err := c.shard(id, name).WaitReady(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("%s does not lead shard %d: %v", name, id, err)
		}
	}
}

// directory is one node's view of the other nodes.
type directory struct {
	c    *cluster
	from string // empty for clients, which are never partitioned
}

func (d directory) Membership() rpcclient.Membership { return nil }
func (d directory) Gateway() rpcclient.Gateway       { return nil }
func (d directory) Storage(node string) rpcclient.Storage {
	return remote{d, node}
}

type remote struct {
	d  directory
	to string
}

// Execute sends a request to a node. A partition or a crash loses the request or its response.
func (r remote) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	c := r.d.c
	life := func() (int, bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.life[r.to], c.nodes[r.to] != nil && (r.d.from == "" || !c.cut[[2]string{r.d.from, r.to}] && !c.cut[[2]string{r.to, r.d.from}])
	}
	before, ok := life()
	n := c.node(r.to)
	if !ok || n == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "%s is not reached", r.to)
	}
	reply, err := n.api.Execute(ctx, req, sink)
	if after, ok := life(); !ok || before != after {
		return nil, dberr.New(dberr.ConnectionFailure, "the connection to %s was lost", r.to)
	}
	return reply, err
}

func (r remote) Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error) {
	if n := r.d.c.node(r.to); n != nil {
		return n.api.Shard(ctx, req)
	}
	return nil, dberr.New(dberr.CannotConnectNow, "%s is not reached", r.to)
}

func (r remote) Waits(ctx context.Context, w *wire.LockWaits) (wire.LockVictims, error) {
	if n := r.d.c.node(r.to); n != nil {
		return n.api.Waits(ctx, w)
	}
	return nil, dberr.New(dberr.CannotConnectNow, "%s is not reached", r.to)
}

// client sends requests to the current leader.
type client struct {
	c       *cluster
	leaders leaders
}

var errGaveUp = errors.New("no answer in time")

// do sends op to the leader of a vshard's shard, and retries while that is safe. If keyed is true,
// it also retries after an unknown outcome. The error is nil, an error of the operation itself, or
// one whose safety is Unknown.
func (cl *client) do(vshard uint16, op plan.Op, keyed bool, more ...func(*wire.ExecuteRequest)) (*wire.ExecuteReply, [][]value.Value, error) {
	d := cl.c.snap.ShardOf(vshard)
	deadline := time.Now().Add(5 * time.Minute)
	for attempt := 0; ; attempt++ {
		node := cl.leaders.chooseReplica(d, "", attempt)
		req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op, TimeoutMS: 5_000}
		for _, f := range more {
			f(req)
		}
		var rows [][]value.Value
		reply, err := directory{cl.c, ""}.Storage(node).Execute(context.Background(), req, func(b *value.Batch) error {
			for i := range b.N {
				var r []value.Value
				for _, v := range b.Row(nil, i) {
					r = append(r, v.Clone())
				}
				rows = append(rows, r)
			}
			return nil
		})
		if err == nil {
			cl.leaders.recordLeader(d.ID, node, reply.Term)
			return reply, rows, nil
		}
		hinted := cl.leaders.recordRefusal(d.ID, node, err)
		safety := dberr.CodeOf(err).Safety()
		ended := errors.Is(err, context.DeadlineExceeded) && safety != dberr.Unknown // a read, or a write not yet sent
		if safety != dberr.Safe && !ended && !(keyed && safety == dberr.Unknown) {
			return nil, nil, err
		}
		if time.Now().After(deadline) {
			return nil, nil, fmt.Errorf("%w: %w; %s", errGaveUp, err, cl.c.state(d.ID))
		}
		if !hinted {
			<-time.After(10 * time.Millisecond)
		}
	}
}

// state describes the status of a shard's replicas.
func (c *cluster) state(id uint32) string {
	var b strings.Builder
	for _, n := range c.names {
		if s := c.shard(id, n); s != nil {
			leading, term := s.Group().Leadership()
			fmt.Fprintf(&b, "%s: raft leads %v in term %d; %+v; %+v\n", n, leading, term, *s.Status(), s.Group().Status())
		}
	}
	return b.String()
}

// agree waits until all replicas of every shard have the same applied index.
func (c *cluster) agree() {
	c.t.Helper()
	deadline := time.Now().Add(5 * time.Minute)
	for _, d := range c.shards {
		for {
			var at []uint64
			for _, n := range c.names {
				at = append(at, c.shard(d.ID, n).Group().AppliedIndex())
			}
			if slices.Min(at) == slices.Max(at) && at[0] > 0 {
				break
			}
			if time.Now().After(deadline) {
				c.t.Fatalf("the replicas of shard %d have the applied indexes %v", d.ID, at)
			}
			<-time.After(10 * time.Millisecond)
		}
	}
}

// await waits until a condition is true.
func (c *cluster) await(what string, so func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !so(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out waiting until %s; the first shard:\n%s", what, c.state(c.shards[0].ID))
		}
	}
}

// truncate removes all of the leader's current entries from the log of every running replica.
// Leadership may change under load, and a returning replica must need a snapshot regardless of
// which replica is then the leader.
func (c *cluster) truncate(id uint32, leader string) {
	c.t.Helper()
	last, _ := c.node(leader).log.Group(uint64(id)).LastIndex()
	for _, name := range c.names {
		if s := c.shard(id, name); s != nil {
			c.await(name+" has truncated its log", func() bool {
				if err := s.Group().Snapshot(c.t.Context()); err != nil {
					c.t.Fatal(err)
				}
				first, _ := c.node(name).log.Group(uint64(id)).FirstIndex()
				return first == 0 || first >= last
			})
		}
	}
}

// counted returns the value of a shard counter.
func (c *cluster) counted(name string) float64 {
	families, err := c.registry.Gather()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "nodedb_shard_"+name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	c.t.Fatalf("there is no counter %s", name)
	return 0
}

// contents returns a digest of everything that a replica stores.
func contents(t testing.TB, s *state.Store, id uint32) string {
	t.Helper()
	lower, upper := mvcc.ShardSpan(id)
	it, err := s.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	h := sha256.New()
	n := 0
	for ok := it.First(); ok; ok = it.Next() {
		fmt.Fprintf(h, "%x %x\n", it.Key(), it.Value())
		n++
	}
	if err := it.Error(); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d keys, %x", n, h.Sum(nil))
}
