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

// Statement holds the properties of one statement that a Txn needs.
type Statement struct {
	// Snapshot is the catalog snapshot that the statement was planned with.
	Snapshot *catalog.Snapshot
	Shape    physical.Shape
	By       wire.Principal
	TimeZone string
	// Now is the transaction's timestamp in microseconds since 2000-01-01 UTC.
	Now         int64
	LockTimeout time.Duration // 0 means no limit
	AsOf        uint64        // timestamp to read at; 0 means now
	// Key is the idempotency key of the client's statement, or nil. Each evaluation uses the next
	// sequence number.
	Key *wire.Idempotency
	// Resolved is the outcome of an earlier attempt. If it is set, it is replayed as the response.
	Resolved *ResolvedOutcome
	// ReadAhead is set if the statement reads before its client asks for the rows, and neither writes
	// nor locks. Its errors do not fail the transaction.
	ReadAhead bool
	// Encloses is set if other statements of the transaction may write while this one's rows are
	// being read.
	Encloses bool
	// Passive is set for a statement of a STABLE function, which only reads. Finish leaves the
	// transaction alone, because that is the task of the calling statement. Within is that statement,
	// whose timestamp and view of the transaction's writes this one shares. It may be nil.
	Passive bool
	Within  *Stmt
	// C and Memory are the statement's evaluation context and memory budget. Referential actions use
	// them.
	C      *expr.Ctx
	Memory *exec.Budget
	// Nesting is the statement's physical.Execution.Nesting. Replica is set if session_replication_role
	// is replica. Referential actions use both to fire triggers.
	Nesting *physical.Nesting
	Replica bool
	// Session identifies the statement's session, and is sent as wire.ExecuteRequest.Session. Tables
	// may be nil.
	Session uint64
	Tables  Tables
}

// Stmt executes one statement's requests on the shards. It implements physical.Remote.
type Stmt struct {
	t      *Txn
	s      Statement
	wg     sync.WaitGroup // waits for the background reads
	readTS uint64         // 0 means the newest state, or not chosen yet
	chosen bool
	stands bool
	reads  int
	ids    rowIDs
	// before is the number of the transaction's statements that each shard had executed when this
	// one began. On a shard with none, there are no own writes to see.
	before map[uint32]uint32
	// settling is set while the requests enforce constraints and do not come from the statement
	// itself.
	settling atomic.Bool

	mu      sync.Mutex
	started int
	running map[int]context.CancelFunc // cancel the background reads
	streams []*stream                  // filled by the background reads
	claims  []claims
	waiting int // number of keys in claims that were postponed because their parent is missing
}

var _ physical.Remote = (*Stmt)(nil)

// SeesLatestCommits reports whether the statement sees what a new statement of another session would
// see: no uncommitted writes, and no older snapshot.
func (x *Stmt) SeesLatestCommits() bool {
	return len(x.t.statementCounts()) == 0 && x.s.AsOf == 0 && x.s.Within == nil && (x.t.auto || x.t.Snapshot() == 0)
}

// Statement begins a statement. The caller must call Finish, which also ends its streams.
func (t *Txn) Statement(ctx context.Context, s Statement) (*Stmt, error) {
	if t.Failed() {
		return nil, dberr.New(dberr.InFailedTransaction, "current transaction is aborted, commands ignored until end of transaction block")
	}
	writes := s.Shape.Writes != physical.None || s.Shape.Locks
	if writes && t.readOnly {
		return nil, dberr.New(dberr.ReadOnlyTransaction, "cannot execute the statement in a read-only transaction")
	}
	x := &Stmt{t: t, s: s, before: t.statementCounts()}
	t.session.Store(s.Session)
	t.mu.Lock()
	t.user = s.By.User
	t.mu.Unlock()
	if err := t.FixSnapshot(ctx); err != nil {
		return nil, err
	}
	if s.AsOf != 0 {
		x.setReadTimestamp(s.AsOf)
	}
	if outer := s.Within; outer != nil {
		if err := outer.fixTimestamp(ctx); err != nil {
			return nil, err
		}
		if x.before = outer.before; s.AsOf == 0 { // The outer statement keeps the timestamp pinned.
			x.readTS, x.chosen, x.s.AsOf = outer.readTS, outer.chosen, outer.s.AsOf
		}
	}
	return x, nil
}

// Txn returns the statement's transaction.
func (x *Stmt) Txn() *Txn { return x.t }

// Timestamp returns the timestamp that the statement has chosen for its reads, or 0. x may be nil.
func (x *Stmt) Timestamp() uint64 {
	if x == nil {
		return 0
	}
	return x.readTS
}

// FixTimestamp must be called before another statement runs inside this one. It chooses the timestamp
// of the reads that may follow, so that they see nothing that the inner statement has waited for.
func (x *Stmt) FixTimestamp(ctx context.Context) error {
	if x.s.Shape.Reads != physical.Many {
		return nil
	}
	return x.fixTimestamp(ctx)
}

func (x *Stmt) fixTimestamp(ctx context.Context) error {
	const manyParts = 2
	_, err := x.readTimestamp(ctx, manyParts)
	return err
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
	t.c.pinTimestamp(t, ts)
	return nil
}

// setReadTimestamp sets the timestamp at which the statement reads.
func (x *Stmt) setReadTimestamp(ts uint64) {
	x.readTS, x.chosen = ts, true
	x.t.c.pinTimestamp(x, ts)
}

// readTimestamp returns the timestamp for a read with the given number of parts. That is the transaction's
// snapshot, or else a timestamp for the statement. It is 0, for the newest state, if one shard
// serves the whole statement.
func (x *Stmt) readTimestamp(ctx context.Context, parts int) (uint64, error) {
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
	x.setReadTimestamp(ts)
	return ts, nil
}

func (x *Stmt) newRequest(params []value.Value) *wire.ExecuteRequest {
	by := x.s.By
	by.Enforcement = by.Enforcement || x.settling.Load()
	return &wire.ExecuteRequest{
		Params: params, TimeZone: x.s.TimeZone, Now: x.s.Now, LockTimeoutMS: x.s.LockTimeout.Milliseconds(),
		Session: x.t.session.Load(), By: by, TriggerDepth: uint8(x.t.depth.Load()),
	}
}

func withOp(req *wire.ExecuteRequest, op plan.Op) *wire.ExecuteRequest {
	req.Op = op
	return req
}

func isLockingRead(op plan.Op) bool { return op.About().Class == plan.Locks }

// sendWriteStatement sends a write statement of the transaction to one shard. If the shard already has
// statements of the transaction, the request does not follow a leader change, because a new leader
// would not have them.
func (x *Stmt) sendWriteStatement(ctx context.Context, p *router.Part, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	again := !x.t.hasStateOn(p.Shard.ID)
	req.Txn = x.t.enlistParticipant(p)
	if again {
		reply, err := x.t.c.router.Send(ctx, p, req, sink)
		return reply, convertLostResponse(err)
	}
	for attempt := 0; ; attempt++ {
		reply, err := x.t.c.router.Try(ctx, &p.Shard, withOp(req, p.Op), sink)
		switch dberr.CodeOf(err) {
		case dberr.Busy, dberr.Overloaded: // Retry at the same leader later.
			if backoff.Sleep(ctx, backoff.Delay(attempt, 2*time.Millisecond, 100*time.Millisecond)) {
				continue
			}
		}
		if err != nil && router.IsRetryable(err) {
			err = asSerializationFailure(err)
		}
		return reply, convertLostResponse(err)
	}
}

// Write executes r on all its shards and returns the number of affected rows.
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
	only = only && (x.t.level != Serializable || needsNoValidation(&about))
	unique := x.changesSharedKeys(&about)
	if only && len(parts) == 1 && !(unique && about.Write != nil) || x.s.Resolved != nil {
		n, err := x.writeSingleShard(ctx, &parts[0], r.Params, sink)
		if !errors.Is(err, dberr.Spreads) {
			return n, err
		}
	} else if only && about.Write != nil {
		if n, err := x.insertAndCommit(ctx, r.Op); !errors.Is(err, dberr.Spreads) {
			return n, err
		}
	}
	if err := x.recordRead(r); err != nil {
		return 0, err
	}
	if unique {
		x.expectKeyChanges(about.Table)
	}
	ts := uint64(0)
	if about.Scans { // The write must find its rows in the statement's snapshot.
		if ts, err = x.readTimestamp(ctx, len(parts)); err != nil {
			return 0, err
		}
	}
	n, err := x.writeParts(ctx, parts, ts, r.Params, sink, unique)
	if err == nil {
		x.t.forgetOverwrittenReads(&about, n)
	}
	if err == nil && unique {
		err = x.claimSoon(ctx, &about)
	}
	return n, err
}

// changesSharedKeys reports whether an operation may change keys that concern other shards, namely unique keys
// and foreign keys.
func (x *Stmt) changesSharedKeys(a *plan.About) bool {
	c := x.s.Snapshot.Collection(a.Table.ID)
	return c != nil && (c.Referenced || len(c.ForeignKeys) > 0) || c != nil && slices.ContainsFunc(c.Indexes, func(x catalog.Index) bool { return x.Unique })
}

func (x *Stmt) writeParts(ctx context.Context, parts []router.Part, ts uint64, params []value.Value, sink func(*value.Batch) error, unique bool) (affected int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // guards the results and serializes calls to sink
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
			out = x.collectKeys(out)
		}
		n, e := x.writePart(ctx, p, ts, params, out)
		mu.Lock()
		defer mu.Unlock()
		if e != nil {
			if err == nil {
				err = e
				cancel() // The statement has failed, so the other parts can stop waiting for locks.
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
	if len(parts) == 1 || x.shouldRunSequentially(parts) {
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
	req := x.newRequest(params)
	req.ReadTS = ts
	reply, err := x.sendWriteStatement(ctx, p, req, sink)
	if err != nil {
		return 0, err
	}
	x.t.countStatement(p.Shard.ID, reply.VShards)
	if sink != nil && ctx.Err() != nil {
		return 0, ctx.Err() // After a cancellation, rows may be missing.
	}
	return reply.Affected, nil
}

// Finish ends the statement, given its error or its number of affected rows. In autocommit mode it
// commits the writes. In a block, an error fails the transaction. Finish returns the error to
// report.
func (x *Stmt) Finish(ctx context.Context, affected int64, err error) error {
	x.cancelReads()
	if x.t.c.unpinTimestamp(x); x.s.Passive {
		return err
	}
	if err == nil {
		err = x.EnforceKeys(ctx)
	}
	if err = x.t.explainUniqueViolation(ctx, err); x.t.auto {
		if err != nil {
			return errors.Join(err, x.t.Rollback(ctx))
		}
		x.t.SetIdempotencyKey(x.s.Key, affected)
		return x.t.Commit(ctx)
	}
	if err == nil || x.s.ReadAhead && LeavesIntact(err) {
		return err
	}
	x.t.mu.Lock()
	x.t.failed = true
	keep := x.t.savepoints > 0 && LeavesIntact(err)
	x.t.mu.Unlock()
	if keep {
		return err
	}
	// Release the block's locks now, so that other sessions do not wait until the client sends
	// ROLLBACK.
	return errors.Join(err, x.t.Rollback(ctx))
}

// rowIDs is a supply of hidden row IDs.
type rowIDs struct {
	base    int64 // unique prefix, in the bits above the vshard
	vshards []uint16
}

// fewRows is the number of new rows up to which all are placed in one shard.
const fewRows = 64

// RowIDs fills dst with new hidden row IDs. Each ID combines a fresh timestamp with a vshard, so
// one timestamp yields one ID per vshard.
func (x *Stmt) RowIDs(ctx context.Context, dst []int64) error {
	wide := len(dst) > fewRows
	for i := range dst {
		if len(x.ids.vshards) == 0 {
			if err := x.refillRowIDs(ctx, wide); err != nil {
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

// refillRowIDs fetches a timestamp and chooses the vshards to combine it with: all of them if wide is set,
// and otherwise those of one shard.
func (x *Stmt) refillRowIDs(ctx context.Context, wide bool) error {
	ts, err := x.t.c.oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	first, last := uint16(0), uint16(catalog.VShards-1)
	if !wide {
		if d := x.s.Snapshot.ShardOf(x.NearbyVShard()); d != nil {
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

// NearbyVShard implements physical.Remote.
func (x *Stmt) NearbyVShard() uint16 {
	x.t.mu.Lock()
	defer x.t.mu.Unlock()
	if x.t.hasPrimary {
		return x.t.primaryVShard
	}
	return uint16(rand.IntN(catalog.VShards))
}
