package api

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
)

// node is a minimal storage process: a log, a store, shards and an API, on a filesystem that
// outlives it.
type node struct {
	t       testing.TB
	fs      vfs.FS
	log     *raftlog.Log
	state   *state.Store
	api     *API
	catalog *catalog.Follower
	oracle  *oracle
}

// oracle issues timestamps like the real timestamp oracle.
type oracle struct {
	last atomic.Uint64
	hold atomic.Pointer[func()] // called before each Fetch
}

func (o *oracle) Fetch(context.Context) (uint64, error) {
	if f := o.hold.Load(); f != nil {
		(*f)()
	}
	return o.last.Add(tso.Step), nil
}

// accounts returns the test table, with the columns id int8 primary key, v int8 and s text. It has
// an index on v, and an index on (v, s) that is still being built.
func accounts() *catalog.Collection { return accountsWith(catalog.Backfilling) }

func accountsWith(second catalog.State) *catalog.Collection {
	return &catalog.Collection{
		ID: 20000, Version: 1, Schema: "public", Name: "accounts", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "id", Type: value.Of(value.Int8), NotNull: true, State: catalog.Public},
			{ID: 2, Name: "v", Type: value.Of(value.Int8), State: catalog.Public},
			{ID: 3, Name: "s", Type: value.Of(value.Text), State: catalog.Public},
		},
		NextColumn: 4, PrimaryKey: []uint32{1}, PrimaryKeyName: "accounts_pkey",
		Indexes: []catalog.Index{{
			ID: 20001, Name: "accounts_v", State: catalog.Public,
			Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int8)}},
		}, {
			ID: 20002, Name: "accounts_v_s", State: second,
			Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int8), Desc: true}, {Column: 3, Type: value.Of(value.Text)}},
		}},
	}
}

const shardCount = 4

// start opens the node's shards and waits until each replica is the leader.
func start(t testing.TB, fs vfs.FS, o *oracle, tune func(*shard.Config)) *node {
	t.Helper()
	n, err := open(t, fs, o, tune)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func open(t testing.TB, fs vfs.FS, o *oracle, tune func(*shard.Config)) (*node, error) {
	n := &node{t: t, fs: fs, catalog: &catalog.Follower{}, oracle: o}
	snap := catalog.Edit(catalog.Build(accounts())).SetShards(catalog.EvenShards(shardCount, "n1")).Snapshot(2)
	n.catalog.Put(snap)
	quiet := slog.New(slog.NewTextHandler(io.Discard, nil))
	var err error
	fatal := func(err error) {}
	if n.log, err = raftlog.Open("log", raftlog.Options{FS: fs, SegmentSize: 64 << 10, Logger: quiet, Fatal: fatal}); err != nil {
		return nil, err
	}
	if n.state, err = state.Open("state", state.Options{FS: fs, CacheBytes: 8 << 20, MemTable: 256 << 10, Fatal: fatal}); err != nil {
		return nil, errors.Join(err, n.log.Close())
	}
	n.api = New("n1", nil, n.catalog, 1000)
	detector, tables := locktable.NewDetector(), &engines.Tables{}
	cfg := shard.DefaultConfig()
	if tune != nil {
		tune(&cfg)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	for _, d := range snap.Shards() {
		s, err := shard.Open(d.ID, shard.Options{
			Node: "n1", Epoch: d.Epoch, First: d.First, Last: d.Last, DB: n.state, Log: n.log.Group(uint64(d.ID)),
			Oracle: o, Peers: n.api, Catalog: n.catalog, Tables: tables, Detector: detector,
			Logger: quiet, Metrics: shard.NewMetrics(nil), Fatal: fatal, Config: cfg,
		})
		if err != nil {
			n.abandon()
			return nil, err
		}
		n.api.Add(s)
	}
	for _, s := range n.api.Shards() {
		if err := s.WaitReady(ctx); err != nil {
			n.abandon()
			return nil, err
		}
	}
	return n, nil
}

// stop shuts the node down cleanly.
func (n *node) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.api.Close(ctx); err != nil {
		n.t.Error(err)
	}
	if err := n.state.Close(); err != nil {
		n.t.Error(err)
	}
	if err := n.log.Close(); err != nil {
		n.t.Error(err)
	}
}

func key(id int64) plan.Key {
	k := value.AppendKey(nil, value.NewInt(value.Int8, id), false, false)
	return plan.Key{VShard: catalog.VShard(20000, k), Key: k}
}

func row(id, v int64, s string) plan.Row {
	k := key(id)
	return plan.Row{VShard: k.VShard, Key: k.Key, Tuple: value.AppendTuple(nil, []uint32{1, 2, 3},
		[]value.Value{value.NewInt(value.Int8, id), value.NewInt(value.Int8, v), value.NewText(s)})}
}

var table = plan.Table{ID: 20000, Version: 1}

// source returns a plan.Source that reads all columns of the test table.
func source(filter expr.Expr) plan.Source {
	return plan.Source{Table: table, Columns: []uint32{1, 2, 3},
		Types: []value.Type{value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Text)}, Filter: filter}
}

// plus returns the assignment v = v + n.
func plus(n int64) []plan.Assign {
	r, err := expr.ResolveOperator("+", value.Of(value.Int8), value.Of(value.Int8))
	if err != nil {
		panic(err)
	}
	return []plan.Assign{{Column: 2, Value: &expr.Call{Func: r.Func.ID, Typ: value.Of(value.Int8), Args: []expr.Expr{
		&expr.Column{Index: 1, Typ: value.Of(value.Int8)}, &expr.Const{Value: value.NewInt(value.Int8, n), Typ: value.Of(value.Int8)},
	}}}}
}

// do sends op to the shard that owns a vshard.
func (n *node) do(vshard uint16, op plan.Op, more ...func(*wire.ExecuteRequest)) (*wire.ExecuteReply, [][]value.Value, error) {
	d := n.catalog.Current().ShardOf(vshard)
	req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op, TimeoutMS: 60_000}
	for _, f := range more {
		f(req)
	}
	var rows [][]value.Value
	reply, err := n.api.Execute(context.Background(), req, func(b *value.Batch) error {
		for i := range b.N {
			var r []value.Value
			for _, v := range b.Row(nil, i) {
				r = append(r, v.Clone())
			}
			rows = append(rows, r)
		}
		return nil
	})
	return reply, rows, err
}

func in(txn wire.Txn) func(*wire.ExecuteRequest) {
	return func(r *wire.ExecuteRequest) { r.Txn = txn }
}

func at(ts uint64) func(*wire.ExecuteRequest) {
	return func(r *wire.ExecuteRequest) { r.ReadTS = ts }
}

// get returns a row's v. ok is false if the row does not exist.
func (n *node) get(id int64, more ...func(*wire.ExecuteRequest)) (v int64, ok bool) {
	n.t.Helper()
	k := key(id)
	_, rows, err := n.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, more...)
	if err != nil {
		n.t.Fatalf("get %d: %v", id, err)
	}
	if len(rows) == 0 {
		return 0, false
	}
	return rows[0][1].Int(), true
}

func (n *node) insert(id, v int64) error {
	r := row(id, v, "x")
	_, _, err := n.do(r.VShard, &plan.PointInsert{Write: plan.Write{Table: table, Rows: []plan.Row{r}}})
	return err
}

// add increments column v of a row by the given amount.
func (n *node) add(id, by int64, more ...func(*wire.ExecuteRequest)) error {
	k := key(id)
	_, _, err := n.do(k.VShard, &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(by)}, Keys: []plan.Key{k}}, more...)
	return err
}
