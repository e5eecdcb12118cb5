package series_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
)

const (
	cpuID = 20000

	timeColumn, regionColumn, hostColumn, usageColumn = 1, 2, 3, 4

	day = int64(24 * time.Hour)
	// today is the leader's time in these tests, because their oracle starts at 2000-01-01.
	today = 946_684_800 * int64(time.Second)
)

var (
	int8Type = value.Of(value.Int8)
	textType = value.Of(value.Text)
)

func cpu() *catalog.Collection {
	return &catalog.Collection{
		ID: cpuID, Version: 1, Schema: "public", Name: "cpu", Engine: catalog.TimeSeries, NextColumn: 5,
		Series: &catalog.SeriesOptions{Slice: 86400, MaxSeries: 1_000_000},
		Columns: []catalog.Column{
			{ID: timeColumn, Name: "time", Type: value.Of(value.Timestamptz), NotNull: true, SeriesRole: catalog.TimeRole, State: catalog.Public},
			{ID: regionColumn, Name: "region", Type: textType, SeriesRole: catalog.TagRole, State: catalog.Public},
			{ID: hostColumn, Name: "host", Type: textType, SeriesRole: catalog.TagRole, State: catalog.Public},
			{ID: usageColumn, Name: "usage", Type: int8Type, State: catalog.Public},
		},
	}
}

// node is a storage process with one replica of each shard, on a disk that forgets what was not synced.
type node struct {
	t       testing.TB
	memory  int64
	disk    *testkit.Disk
	catalog catalog.Follower
	clock   atomic.Uint64
	full    atomic.Bool
	// stallSplit makes the disk appear full once shard 1 has begun to split.
	stallSplit atomic.Bool
	// committed has the commit timestamps that the primary shards of transactions would report.
	committed sync.Map

	log      *raftlog.Log
	db       *state.Store
	runtimes []engines.Runtime
	metrics  *prometheus.Registry
	shards   map[uint32]*shard.Shard
}

func start(t testing.TB, desc *catalog.Collection, memory int64) *node {
	n := &node{t: t, memory: memory, disk: testkit.NewDisk(1)}
	n.catalog.Put(catalog.Edit(catalog.Build(desc)).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
	n.open()
	t.Cleanup(n.close)
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) open() {
	var err error
	n.log, err = raftlog.Open("log", raftlog.Options{FS: n.disk.FS(), SegmentSize: 4 << 20, Logger: slog.New(slog.DiscardHandler), Fatal: n.fatal})
	n.must(err)
	n.db, err = state.Open("state", state.Options{FS: n.disk.FS(), CacheBytes: 32 << 20, MemTable: 4 << 20, Fatal: n.fatal})
	n.must(err)
	n.metrics, n.shards = prometheus.NewRegistry(), map[uint32]*shard.Shard{}
	n.runtimes = engines.NewRuntimes(engine.Config{KeyMemory: 1 << 20, SeriesMemory: n.memory, Metrics: n.metrics})
	for _, d := range n.catalog.Current().Shards() {
		n.openShard(d)
	}
}

func (n *node) openShard(d catalog.Shard) {
	s, err := shard.Open(d.ID, shard.Options{
		Node: "n1", Epoch: d.Epoch, First: d.First, Last: d.Last, Founded: d.Parent != 0, DB: n.db, Log: n.log.Group(uint64(d.ID)),
		Oracle: n, Peers: n, Catalog: &n.catalog, Tables: &engines.Tables{}, Detector: locktable.NewDetector(), Runtimes: n.runtimes,
		Space: n.space, Logger: slog.New(slog.DiscardHandler), Metrics: shard.NewMetrics(nil), Fatal: n.fatal, Config: patientConfig(),
	})
	n.must(err)
	n.shards[d.ID] = s
	n.must(s.WaitReady(n.t.Context()))
}

func patientConfig() shard.Config {
	c := shard.DefaultConfig()
	c.RenewWithin, c.WorkMem = time.Hour, 1<<30
	return c
}

func (n *node) close() {
	for _, s := range n.shards {
		n.must(s.Close(context.Background()))
	}
	if failures := n.metric("maintenance_failures_total"); failures > 0 {
		n.t.Errorf("%d maintenance steps failed", failures)
	}
	n.must(errors.Join(n.db.Abandon(), n.log.Close()))
}

// crash cuts the power and starts the node again.
func (n *node) crash() {
	survived := n.disk.Crash(50)
	n.close()
	n.disk = survived
	n.open()
}

func (n *node) fatal(err error) { n.t.Errorf("fatal: %v", err) }

func (n *node) space() error {
	full := n.full.Load()
	if n.stallSplit.Load() {
		progress, _ := mvcc.GetSystem(n.db, mvcc.AppendSystem(nil, 1, mvcc.SysSplit))
		full = progress != nil
	}
	if full {
		return dberr.New(dberr.DiskFull, "the disk is full")
	}
	return nil
}

func (n *node) Fetch(context.Context) (uint64, error)              { return n.clock.Add(tso.Step), nil }
func (n *node) Resolve(context.Context, plan.Outcome) error        { return nil }
func (n *node) Send(context.Context, uint16, func() plan.Op) error { return nil }

// Inquire answers only those who do not wait, so that the shard's background task resolves nothing.
func (n *node) Inquire(_ context.Context, _ uint16, id plan.TxnID, wait bool) (wire.Outcome, uint64, error) {
	if commit, ok := n.committed.Load(id); ok && !wait {
		return wire.Committed, commit.(uint64), nil
	}
	return wire.NoOutcome, 0, nil
}

func (n *node) metric(name string) int64 {
	families, err := n.metrics.Gather()
	n.must(err)
	for _, f := range families {
		if m := f.GetMetric()[0]; f.GetName() == "nodedb_series_"+name {
			return int64(m.GetCounter().GetValue() + m.GetGauge().GetValue())
		}
	}
	n.t.Fatalf("there is no metric %s", name)
	return 0
}

type option func(*wire.ExecuteRequest)

func keyed(k wire.Idempotency) option { return func(r *wire.ExecuteRequest) { r.Idempotency = k } }

// in makes a write the given statement of a transaction, or lets a read see up to that statement.
func in(txn byte, statement uint32) option {
	return func(r *wire.ExecuteRequest) {
		r.Txn = wire.Txn{ID: plan.TxnID{txn}, StartTime: 1, Statement: statement}
	}
}

// execute sends an operation to every shard, or the series of an ingest to their shards, and adds up the responses.
func (n *node) execute(op plan.Op, options ...option) (affected int64, rows [][]value.Value, err error) {
	for _, d := range n.catalog.Current().Shards() {
		req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op}
		if ingest, ok := op.(*plan.Ingest); ok {
			var owned []int
			for i, tags := range ingest.Rows.Series {
				if v := catalog.SeriesVShard(cpuID, tags); d.First <= v && v <= d.Last {
					owned = append(owned, i)
				}
			}
			req.Op = ingest.Only(owned)
		}
		for _, o := range options {
			o(req)
		}
		reply, err := n.shards[d.ID].Execute(n.t.Context(), req, func(b *value.Batch) error {
			for i := range b.N {
				row := b.Row(nil, i)
				for j := range row {
					row[j] = row[j].Clone()
				}
				rows = append(rows, row)
			}
			return nil
		})
		if err != nil {
			return 0, nil, err
		}
		affected += reply.Affected
	}
	return affected, rows, nil
}

// do executes an operation that must succeed.
func (n *node) do(op plan.Op, options ...option) int64 {
	n.t.Helper()
	affected, _, err := n.execute(op, options...)
	n.must(err)
	return affected
}

func (n *node) wantError(code dberr.Code, op plan.Op, options ...option) error {
	n.t.Helper()
	_, _, err := n.execute(op, options...)
	if err == nil || dberr.CodeOf(err) != code {
		n.t.Fatalf("got %v, want %v", err, code)
	}
	return err
}

type point struct {
	host string
	time int64
}

// points has the usage at each point.
type points map[point]int64

func hostName(i int) string { return fmt.Sprintf("host-%d", i) }

var cpuTable = plan.Table{ID: cpuID, Version: 1}

func ingest(p points) *plan.Ingest {
	b := &series.Batch{Columns: []uint32{usageColumn}, Fields: []value.Vec{value.NewVec(int8Type, len(p))}}
	positions := map[string]int32{}
	for at, usage := range p {
		if _, ok := positions[at.host]; !ok {
			positions[at.host] = int32(len(b.Series))
			b.Series = append(b.Series, series.Tags(series.AppendTag(series.AppendTag(nil, regionColumn, "eu"), hostColumn, at.host)))
		}
		b.SeriesOf, b.Times = append(b.SeriesOf, positions[at.host]), append(b.Times, at.time)
		b.Fields[0].Append(value.NewInt(value.Int8, usage))
	}
	return &plan.Ingest{Table: cpuTable, Rows: b}
}

func cpuSource() plan.Source {
	return plan.Source{
		Table: cpuTable, Columns: []uint32{timeColumn, hostColumn, usageColumn},
		Types: []value.Type{value.Of(value.Timestamptz), textType, int8Type},
	}
}

var everything = plan.SeriesSelection{From: math.MinInt64, To: math.MaxInt64}

func ofHost(host string) plan.SeriesSelection {
	equal, _ := expr.CompareFunc(expr.EQ, textType, textType)
	s := everything
	s.Tags = &expr.Call{Func: equal, Typ: value.Of(value.Bool), Args: []expr.Expr{
		&expr.Column{Index: 1, Typ: textType}, &expr.Const{Value: value.NewText(host), Typ: textType},
	}}
	return s
}

func remove(s plan.SeriesSelection) *plan.SeriesDelete {
	return &plan.SeriesDelete{Source: cpuSource(), SeriesSelection: s}
}

func expire(before int64) *plan.SeriesDelete {
	return &plan.SeriesDelete{Source: plan.Source{Table: cpuTable}, SeriesSelection: plan.SeriesSelection{To: before}, Expire: true}
}

// wantSelected checks that a scan returns each of the points exactly once, and nothing else.
func (n *node) wantSelected(s plan.SeriesSelection, want points, options ...option) {
	n.t.Helper()
	_, rows, err := n.execute(&plan.SeriesScan{Source: cpuSource(), SeriesSelection: s}, options...)
	n.must(err)
	got := points{}
	for _, row := range rows {
		nanos, _ := series.FromSQL(row[0].Int())
		got[point{row[1].Str(), nanos}] = row[2].Int()
	}
	if len(rows) != len(want) || !maps.Equal(got, want) {
		n.t.Fatalf("got %d rows: %.500s\nwant %d rows: %.500s", len(rows), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func (n *node) want(want points, options ...option) {
	n.t.Helper()
	n.wantSelected(everything, want, options...)
}

// keys counts the stored keys of an index of the collection.
func (n *node) keys(index catalog.ID) (count int) {
	for _, d := range n.catalog.Current().Shards() {
		lower, upper := mvcc.IndexSpan(d.ID, cpuID, index, nil, nil)
		it, err := n.db.NewIter(&pebble.IterOptions{LowerBound: mvcc.AppendBare(nil, lower), UpperBound: mvcc.AppendBare(nil, upper)})
		n.must(err)
		for ok := it.First(); ok; ok = it.Next() {
			count++
		}
		n.must(it.Close())
	}
	return count
}

// await polls for a result of background work.
func (n *node) await(what string, done func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.t.Fatalf("timed out waiting until %s", what)
		}
	}
}
