package wire

import (
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// ExecuteRequest asks the leader of a shard to carry out one operation.
type ExecuteRequest struct {
	Shard uint32
	// Epoch of the shard map entry that the gateway used.
	Epoch  uint64
	Op     plan.Op
	Params []value.Value
	// TimeZone is the session's, for expressions that depend on it; empty is UTC.
	TimeZone string
	// Now is the transaction's time in microseconds since 2000-01-01 UTC.
	Now int64
	Txn Txn
	// ReadTS is the timestamp to read at; 0 reads the newest.
	ReadTS uint64
	// TimeoutMS is what is left of the deadline; at most MaxTimeoutMS.
	TimeoutMS int64
	// Prepare travels with a statement: evaluate, then prepare at once; the
	// statement never waits for a lock (WouldWait instead).
	Prepare *plan.Prepare
	// Idempotency names the evaluation; zero is none.
	Idempotency Idempotency
	Request     uint64 // names the request for Cancel; 0 is none
	Trace       [16]byte
	// LockTimeoutMS limits the wait for each row lock; 0 waits to the deadline.
	LockTimeoutMS int64
	// Together makes it a small read of these shards, Shard among them, as if they were one:
	// order, limits and aggregates hold for the whole, and keys of other shards are left out.
	// Several need ReadTS. It fails if one of them does, and with Spreads after SmallRows rows.
	Together []ReadPart
	// Session is that of the statement (SessionID.Short): while it waits for a row, so do those who
	// want its tables and advisory locks.
	Session uint64
	// Unchanged: the read returns nothing, and fails unless it finds the same at Txn.Snapshot as at
	// ReadTS, the writes of Txn aside.
	Unchanged bool

	By Authority
}

// ReadPart is one of the shards that are read together.
type ReadPart struct {
	Shard       uint32
	Epoch       uint64
	First, Last uint16 // its vshards
	// Statement is Txn.Statement at this shard; 0: the transaction has nothing to see there.
	Statement uint32
}

const (
	// MaxTogether is how many shards one request may read.
	MaxTogether = 64
	// SmallRows is how many rows a small read may look at.
	SmallRows = 512
)

// MaxTimeoutMS is the longest that a request may live: far below the time that
// transaction records stay.
const MaxTimeoutMS = 5 * 60 * 1000

// Txn is the transaction that an operation belongs to. The zero Txn is
// autocommit.
type Txn struct {
	ID     plan.TxnID
	Anchor uint16
	// Statement counts the write statements, and the reads that lock rows, that
	// have succeeded at this shard in this transaction: such a one carries the
	// next number, other reads the last one's.
	Statement uint32
	// Snapshot is REPEATABLE READ's timestamp; 0 at READ COMMITTED.
	Snapshot uint64
	// Born orders transactions by age: in a deadlock the youngest gives way.
	Born int64
}

// ExecuteReply ends an execution; its rows were streamed before it.
type ExecuteReply struct {
	Affected int64
	// CommitTS is the timestamp of what was written; of Decide and Inquire the
	// outcome's: 0 is aborted.
	CommitTS uint64
	// Outcome of Decide, Inquire and Commit.
	Outcome Outcome
	// MinCommit is Prepare's answer; Marks are the vshards that it marked.
	MinCommit uint64
	Marks     []uint16
	// Applied is the log index that the answer rests on.
	Applied uint64
	// Term of the leader that answered.
	Term uint64
	// VShards that a write statement of a transaction was the first to touch.
	VShards []uint16
	// Data is an answer that is bytes. In a message it has at most AnswerPiece; the rest goes ahead in parts.
	Data []byte
}

// Outcome is how a transaction stands.
type Outcome uint8

const (
	NoOutcome Outcome = iota
	Committed
	Aborted
	Pending
	UnknownOutcome // no record, and the floor passed
)
