package wire

import (
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// ExecuteRequest asks the leader of a shard to execute one operation.
type ExecuteRequest struct {
	Shard uint32
	// Epoch is the epoch of the shard map entry that the gateway used.
	Epoch  uint64
	Op     plan.Op
	Params []value.Value
	// TimeZone is the session's time zone, for expressions that depend on it. Empty means UTC.
	TimeZone string
	// Now is the transaction's time in microseconds since 2000-01-01 UTC.
	Now int64
	Txn Txn
	// ReadTS is the timestamp to read at. If it is 0, the request reads the newest versions.
	ReadTS uint64
	// TimeoutMS is the time that remains until the deadline. It is at most MaxTimeoutMS.
	TimeoutMS int64
	// Prepare, if set, makes the shard prepare the transaction right after evaluating the statement.
	// Such a statement fails with WouldWait instead of waiting for a lock.
	Prepare *plan.Prepare
	// Idempotency is the idempotency key of this evaluation of the statement, or zero if it has none.
	Idempotency Idempotency
	Request     uint64 // identifies the request for Cancel, unless it is 0
	Trace       [16]byte
	// LockTimeoutMS limits the wait for each row lock. If it is 0, only the deadline limits the wait.
	LockTimeoutMS int64
	// Together makes the request a small read over several shards, including Shard, as if they were
	// one. Ordering, limits and aggregates apply to the combined result, and keys of other shards
	// are ignored. Reading more than one shard requires ReadTS. The read fails if any shard fails,
	// and fails with Spreads after TogetherRows rows.
	Together []ReadPart
	// Session identifies the statement's session (SessionID.Short). While the statement waits for a
	// row, the sessions that want its table and advisory locks indirectly wait for that row too.
	Session uint64
	// Unchanged makes the read return no rows and fail unless it finds the same data at Txn.Snapshot
	// as at ReadTS, ignoring the transaction's own writes.
	Unchanged bool
	// TriggerDepth counts the asynchronous triggers that led to a write. Change records store it.
	TriggerDepth uint8

	By Principal
}

// ReadPart is one of the shards that are read together.
type ReadPart struct {
	Shard       uint32
	Epoch       uint64
	First, Last uint16 // the shard's range of vshards
	// Statement is Txn.Statement at this shard, or 0 if the transaction has no writes there.
	Statement uint32
}

const (
	// MaxTogether is how many shards one request may read.
	MaxTogether = 64
	// SmallRows is the number of rows that any small read may examine.
	SmallRows = 512
	// MaxTogetherKeys is how many keys or spans a small read should have at most.
	MaxTogetherKeys = 4096
)

// TogetherRows returns the number of rows that a small read with the given number of keys or spans may examine.
func TogetherRows(keys int) int { return max(SmallRows, 32*min(keys, MaxTogetherKeys)) }

// MaxTimeoutMS is the longest lifetime of a request. It is far shorter than the retention of
// transaction records.
const MaxTimeoutMS = 5 * 60 * 1000

// Txn is the transaction that an operation belongs to. The zero Txn is
// autocommit.
type Txn struct {
	ID      plan.TxnID
	Primary uint16
	// Statement counts the transaction's successful writes and locking reads at this shard. Such a
	// statement carries the next number, and any other read carries the last number.
	Statement uint32
	// Snapshot is the snapshot timestamp under REPEATABLE READ. It is 0 under READ COMMITTED.
	Snapshot uint64
	// StartTime orders transactions by age. The youngest transaction in a deadlock is aborted.
	StartTime int64
	// Frozen is set for a read that must not see the writes that the transaction makes while its rows
	// are being streamed.
	Frozen bool
}

// YieldsInDeadlocks is a bit of Txn.StartTime that makes a transaction younger than all that lack it.
const YieldsInDeadlocks int64 = 1 << 62

// ExecuteReply is the final response to an execution. The rows are streamed before it.
type ExecuteReply struct {
	Affected int64
	// CommitTS is the commit timestamp of the write. For Decide and Inquire it is the transaction's
	// commit timestamp, or 0 if it aborted.
	CommitTS uint64
	// Outcome is the result of Decide, Inquire and Commit.
	Outcome Outcome
	// MinCommit is the result of Prepare, and PreparedVShards lists the vshards in which it wrote
	// prepare records.
	MinCommit       uint64
	PreparedVShards []uint16
	// Applied is the log index that the response is based on.
	Applied uint64
	// Term is the Raft term of the leader that responded.
	Term uint64
	// VShards lists the vshards that this write statement touched for the first time in its
	// transaction.
	VShards []uint16
	// Data is a raw byte response. A message holds at most ResponseChunkBytes bytes of it, and the
	// earlier bytes are streamed as parts.
	Data []byte
}

// Outcome is the state of a transaction.
type Outcome uint8

const (
	NoOutcome Outcome = iota
	Committed
	Aborted
	Pending
	UnknownOutcome // there is no record, and it may have been garbage collected
)
