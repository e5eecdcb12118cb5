package physical

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Remote executes operations at shard leaders on behalf of one statement. It splits a request by
// shard, adds the transaction, timestamp and deadline, retries where that is safe, and contacts the
// shards concurrently. Its methods are called one at a time, but streams stay open between calls.
//
// The resources of a stream are released when the stream ends or when ctx is canceled.
type Remote interface {
	// Read starts r on all shards that it involves, and returns their rows as one stream. Rows of
	// different shards come in no particular order.
	Read(ctx context.Context, r *Request) (exec.Operator, error)
	// ReadEach returns separate streams for an ordered merge. Each stream covers one or more shards
	// and is in the order of the request: Source.OrderBy, or the key or index order of its span.
	// Streams prefetch a bounded amount in the background.
	ReadEach(ctx context.Context, r *Request) ([]exec.Operator, error)
	// Write executes r, which is an insert, update, delete or truncate, and returns the number of
	// rows written. Returned rows go to sink, which may be nil.
	Write(ctx context.Context, r *Request, sink func(*value.Batch) error) (affected int64, err error)
	// Moved reports that the rows which the last Write deleted will be inserted again under new
	// keys.
	Moved(c *catalog.Collection, from []plan.Key, to []plan.Row)
	// RowIDs fills dst with new hidden row IDs. A row ID contains its vshard. A few IDs get a vshard
	// on the transaction's primary shard, and many IDs are spread over all shards.
	RowIDs(ctx context.Context, dst []int64) error
	// NearbyVShard returns a vshard for a write that any shard can store. If the transaction has already
	// written, the vshard is on its primary shard, so that the write adds no participant to the commit.
	NearbyVShard() uint16
	// ClaimKeys writes the unique-key entries of the rows that were written so far. It includes
	// deferrable keys for the tables for which changes is true.
	ClaimKeys(ctx context.Context, changes func(table catalog.ID) bool) error
	// EnforceKeys enforces the unique keys and foreign keys of the rows that were written so far, which
	// includes running referential actions.
	EnforceKeys(ctx context.Context) error
}

// Request is one operation for all shards that it involves. It must not be modified after it has
// been passed to a Remote, and it may share its operation with other executions. A Remote therefore
// copies whatever it splits.
type Request struct {
	// Op is the operation, completed for this execution. In keyed operations (PointGet, PointUpdate,
	// PointDelete, inserts and key-value operations), each key or row carries its vshard, and the
	// operation is split by vshard with the order preserved. Other operations go to every shard that
	// owns one of VShards.
	Op plan.Op
	// Params holds the values of the expr.Param nodes in Op.
	Params []value.Value
	// VShards restricts scans and bulk writes to these vshards. nil means all.
	VShards []uint16
	// Many is set if a read is expected to return more than wire.SmallRows rows.
	Many bool
	// Kept is set if the caller keeps all rows of a lookup in memory. Streaming then saves nothing, so a
	// larger read is still sent once per node.
	Kept bool
}

// Count is the number of requests that a plan makes: none, at most one, or many.
type Count uint8

const (
	None Count = iota
	One        // at most one
	Many
)

// Shape describes the requests that an execution will make, so that the Remote can choose the
// cheapest way to run them. If a plan's only request goes to a single shard, a write needs no
// transaction and a read needs no timestamp.
type Shape struct {
	Reads, Writes Count
	// Locks is set if reads take row locks, and therefore need a transaction.
	Locks bool
	// Moves is set if deleted rows may be inserted again under new keys.
	Moves bool
	// Empties is set for TRUNCATE. It empties all referencing tables too, so the keys that it removes
	// need no referential action and no check.
	Empties bool
	// Parts is set if the statement has several parts. Reads may then follow writes that they must
	// not see, and a later write may insert the keys that an earlier write references.
	Parts bool
	// Calls is set if the plan can call a user-defined function that was not inlined.
	Calls bool
	// Nests is set if the plan can call a VOLATILE function or fire a trigger. The statements that
	// these run may write in the same transaction.
	Nests bool
}

// RunsRoutines reports whether other statements can run inside the plan.
func (s Shape) RunsRoutines() bool { return s.Calls || s.Nests }
