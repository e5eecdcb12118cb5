package engine

import (
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Tx is the transaction in which a write is evaluated. It may consist of a single statement.
type Tx interface {
	// Lock acquires a row lock. An error ends the evaluation of the target. The shard may evaluate
	// the same target again once the lock is granted.
	Lock(prefix []byte, mode plan.LockMode) error
	// Unlock releases the lock of a row that the statement does not affect, if this evaluation
	// acquired it. A lock that the statement had to wait for is released only if the row is gone.
	Unlock(prefix []byte, gone bool)
	// Committed returns the version that the statement may test without holding the lock, provided
	// that the holders' writes are uncommitted. The statement then need not wait for a row that does
	// not match its filter.
	Committed(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Settled returns the row if the holders of its lock have not written it, so that it is the same
	// whether they commit or abort.
	Settled(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Get returns the newest version, including the transaction's own and pending writes.
	Get(prefix []byte) (mvcc.Version, error)
	// Own returns the transaction's own write at a prefix, if there is one. It does not invalidate the
	// result of Get.
	Own(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Put writes a value, encoded by mvcc.AppendValue or a related function, at a prefix. It retains
	// both slices.
	Put(prefix, val []byte)
	// Wrote reports whether this statement has already written the prefix.
	Wrote(prefix []byte) bool
	// Snapshot returns the transaction's snapshot timestamp, or 0 if its isolation level uses none.
	Snapshot() uint64
	// TriggerDepth returns the statement's wire.ExecuteRequest.TriggerDepth.
	TriggerDepth() uint8
	// Horizon is the timestamp up to which tombstones may have been removed.
	Horizon() uint64
	// KeyShares returns the number of KEY SHARE locks that the transaction has taken.
	KeyShares() int
	// GrowIndex returns an OutOfMemory error unless there is room for a row that adds the given
	// number of bytes to the shadow of the named index.
	GrowIndex(index string, bytes int64) error
}

// Writer evaluates one write operation, one target (a row or key) at a time. It may be called under
// the shard's mutex and must not block.
type Writer interface {
	// Targets returns the number of rows or keys that the operation specifies.
	Targets() int
	// Do evaluates target i. It may be called again for the same target after Tx.Lock has returned
	// an error.
	Do(tx Tx, i int) error
	// Result returns the Result that the Writer updates as it evaluates targets.
	Result() *Result
}

// RowWriter is the Writer of a row operation. The shard may have to scan for its rows.
type RowWriter interface {
	Writer
	// Matches reports whether a row exists and passes the operation's filter. The shard locks only
	// such rows.
	Matches(prefix []byte, v mvcc.Version) (bool, error)
	// Row evaluates the row at prefix. It retains prefix.
	Row(tx Tx, prefix []byte, vshard uint16) error
	// SetRows makes the rows at these prefixes the targets of a backfill. own, unless nil, holds
	// their versions as seen by the one transaction that has exclusive use of the table.
	SetRows(prefixes [][]byte, vshards []uint16, own []mvcc.Version)
}

// Result is the result of a write.
type Result struct {
	// Affected counts the rows written.
	Affected int64
	// Rows holds the returned rows, or is nil.
	Rows *value.Batch
	// Claims are the keys that the written rows gain and lose: unique keys, foreign keys, and
	// primary keys that other rows may reference.
	Claims plan.OwnedKeys
	// Missed is true if a row did not exist and the transaction had not deleted it itself.
	Missed bool
}

// claimTypes are the column types of the batches that report changed keys to the gateway.
var claimTypes = []value.Type{value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Bytea)}

// ClaimRows returns the keys that the operation changes, as rows (see plan.ReadClaims).
func (r *Result) ClaimRows() *value.Batch {
	b := value.NewBatch(claimTypes, len(r.Claims))
	number := func(n int64) value.Value { return value.NewInt(value.Int8, n) }
	text := func(p []byte) value.Value { return value.NewString(value.Bytea, string(p)) }
	for _, k := range r.Claims {
		b.AppendRow([]value.Value{number(int64(k.Index)), number(int64(k.VShard)), text(k.Key), text(k.From), text(k.To)})
	}
	return b
}
