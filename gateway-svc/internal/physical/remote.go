package physical

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Remote carries out operations at shard leaders on behalf of one statement: it
// splits a request by shard, adds transaction, timestamp and deadline, retries
// what may be retried, and runs shards side by side. It belongs to one
// statement; calls are made one after the other, but streams stay open between
// them.
//
// What it holds for a stream ends when the stream is at its end, or with ctx.
type Remote interface {
	// Read starts r at all shards that it concerns and returns their rows as one
	// stream in no order between shards.
	Read(ctx context.Context, r *Request) (exec.Operator, error)
	// ReadEach returns streams of one or more shards, every one in the order of the
	// request (Source.OrderBy, or the key or index order of its span), for an
	// ordered merge. Streams fill in the background, within bounds.
	ReadEach(ctx context.Context, r *Request) ([]exec.Operator, error)
	// Write carries out r, an insert, update, delete or truncate, and returns how
	// many rows it wrote. Returned rows go to sink, which may be nil.
	Write(ctx context.Context, r *Request, sink func(*value.Batch) error) (affected int64, err error)
	// Moved tells that the rows which the last Write deleted come back under other keys.
	Moved(c *catalog.Collection, from []plan.Key, to []plan.Row)
	// RowIDs fills dst with new hidden row IDs. They embed their vshard: one on
	// the shard of the transaction's anchor for a few, spread over all for many.
	RowIDs(ctx context.Context, dst []int64) error
}

// Request is one operation for as many shards as it concerns. It is not changed
// after it was handed over, and may share its operation with other executions:
// a Remote copies what it splits.
type Request struct {
	// Op is complete for this execution. Keys and rows of keyed operations
	// (PointGet, PointUpdate, PointDelete, inserts, kv) name their vshards and
	// are split by them, order kept; other operations go to every shard that owns
	// one of VShards.
	Op plan.Op
	// Params are what expr.Param in Op refers to.
	Params []value.Value
	// VShards limits scans and bulk writes to rows of these; nil is all.
	VShards []uint16
	// Many tells that a read is not expected to be a small one.
	Many bool
}

// Count tells how many requests a plan makes.
type Count uint8

const (
	None Count = iota
	One        // at most one
	Many
)

// Shape tells what an execution will ask of its Remote, so that the Remote can
// choose how: a plan with one write and no read needs no transaction if the
// request goes to one shard, and one with one read and no write needs no
// timestamp if it does.
type Shape struct {
	Reads, Writes Count
	// Locks tells that reads take row locks, so that they need a transaction.
	Locks bool
	// Moves tells that rows which are deleted come back under other keys.
	Moves bool
	// Parts tells that reads may follow writes, which they must not see, and that a later write
	// may bring the keys that an earlier one refers to.
	Parts bool
}
