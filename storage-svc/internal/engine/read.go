package engine

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Shard is a read's view of one shard.
type Shard struct {
	ID          uint32
	View        *mvcc.View
	Span        Span   // set only for a scan
	First, Last uint16 // for a read by key, the vshards to look up in this shard
}

// Reader executes one read operation, which either looks up specific rows or scans a range.
type Reader interface {
	// Open reads several shards as if they were one. It fails with Spreads after examining more than
	// small rows, unless small is 0. The caller must call Close even after an error, and before it
	// closes the views.
	Open(shards []Shard, small int, budget *exec.Budget) (exec.Operator, error)
	Close() error
	// Differs returns the prefix of a row that the read finds in one of two views of a shard and
	// that has a different version in the other view, or nil if there is none. It ignores limits.
	Differs(ctx context.Context, seen [2]Shard) (row []byte, err error)
}

// Query runs one engine-specific read on one shard.
type Query interface {
	// Keys returns the prefixes that the query reads, or nil if it scans the operation's span.
	Keys() [][]byte
	// Next returns the next batch, or nil at the end. The batch is valid until the next call. All
	// calls pass the same shard.
	Next(ctx context.Context, s Shard) (*value.Batch, error)
	// Close must be called before the view is closed.
	Close() error
}

// Depth selects how large a sample Table.Summarize takes.
type Depth uint8

const (
	// QuickSample is fast enough for the planner to wait for.
	QuickSample Depth = iota
	// FullSample is the sample taken by ANALYZE.
	FullSample
)
