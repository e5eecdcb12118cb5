package engine

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Stateful is an Engine that keeps state in memory at each shard's leader.
//
// The state lasts for one leader epoch. The shard starts it when it is elected, if the catalog has
// collections that the engine stores there, or later when the first such collection or request appears.
// It then passes all of the engine's own operations (plan.About.Engine) to the Leader, which writes by
// proposing key-value changes through its Host. Followers apply these as bytes and run no engine code.
// When the epoch ends the shard stops the Leader, and the next leader rebuilds the state from the store.
type Stateful interface {
	Engine
	// NewRuntime is called once per process.
	NewRuntime(Config) Runtime
	// Bounds returns the range of stored keys that hold a collection's data in a shard.
	Bounds(shard uint32, id catalog.ID) (lower, upper []byte)
}

// Config has the process's settings for stateful engines.
type Config struct {
	// KeyMemory is the number of bytes that keyspaces may keep in memory.
	KeyMemory int64
	// SeriesMemory is the number of bytes that the series of time-series collections may take in memory.
	SeriesMemory int64
	// Metrics may be nil.
	Metrics prometheus.Registerer
}

// Runtime is what the Leaders of one engine share within a process, such as a memory budget. The shard
// calls its methods under the shard's mutex, so they must not block or call the Host.
type Runtime interface {
	// Stores reports whether a collection of the engine may have data in the shard that begins at a vshard.
	Stores(c *catalog.Collection, firstVShard uint16) bool
	// Start creates the state for a leader epoch. ctx ends when the replica is closed.
	Start(ctx context.Context, e Epoch) Leader
}

// Epoch describes the leader epoch for which state is started.
type Epoch struct {
	Shard       uint32
	FirstVShard uint16
	LastVShard  uint16
	Host        Host
	// Store has the applied state, except for writes that Host.WriteBehind has yet to flush.
	Store  pebble.Reader
	Logger *slog.Logger
	// LostUntil is the latest time at which an earlier leader may have had state, which is now lost.
	// It is zero unless the state is started directly after the election.
	LostUntil time.Time
	// Go runs a background task, which must end after Stop. It may be called only during Start.
	Go func(task func())
}

// Leader is an engine's state at one shard during one leader epoch. It is safe for concurrent use.
type Leader interface {
	// Execute runs one of the engine's own operations. The shard has checked its leadership, the
	// collection's engine and the minimum schema version.
	Execute(ctx context.Context, r Request) (*wire.ExecuteReply, error)
	// Stop is called under the shard's mutex and must not block. Calls of Execute may still be running.
	Stop()
}

// Forgetter is a Leader that must know when the shard removes all keys of a collection.
type Forgetter interface {
	// Forget is called under the shard's mutex, when the removal is proposed. It must not block.
	Forget(id catalog.ID)
}

// ErrStopped is the error of a Leader whose epoch has ended. Request.Fail translates it for the client.
var ErrStopped = errors.New("the leader epoch has ended")

// Host is the shard as a Leader sees it. Methods that wait or propose fail once the epoch has ended.
// Most methods take the shard's mutex, which is therefore locked after any mutex of the Leader.
type Host interface {
	// Now returns the leader's clock in milliseconds since 1970. It never goes back within an epoch.
	Now() int64
	// Collections returns the engine's collections for which Runtime.Stores is true.
	Collections() []*catalog.Collection
	// Send sends an operation to the leader of the shard that owns a vshard. It calls op for each
	// attempt, and does not repeat an attempt whose outcome is unknown.
	Send(ctx context.Context, vshard uint16, op func() plan.Op) error

	Store
	Log
	Transactions
}

// Store gives a Leader the applied state of its shard.
type Store interface {
	// Applied returns a copy of the value at a key, or nil.
	Applied(key []byte) ([]byte, error)
	// Iterate returns an iterator that sees at least the writes that were applied before the last
	// call of WriteBehind.
	Iterate(lower, upper []byte) (*pebble.Iterator, error)
	// WriteBehind flushes the applied writes that are still buffered.
	WriteBehind(ctx context.Context) error
	// Space returns an error while the disk is full.
	Space() error
}

// Log lets a Leader replicate writes. There is one buffer of writes per Leader, so the Leader must
// serialize each sequence from the first Set to the Propose or Discard that ends it.
type Log interface {
	// Set, Delete and DeleteRange buffer the writes of the next Proposal. Discard drops them.
	Set(key, val []byte)
	Delete(key []byte)
	DeleteRange(lower, upper []byte)
	Discard()
	// Propose is Request.Propose for background work, for which no client waits.
	Propose(Proposal) error
	// AwaitApplied waits until everything that was proposed so far is applied.
	AwaitApplied(ctx context.Context) error
}

// Transactions tells a Leader what the shard's transactions are doing to its collections.
type Transactions interface {
	// LockState reports whether a transaction has locked a prefix, and whether a write to it is
	// proposed and not yet applied.
	LockState(prefix []byte) (held, pending bool)
	// LockedPrefixes returns the locked prefixes within an index of a collection.
	LockedPrefixes(collection, index catalog.ID) [][]byte
	// Undecided reports whether a prepared transaction has written to a collection. With abort it
	// first aborts the open transactions that have used the collection.
	Undecided(id catalog.ID, abort bool) bool
	// AwaitPrepared waits until the transactions that are undecided now are decided.
	AwaitPrepared(ctx context.Context, id catalog.ID) error
}

// Proposal says what to do with the writes that Log has buffered, and what the response waits for.
type Proposal struct {
	// Applied is called under the shard's mutex once the writes are applied. If it is nil, nothing
	// is written to the log.
	Applied func()
	// AwaitApply delays the response until Applied has been called. Otherwise the response may be
	// sent as soon as the writes are durable.
	AwaitApply bool
	// ReadUnapplied says that the response reflects earlier proposals that are not applied yet, and
	// so must wait until they are durable.
	ReadUnapplied bool
	// Response, unless nil, is stored with the idempotency key, for a client that lost the response.
	Response []byte
	// Affected and Rows are stored in the same way. Rows is for a request that has no Response.
	Affected int64
	Rows     *value.Batch

	// Writes follow the buffered writes. A Leader that uses only these need not serialize its proposals.
	Writes []Write
	// Check, unless nil, is called under the shard's mutex just before the writes enter the log. An
	// error from it fails the proposal.
	Check func() error
}

// Write changes keys that keep no versions.
type Write struct {
	Prefix []byte
	// Value is a value of package mvcc. If it is nil, the key is deleted.
	Value []byte
	// End, unless nil, makes the write delete all prefixes in [Prefix, End).
	End []byte
	// Stamped makes the shard replace the last eight bytes of Prefix with the next write stamp.
	// Stamps increase in the order of the log, across leaders and splits. A shared value that a
	// transaction writes is always stamped, when the transaction commits.
	Stamped bool
}

// Request is one operation on its way through a Leader. It belongs to one goroutine.
//
// A Leader evaluates the operation in one or more steps. Each step ends with Propose, and its result
// may reach the client only after Confirm has returned nil.
type Request interface {
	// Wire returns the request as it was received.
	Wire() *wire.ExecuteRequest
	// Collection returns the descriptor of the operation's table, or nil for class plan.AwaitsOutcome.
	Collection() *catalog.Collection

	// UseIdempotencyKey makes Propose check and record the request's idempotency key.
	UseIdempotencyKey()
	// RequireLocks makes Propose fail unless the request's transaction still holds these locks.
	RequireLocks(prefixes [][]byte)
	// Propose appends the buffered writes to the log, after those of all earlier proposals. After
	// an error they are never applied.
	Propose(Proposal) error
	// RecordIdempotencyKey proposes the request's idempotency key without any writes.
	RecordIdempotencyKey() error
	// AwaitsApply reports whether the next Confirm waits for an entry to be applied.
	AwaitsApply() bool
	// Confirm waits until the last proposal has taken effect, and checks that the replica still
	// leads. If the step failed with err, it returns Fail(err) instead.
	Confirm(ctx context.Context, err error) error
	// Fail returns the error that the client gets for a step that failed and changed nothing.
	Fail(err error) error

	// Write evaluates the operation as a statement of its transaction, through Table.Writer.
	Write(ctx context.Context) (*wire.ExecuteReply, error)
	// WriteWith is Write with a Writer that the Leader has prepared. A request without a transaction
	// gets an implicit one, which commits at a timestamp.
	WriteWith(ctx context.Context, w Writer) (*wire.ExecuteReply, error)
	// UndoWrite rolls that statement back.
	UndoWrite()
	// Uncommitted returns the writes of the request's transaction, newest first.
	Uncommitted(ctx context.Context) ([]*mvcc.Layer, error)

	// ResolveCommitted proposes the writes of prepared transactions that have committed to the
	// collection, so that they precede this request's writes. It does not wait for undecided ones.
	ResolveCommitted(ctx context.Context) error
	// View returns the newest state of a collection that keeps no versions. The view has every write
	// that was acknowledged before the call, and the earlier statements of the request's transaction.
	// The caller closes it.
	View(ctx context.Context) (*mvcc.View, error)
	// Env returns the environment of the request's expressions.
	Env(ctx context.Context) *expr.Ctx
	// Budget returns the memory that the request may use for rows. The caller closes it.
	Budget() *exec.Budget

	// Park counts the request as waiting for an event, until Unpark.
	Park()
	Unpark()
	// Send passes rows to the client.
	Send(*value.Batch) error
	// Reply returns an empty response.
	Reply() *wire.ExecuteReply
}
