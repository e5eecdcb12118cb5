package engine

import (
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Tx is the transaction, or the single statement, on whose behalf a write is
// evaluated.
type Tx interface {
	// Lock takes a row's lock. Its error ends the evaluation of the target; the
	// owner may evaluate the same target again once the lock is there.
	Lock(prefix []byte, mode plan.LockMode) error
	// Unlock gives the lock back, if this evaluation took it, of a row that is not
	// concerned; one that was waited for only if the row is gone.
	Unlock(prefix []byte, gone bool)
	// Committed returns the row as the statement may judge it without the lock: what
	// those who hold it have written is not committed. A row that is none of the
	// statement's need not be waited for.
	Committed(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Settled returns the row that is there whatever becomes of those who hold its
	// lock: they have not written it.
	Settled(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Get returns the newest version, own and pending ones included.
	Get(prefix []byte) (mvcc.Version, error)
	// Put writes a value (mvcc.AppendValue and its kin) at a prefix; both are kept.
	Put(prefix, val []byte)
	// Wrote tells whether this statement wrote the prefix before.
	Wrote(prefix []byte) bool
	// Snapshot is REPEATABLE READ's timestamp; 0 at other levels.
	Snapshot() uint64
	// Horizon is the timestamp up to which tombstones may have been removed.
	Horizon() uint64
	// KeyShares is how many KEY SHARE locks the transaction has taken.
	KeyShares() int
}

// Writer evaluates one write operation, target by target. It may be called under the shard's mutex,
// and waits for nothing.
type Writer interface {
	// Targets returns how many rows or keys the operation names.
	Targets() int
	// Do evaluates target i. After an error of Tx.Lock it may be called again.
	Do(tx Tx, i int) error
	// Result returns where it notes what has come of the targets so far.
	Result() *Result
}

// RowWriter is the Writer of an operation about rows, which the shard may have to find for it.
type RowWriter interface {
	Writer
	// Matches tells whether a row is there and passes the operation's filter, so that only rows
	// that do are locked.
	Matches(prefix []byte, v mvcc.Version) (bool, error)
	// Row evaluates the row at prefix, which is kept.
	Row(tx Tx, prefix []byte, vshard uint16) error
	// SetRows makes the rows at these prefixes the targets of a backfill. own, unless nil, are the
	// rows as the only one who writes them has them.
	SetRows(prefixes [][]byte, vshards []uint16, own []mvcc.Version)
}

// Result is what a write tells.
type Result struct {
	// Affected counts the rows written.
	Affected int64
	// Rows has what it returns; nil: nothing.
	Rows *value.Batch
	// Claims are the keys that the written rows gain and lose: of unique indexes and
	// foreign keys, and primary keys to which others may refer.
	Claims plan.OwnedKeys
	// Missed tells that a row was not there, and not by the transaction's own doing.
	Missed bool
}

// claimTypes are those of the batches that tell a gateway which keys a write changes.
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
