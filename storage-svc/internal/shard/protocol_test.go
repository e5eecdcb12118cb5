package shard

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
)

// ticker is a fake oracle whose time the test advances.
type ticker struct{ last atomic.Uint64 }

func (c *ticker) Fetch(context.Context) (uint64, error) { return c.last.Add(tso.Step), nil }

func (c *ticker) pass(d time.Duration) { c.last.Add(uint64(d.Microseconds()) * tso.Step) }

// nobody implements Peers for a shard that has no peers.
type nobody struct{}

func (nobody) Inquire(context.Context, uint16, plan.TxnID, bool) (wire.Outcome, uint64, error) {
	return wire.NoOutcome, 0, dberr.New(dberr.NoLeader, "there is no other shard")
}
func (nobody) Resolve(context.Context, plan.Outcome) error        { return nil }
func (nobody) Send(context.Context, uint16, func() plan.Op) error { return nil }

// only starts a shard that owns all vshards, with a table that has one int8 column.
func only(t *testing.T) (*Shard, *ticker) {
	t.Helper()
	quiet := slog.New(slog.NewTextHandler(io.Discard, nil))
	fatal := func(err error) { t.Error(err) }
	fs := vfs.NewMem()
	log, err := raftlog.Open("log", raftlog.Options{FS: fs, SegmentSize: 256 << 10, Logger: quiet, Fatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	db, err := state.Open("state", state.Options{FS: fs, CacheBytes: 8 << 20, MemTable: 1 << 20, Fatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	rows := &catalog.Collection{
		ID: 20000, Version: 1, Schema: "public", Name: "rows", Engine: catalog.Document,
		Columns:    []catalog.Column{{ID: 1, Name: "id", Type: value.Of(value.Int8), NotNull: true, State: catalog.Public}},
		NextColumn: 2, PrimaryKey: []uint32{1}, PrimaryKeyName: "rows_pkey",
	}
	follower := &catalog.Follower{}
	follower.Put(catalog.Edit(catalog.Build(rows)).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
	d := follower.Current().Shards()[0]
	c := &ticker{}
	c.pass(24 * time.Hour)
	s, err := Open(d.ID, Options{
		Node: "n1", Epoch: d.Epoch, First: d.First, DB: db, Log: log.Group(uint64(d.ID)), Oracle: c, Peers: nobody{},
		Catalog: follower, Tables: &engines.Tables{}, Detector: locktable.NewDetector(), Logger: quiet, Metrics: NewMetrics(nil),
		Fatal: fatal, Config: DefaultConfig(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
		if err := log.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := s.WaitReady(context.Background()); err != nil {
		t.Fatal(err)
	}
	return s, c
}

func insertion(id int64) *plan.PointInsert {
	k := value.AppendKey(nil, value.NewInt(value.Int8, id), false, false)
	return &plan.PointInsert{Write: plan.Write{Table: plan.Table{ID: 20000, Version: 1}, Rows: []plan.Row{{
		VShard: catalog.VShard(20000, k), Key: k, Tuple: value.AppendTuple(nil, []uint32{1}, []value.Value{value.NewInt(value.Int8, id)}),
	}}}}
}

// An abort record is kept for as long as a delayed Decide may arrive, even if the shard has not
// assigned a timestamp for longer than that.
func TestAnAbortIsAsYoungAsItIs(t *testing.T) {
	s, c := only(t)
	ctx := context.Background()
	c.pass(time.Hour)
	id := plan.TxnID{1}
	if _, err := s.records.decide(ctx, s.lead.internalRequest(), &plan.Decide{Txn: id}); err != nil {
		t.Fatal(err)
	}
	if err := s.records.removeExpired(ctx); err != nil {
		t.Fatal(err)
	}
	late, _ := c.Fetch(ctx)
	reply, err := s.records.decide(ctx, s.lead.internalRequest(), &plan.Decide{Txn: id, Commit: late})
	if err != nil {
		t.Fatal(err)
	}
	if reply.Outcome != wire.Aborted {
		t.Fatalf("an aborted transaction is %v after a late Decide", reply.Outcome)
	}
	c.pass(16 * time.Minute)
	if err := s.records.removeExpired(ctx); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	o, _, err := s.records.lookupOutcome(id, 0)
	s.mu.Unlock()
	if err != nil || o != wire.NoOutcome {
		t.Fatalf("the record is still there after 16 minutes: %v, %v", o, err)
	}
}

// Two concurrent Commits of one transaction commit it only once.
func TestCommitTwiceAtOnce(t *testing.T) {
	s, c := only(t)
	ctx := context.Background()
	op := insertion(1)
	txn := wire.Txn{ID: plan.TxnID{1}, Primary: op.Rows[0].VShard, Statement: 1, StartTime: 1}
	req := &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}
	if _, err := s.Execute(ctx, req, nil); err != nil {
		t.Fatal(err)
	}
	tx, _, _, err := s.txns.findCommit(s.lead.internalRequest(), &plan.Commit{Txn: txn.ID, Primary: txn.Primary, Statements: 1})
	if err != nil {
		t.Fatal(err)
	}
	first, err := s.txns.commit(ctx, tx, s.lead.internalRequest())
	if err != nil {
		t.Fatal(err)
	}
	fresh, _ := c.Fetch(ctx)
	second, _, wrote, _, err := s.txns.tryCommit(tx, s.lead.internalRequest(), fresh)
	if err != nil || wrote || second.Outcome != wire.Committed || second.CommitTS != first.CommitTS {
		t.Fatalf("the second Commit: %+v, wrote %v, %v; the first was at %d", second, wrote, err, first.CommitTS)
	}
}

// A failed check counts as a read, so no later write gets a timestamp below it.
func TestAFailedCheckIsARead(t *testing.T) {
	s, c := only(t)
	ctx := context.Background()
	insert := func() error {
		_, err := s.Execute(ctx, &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Op: insertion(1)}, nil)
		return err
	}
	if err := insert(); err != nil {
		t.Fatal(err)
	}
	c.pass(time.Second)
	if err := insert(); dberr.CodeOf(err) != dberr.UniqueViolation {
		t.Fatalf("inserted twice: %v", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := c.last.Load(); s.stamps.maxRead < now {
		t.Fatalf("maxRead is %d after a check at %d", s.stamps.maxRead, now)
	}
}

// deaf implements Peers with one shard that does not respond.
type deaf struct {
	nobody
	vshard uint16
}

func (d deaf) Resolve(_ context.Context, o plan.Outcome) error {
	if o.PreparedVShards[0] == d.vshard {
		return dberr.New(dberr.NoLeader, "nobody leads vshard %d", d.vshard)
	}
	return nil
}

// An unresponsive participant prevents the removal of its own transaction's commit record only.
func TestOneSilentParticipantKeepsOneRecord(t *testing.T) {
	s, c := only(t)
	ctx := t.Context()
	s.opts.Peers = deaf{vshard: 7}
	told, untold := plan.TxnID{1}, plan.TxnID{2}
	for id, participant := range map[plan.TxnID]uint16{told: 8, untold: 7} {
		commit, _ := c.Fetch(ctx)
		if _, err := s.records.decide(ctx, s.lead.internalRequest(), &plan.Decide{Txn: id, Commit: commit, Participants: []uint16{participant}}); err != nil {
			t.Fatal(err)
		}
	}
	c.pass(16 * time.Minute)
	if err := s.records.removeExpired(ctx); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, want := range map[plan.TxnID]wire.Outcome{told: wire.NoOutcome, untold: wire.Committed} {
		if o, _, err := s.records.lookupOutcome(id, 0); err != nil || o != want {
			t.Errorf("the record of %x is %v, want %v: %v", id[:1], o, want, err)
		}
	}
}

// A COMMIT that is rejected because the write queue is full can be retried.
func TestCommitOfABusyShardIsRepeated(t *testing.T) {
	s, _ := only(t)
	op := insertion(1)
	txn := wire.Txn{ID: plan.TxnID{1}, Primary: op.Rows[0].VShard, Statement: 1, StartTime: 1}
	if _, err := s.Execute(t.Context(), &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}, nil); err != nil {
		t.Fatal(err)
	}
	commit := func(waiting int64) error {
		s.mu.Lock()
		s.proposer.queued += waiting
		s.mu.Unlock()
		defer func() {
			s.mu.Lock()
			s.proposer.queued -= waiting
			s.mu.Unlock()
		}()
		_, err := s.txns.commitOp(t.Context(), s.lead.internalRequest(), &plan.Commit{Txn: txn.ID, Primary: txn.Primary, Statements: 1})
		return err
	}
	if err := commit(2 * maxQueued); dberr.CodeOf(err) != dberr.Overloaded {
		t.Fatalf("got %v, want an overload error", err)
	}
	if err := commit(0); err != nil {
		t.Fatal(err)
	}
}

// led is a fake oracle and fake Peers that always redirect to another leader.
type led struct{ nobody }

func (led) refuse() error {
	e := dberr.New(dberr.NotLeader, "it is led by n7")
	e.Leader, e.LeaderTerm = "n7", 9
	return e
}

func (l led) Inquire(context.Context, uint16, plan.TxnID, bool) (wire.Outcome, uint64, error) {
	return wire.NoOutcome, 0, l.refuse()
}

func (l led) Fetch(context.Context) (uint64, error) { return 0, l.refuse() }

// A redirect from another shard or from the metadata group is not passed on as if it concerned this
// shard.
func TestLeadersOfOthersAreNotNamed(t *testing.T) {
	s, c := only(t)
	s.prepareRow(t, 1)
	ts, _ := c.Fetch(t.Context())
	read := s.lead.internalRequest()
	read.ReadTS = ts
	read.Op = &plan.Scan{Source: plan.Source{Table: plan.Table{ID: 20000, Version: 1}, Columns: []uint32{1}, Types: []value.Type{value.Of(value.Int8)}}}
	write := s.lead.internalRequest()
	write.Op = insertion(2)
	s.mu.Lock()
	s.stamps.issued = ts
	s.opts.Peers, s.opts.Oracle = led{}, led{}
	s.mu.Unlock()
	for what, req := range map[string]*wire.ExecuteRequest{"a read of what is undecided": read, "a write": write} {
		_, err := s.Execute(t.Context(), req, func(*value.Batch) error { return nil })
		if e, ok := dberr.As(err); !ok || e.Code != dberr.Busy || e.Leader != "" {
			t.Errorf("%s: got %#v, want %v", what, err, dberr.Busy)
		}
	}
}
