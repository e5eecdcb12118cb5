package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Statement is what a Txn needs to know of one statement.
type Statement struct {
	// Snapshot is the catalog that the statement was planned with.
	Snapshot *catalog.Snapshot
	Shape    physical.Shape
	By       wire.Authority
	TimeZone string
	// Now is the transaction's time in microseconds since 2000-01-01 UTC.
	Now         int64
	LockTimeout time.Duration // 0: none
	AsOf        uint64        // timestamp to read at; 0: now
	// Key is that of the client's statement, which each evaluation takes a number
	// of; nil: none.
	Key *wire.Idempotency
	// Settled is the outcome of an earlier evaluation, which is the answer.
	Settled *Settled
	// Ahead: the statement reads before its client asks for the rows, and touches
	// nothing. An error of it leaves the transaction as it is.
	Ahead bool
	// C and Memory are those of its execution, for the rows that foreign keys change.
	C      *expr.Ctx
	Memory *exec.Budget
	// Session is wire.ExecuteRequest.Session. Tables may be nil.
	Session uint64
	Tables  Tables
}

// Stmt runs one statement's requests at the shards. It is the statement's
// physical.Remote.
type Stmt struct {
	t      *Txn
	s      Statement
	wg     sync.WaitGroup // of streams
	readTS uint64         // 0: the newest, or not chosen yet
	chosen bool
	stands bool
	reads  int
	ids    rowIDs
	// before is how many statements of the transaction each shard had when this one
	// began: where it had none, there is nothing of its own to see.
	before map[uint32]uint32
	// settling: what is written is the doing of foreign keys.
	settling atomic.Bool

	mu      sync.Mutex
	started int
	running map[int]context.CancelFunc // of reads in the background
	streams []*stream                  // that these fill
	claims  []claims
	waiting int // how many of them have waited for parents already
}

var _ physical.Remote = (*Stmt)(nil)

// Statement begins a statement. Its streams end with Finish.
func (t *Txn) Statement(ctx context.Context, s Statement) (*Stmt, error) {
	if t.Failed() {
		return nil, dberr.New(dberr.InFailedTransaction, "current transaction is aborted, commands ignored until end of transaction block")
	}
	writes := s.Shape.Writes != physical.None || s.Shape.Locks
	if writes && t.readOnly {
		return nil, dberr.New(dberr.ReadOnlyTransaction, "cannot execute the statement in a read-only transaction")
	}
	x := &Stmt{t: t, s: s, before: t.written()}
	t.session.Store(s.Session)
	t.mu.Lock()
	t.user = s.By.User
	t.mu.Unlock()
	if err := t.FixSnapshot(ctx); err != nil {
		return nil, err
	}
	if s.AsOf != 0 {
		x.choose(s.AsOf)
	}
	return x, nil
}

// takeSnapshot fetches the snapshot of a REPEATABLE READ transaction.
func (t *Txn) takeSnapshot(ctx context.Context) error {
	t.mu.Lock()
	have := t.snapshot
	t.mu.Unlock()
	if have != 0 {
		return nil
	}
	ts, err := t.c.oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	t.mu.Lock()
	t.snapshot = ts
	t.mu.Unlock()
	t.c.hold(t, ts)
	return nil
}

// choose fixes the timestamp that the statement's reads see.
func (x *Stmt) choose(ts uint64) {
	x.readTS, x.chosen = ts, true
	x.t.c.hold(x, ts)
}

// at returns the timestamp for a read in parts: the transaction's snapshot, the
// statement's own, or, where one shard answers all of the statement, none.
func (x *Stmt) at(ctx context.Context, parts int) (uint64, error) {
	if x.chosen {
		return x.readTS, nil
	}
	if s := x.t.snapshot; s != 0 {
		return s, nil
	}
	x.reads++
	if parts <= 1 && x.reads == 1 && x.s.Shape.Reads != physical.Many {
		return 0, nil
	}
	ts, err := x.t.c.oracle.Fetch(ctx)
	if err != nil {
		return 0, err
	}
	x.choose(ts)
	return ts, nil
}

func (x *Stmt) request(params []value.Value) *wire.ExecuteRequest {
	by := x.s.By
	by.Upkeep = by.Upkeep || x.settling.Load()
	return &wire.ExecuteRequest{
		Params: params, TimeZone: x.s.TimeZone, Now: x.s.Now, LockTimeoutMS: x.s.LockTimeout.Milliseconds(),
		Session: x.t.session.Load(), By: by,
	}
}

func withOp(req *wire.ExecuteRequest, op plan.Op) *wire.ExecuteRequest {
	req.Op = op
	return req
}

func locks(op plan.Op) bool { return op.About().Class == plan.Locks }

// locked sends a write statement of the transaction to one shard. A shard that
// already has statements of it is asked once: another leader knows nothing of
// them.
func (x *Stmt) locked(ctx context.Context, p *router.Part, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	again := !x.t.begun(p.Shard.ID)
	req.Txn = x.t.enlist(p)
	if again {
		reply, err := x.t.c.router.Send(ctx, p, req, sink)
		return reply, unanswered(err)
	}
	for attempt := 0; ; attempt++ {
		reply, err := x.t.c.router.Try(ctx, &p.Shard, withOp(req, p.Op), sink)
		switch dberr.CodeOf(err) {
		case dberr.Busy, dberr.Overloaded: // the same leader, later
			if backoff.Sleep(ctx, backoff.Delay(attempt, 2*time.Millisecond, 100*time.Millisecond)) {
				continue
			}
		}
		if err != nil && router.Patience(err) {
			err = lost(err)
		}
		return reply, unanswered(err)
	}
}

// Write carries out r at all its shards.
func (x *Stmt) Write(ctx context.Context, r *physical.Request, sink func(*value.Batch) error) (int64, error) {
	parts, err := router.Split(x.s.Snapshot, r.Op, r.VShards)
	if err != nil || len(parts) == 0 {
		return 0, err
	}
	if _, asks := r.Op.(*plan.Claim); asks && x.s.Shape.Parts {
		if err := x.claimNow(ctx); err != nil {
			return 0, err
		}
	}
	if op, empties := r.Op.(*plan.Truncate); empties {
		if err := x.seesAll(ctx, op.Table); err != nil {
			return 0, err
		}
	}
	only := x.t.auto && !x.t.Wrote() &&
		x.s.Shape.Writes == physical.One && x.s.Shape.Reads == physical.None && !x.s.Shape.Locks
	about := r.Op.About()
	only = only && (x.t.level != Serializable || serial(&about))
	unique := x.unique(&about)
	if only && len(parts) == 1 && !(unique && about.Write != nil) || x.s.Settled != nil {
		n, err := x.alone(ctx, &parts[0], r.Params, sink)
		if !errors.Is(err, dberr.Spreads) {
			return n, err
		}
	} else if only && about.Write != nil {
		if n, err := x.insert(ctx, r.Op); !errors.Is(err, dberr.Spreads) {
			return n, err
		}
	}
	if err := x.note(r); err != nil {
		return 0, err
	}
	if unique {
		x.expect(about.Table)
	}
	ts := uint64(0)
	if about.Scans { // what it finds is the statement's snapshot
		if ts, err = x.at(ctx, len(parts)); err != nil {
			return 0, err
		}
	}
	n, err := x.writeParts(ctx, parts, ts, r.Params, sink, unique)
	if err == nil {
		x.t.overwrote(&about, n)
	}
	if err == nil && unique {
		err = x.claimSoon(ctx, &about)
	}
	return n, err
}

// unique tells whether an operation may change keys that more than its shard has to do
// with: those of unique indexes and foreign keys.
func (x *Stmt) unique(a *plan.About) bool {
	c := x.s.Snapshot.Collection(a.Table.ID)
	return c != nil && (c.Referenced || len(c.ForeignKeys) > 0) || c != nil && slices.ContainsFunc(c.Indexes, func(x catalog.Index) bool { return x.Unique })
}

func (x *Stmt) writeParts(ctx context.Context, parts []router.Part, ts uint64, params []value.Value, sink func(*value.Batch) error, unique bool) (affected int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // guards the results, and makes calls of sink one at a time
	one := func(p *router.Part) bool {
		out := sink
		if sink != nil {
			out = func(b *value.Batch) error {
				mu.Lock()
				defer mu.Unlock()
				return sink(b)
			}
		}
		if unique {
			out = x.heed(out)
		}
		n, e := x.writePart(ctx, p, ts, params, out)
		mu.Lock()
		defer mu.Unlock()
		if e != nil {
			if err == nil {
				err = e
				cancel() // the statement has failed: nobody need wait for a lock any more
			}
			return false
		}
		affected += n
		return true
	}
	all := func(parts []router.Part) {
		for i := range parts {
			if !one(&parts[i]) {
				return
			}
		}
	}
	if len(parts) == 1 || x.quick(parts) {
		all(parts)
		return affected, err
	}
	var wg panics.WaitGroup
	for _, parts := range router.ByShard(parts) {
		wg.Go(func() { all(parts) })
	}
	wg.Wait()
	return affected, err
}

// writePart sends a write statement of the transaction to one shard.
func (x *Stmt) writePart(ctx context.Context, p *router.Part, ts uint64, params []value.Value, sink func(*value.Batch) error) (int64, error) {
	req := x.request(params)
	req.ReadTS = ts
	reply, err := x.locked(ctx, p, req, sink)
	if err != nil {
		return 0, err
	}
	x.t.count(p.Shard.ID, reply.VShards)
	if sink != nil && ctx.Err() != nil {
		return 0, ctx.Err() // rows may be missing then
	}
	return reply.Affected, nil
}

// Finish ends the statement, which ended with err or affected so many rows. In
// autocommit it commits what was written; in a block an error leaves the block
// failed. It returns what to report.
func (x *Stmt) Finish(ctx context.Context, affected int64, err error) error {
	x.halt()
	x.t.c.drop(x)
	if err == nil {
		err = x.SettleKeys(ctx)
	}
	if err = x.t.explain(ctx, err); x.t.auto {
		if err != nil {
			return errors.Join(err, x.t.Rollback(ctx))
		}
		x.t.Under(x.s.Key, affected)
		return x.t.Commit(ctx)
	}
	if err == nil || x.s.Ahead && intact(err) {
		return err
	}
	x.t.mu.Lock()
	x.t.failed = true
	keep := x.t.marks > 0 && intact(err)
	x.t.mu.Unlock()
	if keep {
		return err
	}
	// What the block holds goes now, so that nobody waits for a client that has
	// yet to say ROLLBACK.
	return errors.Join(err, x.t.Rollback(ctx))
}

// rowIDs are hidden row IDs in stock.
type rowIDs struct {
	base    int64 // unique, above the vshard's bits
	vshards []uint16
}

// fewRows is up to how many rows are kept together.
const fewRows = 64

// RowIDs fills dst with new hidden row IDs. A fresh timestamp makes them unique,
// once for every vshard.
func (x *Stmt) RowIDs(ctx context.Context, dst []int64) error {
	wide := len(dst) > fewRows
	for i := range dst {
		if len(x.ids.vshards) == 0 {
			if err := x.stock(ctx, wide); err != nil {
				return err
			}
		}
		n := len(x.ids.vshards) - 1
		at := rand.IntN(n + 1)
		dst[i] = x.ids.base | int64(x.ids.vshards[at])
		x.ids.vshards[at] = x.ids.vshards[n]
		x.ids.vshards = x.ids.vshards[:n]
	}
	return nil
}

// stock gets a timestamp and the vshards to combine it with: those of one shard,
// or all.
func (x *Stmt) stock(ctx context.Context, wide bool) error {
	ts, err := x.t.c.oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	first, last := uint16(0), uint16(catalog.VShards-1)
	if !wide {
		x.t.mu.Lock()
		anchored, v := x.t.anchored, x.t.anchor
		x.t.mu.Unlock()
		if !anchored {
			v = uint16(rand.IntN(catalog.VShards))
		}
		if d := x.s.Snapshot.ShardOf(v); d != nil {
			first, last = d.First, d.Last
		}
	}
	x.ids.base = int64(ts/tso.Step) << 10
	x.ids.vshards = slices.Grow(x.ids.vshards[:0], int(last-first)+1)
	for v := int(first); v <= int(last); v++ {
		x.ids.vshards = append(x.ids.vshards, uint16(v))
	}
	return nil
}
