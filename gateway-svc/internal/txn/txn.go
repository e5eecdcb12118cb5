package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Level is an isolation level.
type Level uint8

const (
	ReadCommitted Level = iota
	RepeatableRead
	Serializable
)

var levels = []string{"read committed", "repeatable read", "serializable"}

// String returns the level as it is spelled in settings.
func (l Level) String() string { return levels[l] }

// LevelOf returns the isolation level that the value of a setting names.
func LevelOf(setting string) Level { return Level(max(0, slices.Index(levels, setting))) }

// Txn is the transaction of a transaction block, or of a single statement in autocommit mode.
type Txn struct {
	c        *Coordinator
	id       plan.TxnID
	born     int64
	level    Level
	readOnly bool
	auto     bool

	lockTimeout time.Duration // for deferred constraint checks; 0 means no limit

	mu            sync.Mutex
	snapshot      uint64 // set by the first statement, except in READ COMMITTED
	hasPrimary    bool
	primaryVShard uint16
	shards        map[uint32]*participant
	savepoints    int    // number of active savepoints
	changes       int    // number of catalog changes requested
	user          string // user who ran the last statement
	failed        bool
	ended         bool
	deferred      map[deferred]bool // true if the key was removed from the parent, false if a row referred to it
	deferrals
	reads    readSet
	session  atomic.Uint64     // session of the transaction's statements
	depth    atomic.Uint32     // trigger depth of the transaction's next changes
	key      *wire.Idempotency // idempotency key of the commit, or nil
	affected int64             // row count that is stored with the outcome
}

// SetIdempotencyKey sets the idempotency key of the commit, and the row count to store with its
// outcome.
func (t *Txn) SetIdempotencyKey(k *wire.Idempotency, affected int64) { t.key, t.affected = k, affected }

func (t *Txn) commitKey() wire.Idempotency {
	if t.key == nil {
		return wire.Idempotency{}
	}
	return *t.key
}

// participant is a shard that has received write statements of the transaction.
type participant struct {
	shard          catalog.Shard
	statements     uint32
	vshards        []uint16 // vshards in which rows were written or locked
	prepareRecords []uint16 // vshards of its prepare records, once it has prepared
}

func (x *participant) takesPart() bool { return x.statements > 0 && len(x.vshards) > 0 }

func (x *participant) owns(vshard uint16) bool {
	return x.shard.First <= vshard && vshard <= x.shard.Last
}

// Begin begins a transaction block.
func (c *Coordinator) Begin(level Level, readOnly bool) *Txn {
	t := c.Auto()
	t.level, t.readOnly, t.auto = level, readOnly, false
	return t
}

// Auto begins the transaction of an autocommit statement.
func (c *Coordinator) Auto() *Txn {
	now := clock.Now()
	return &Txn{c: c, id: newID(now), born: now.UnixMicro(), auto: true}
}

// AutoSerializable is like Auto, for a SERIALIZABLE statement that writes.
func (c *Coordinator) AutoSerializable() *Txn {
	t := c.Auto()
	t.level = Serializable
	return t
}

// maintenancePrincipal returns the authorization for requests that the transaction makes between its statements.
func (t *Txn) maintenancePrincipal() wire.Principal {
	t.mu.Lock()
	defer t.mu.Unlock()
	return wire.Principal{User: t.user, Enforcement: true}
}

// Failed reports whether a statement of the block has failed, so that the transaction can only be
// rolled back.
func (t *Txn) Failed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failed
}

// Wrote reports whether the transaction has written or locked anything.
func (t *Txn) Wrote() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.shards) > 0
}

func (t *Txn) shardIDs() []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids := make([]uint32, 0, len(t.shards)+1)
	for id := range t.shards {
		ids = append(ids, id)
	}
	if t.changes > 0 {
		ids = append(ids, t.c.atDraftAnchor(nil).Shard.ID)
	}
	return ids
}

// enlistParticipant registers a shard as a participant and numbers the next write statement for it. The first
// participant becomes the primary shard. The number is consumed only when the statement succeeds
// (see countStatement).
func (t *Txn) enlistParticipant(p *router.Part) wire.Txn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.shards == nil {
		t.shards = map[uint32]*participant{}
		if !t.ended { // An ended transaction must not be reopened, or it would be renewed forever.
			t.c.mu.Lock()
			t.c.open[t.id] = t
			t.c.mu.Unlock()
		}
	}
	if !t.hasPrimary {
		t.hasPrimary, t.primaryVShard = true, p.VShard
	}
	x := t.shards[p.Shard.ID]
	if x == nil {
		x = &participant{shard: p.Shard}
		t.shards[p.Shard.ID] = x
	}
	return wire.Txn{ID: t.id, Primary: t.primaryVShard, Statement: x.statements + 1, Snapshot: t.snapshot, StartTime: t.born}
}

// Snapshot returns the timestamp that the transaction reads at. It is 0 before the first statement,
// and always in READ COMMITTED.
func (t *Txn) Snapshot() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.snapshot
}

// countStatement records that a write statement has succeeded on a shard, and makes that shard the primary.
// The primary releases its locks first, and the most contended rows tend to be written last.
func (t *Txn) countStatement(shard uint32, vshards []uint16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.shards[shard]
	x.statements++
	for _, v := range vshards {
		if !slices.Contains(x.vshards, v) {
			x.vshards = append(x.vshards, v)
		}
	}
	if len(x.vshards) > 0 {
		t.primaryVShard = x.vshards[0]
	}
}

// readDescriptor returns the transaction descriptor for a read from a shard. It contains only the snapshot
// if the transaction has no writes there.
func (t *Txn) readDescriptor(shard uint32) wire.Txn {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.shards[shard]
	if x == nil || x.statements == 0 {
		return wire.Txn{Snapshot: t.snapshot}
	}
	return wire.Txn{ID: t.id, Primary: t.primaryVShard, Statement: x.statements, Snapshot: t.snapshot, StartTime: t.born}
}

// statementCounts returns the number of the transaction's statements that each shard has executed.
func (t *Txn) statementCounts() map[uint32]uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.shards) == 0 {
		return nil
	}
	m := make(map[uint32]uint32, len(t.shards))
	for id, x := range t.shards {
		m[id] = x.statements
	}
	return m
}

// hasStateOn reports whether a shard holds state of the transaction that a leader change would lose.
func (t *Txn) hasStateOn(shard uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.shards[shard]
	return x != nil && x.statements > 0
}

// takeParticipants marks the transaction as ended and returns its participants. parts have written or locked
// rows, and are in vshard order. idle only need to be released. Later calls return nothing.
func (t *Txn) takeParticipants() (parts []*participant, idle []*participant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return nil, nil
	}
	t.ended = true
	for _, x := range t.shards {
		if x.takesPart() {
			parts = append(parts, x)
		} else {
			idle = append(idle, x)
		}
	}
	slices.SortFunc(parts, func(a, b *participant) int { return int(a.shard.First) - int(b.shard.First) })
	return parts, idle
}

// close stops renewing the transaction and releases its snapshot.
func (t *Txn) close() {
	t.c.mu.Lock()
	delete(t.c.open, t.id)
	t.c.mu.Unlock()
	t.c.unpinTimestamp(t)
}

// Recorded reports whether a commit would write a commit record, from which another gateway could
// learn the outcome.
func (t *Txn) Recorded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range t.shards {
		if x.takesPart() {
			return true
		}
	}
	return t.changes > 0
}

// Ready performs the part of Commit that may wait for other sessions. The caller must call Commit
// or Rollback next.
func (t *Txn) Ready(ctx context.Context) error {
	if err := t.checkDeferred(ctx, nil); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deferred = nil
	return nil
}

// commitTimeout limits the duration of a COMMIT. It waits for no locks, only for shards that lack
// a leader or a quorum, and the client needs a response eventually.
const commitTimeout = 30 * time.Second

// Commit commits the transaction. An error means that the transaction is aborted, except for
// StatementCompletionUnknown, which means that the outcome is not known yet.
func (t *Txn) Commit(ctx context.Context) error {
	if t.Failed() {
		return errors.Join(dberr.New(dberr.InFailedTransaction, "current transaction is aborted"), t.Rollback(ctx))
	}
	if err := t.checkDeferred(ctx, nil); err != nil {
		return errors.Join(err, t.Rollback(ctx))
	}
	defer t.close()
	parts, idle := t.takeParticipants()
	if t.releaseParticipants(idle); len(parts) == 0 && !t.Drafted() {
		return nil
	}
	limited, end := context.WithTimeout(ctx, commitTimeout)
	defer end()
	settling, cancel := withGracePeriod(limited, settleGrace)
	defer cancel()
	err := panics.Catch(func() error { return t.commit(settling, parts) })
	if panics.Is(err) {
		// The commit record may exist already. The shards resolve the transaction as they do when a
		// gateway crashes.
		err = errUnknown(err)
	}
	t.c.outcome[outcomeLabel(len(parts), err)].Inc()
	if ctx.Err() == nil && errors.Is(err, context.Canceled) && dberr.CodeOf(err) != dberr.StatementCompletionUnknown {
		return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: shards did not respond for %v", commitTimeout)
	}
	return err
}

// Rollback aborts the transaction. Nothing has been prepared, so the shards only discard its state.
// A transaction with DDL also needs an abort record, which the catalog waits for.
func (t *Txn) Rollback(context.Context) error {
	defer t.close()
	parts, idle := t.takeParticipants()
	if t.releaseParticipants(append(parts, idle...)); t.Drafted() {
		t.abort(nil, false)
	}
	return nil
}

// releaseParticipants asks shards to discard the transaction. Failures are harmless, because shards drop a
// transaction that is not renewed.
func (t *Txn) releaseParticipants(xs []*participant) {
	if len(xs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var wg panics.WaitGroup
	for _, x := range xs {
		wg.Go(func() {
			_, err := t.c.router.Try(ctx, &x.shard, &wire.ExecuteRequest{Op: &plan.Release{Txn: t.id}}, nil)
			if err != nil {
				t.c.log.Debug("cannot release a transaction", "shard", x.shard.ID, "error", err)
			}
		})
	}
	wg.Wait()
}

// asSerializationFailure converts errors that mean that a shard, its leader or a table changed during the transaction
// into a serialization failure, which clients retry.
func asSerializationFailure(err error) error {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.ShardMoved, dberr.Draining, dberr.SchemaChanged, dberr.WouldWait, dberr.TooOld:
		return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: a shard or a table changed during the transaction")
	}
	return err
}

// convertLostResponse converts a lost response to a read, or to a statement within a transaction, into a
// serialization failure. Retrying is safe, because nothing takes effect without a Commit.
func convertLostResponse(err error) error {
	if err == nil || dberr.CodeOf(err).Safety() != dberr.Unknown {
		return err
	}
	var cause *dberr.Error
	if errors.As(errors.Unwrap(err), &cause) && cause.Code == dberr.LeaderTimeout {
		return cause // A serialization failure would be retried, and wait all over again.
	}
	return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: a shard did not respond")
}

func errAborted() error {
	return dberr.New(dberr.SerializationFailure, "could not serialize access: the transaction was aborted").
		WithDetail("Its gateway did not renew it in time.")
}
