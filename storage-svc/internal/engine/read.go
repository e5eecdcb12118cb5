package engine

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Shard is what a read sees of one shard.
type Shard struct {
	ID          uint32
	View        *mvcc.View
	Span        Span   // of a scan
	First, Last uint16 // of a read by key: the vshards that are looked for here
}

// Reader runs one read of the rows that its operation names or scans.
type Reader interface {
	// Open reads shards as if they were one. It fails with Spreads once it has looked at more than
	// small rows; 0: any number. Close follows in any case, before the views are closed.
	Open(shards []Shard, small int, budget *exec.Budget) (exec.Operator, error)
	Close() error
	// Differs returns the prefix of a row that the read finds in one of two views of a shard, and that
	// has another version in the other one; nil if there is none. Limits do not count.
	Differs(ctx context.Context, seen [2]Shard) (row []byte, err error)
}

// Query runs one read that is an engine's own, at one shard.
type Query interface {
	// Keys returns the prefixes that it looks at; nil: the span that its operation scans.
	Keys() [][]byte
	// Next returns a batch of the answer, which is good until the next call; nil at the end. The
	// shard is the same in all calls.
	Next(ctx context.Context, s Shard) (*value.Batch, error)
	// Close comes before the view is closed.
	Close() error
}

// Depth says how closely Table.Summarize looks.
type Depth uint8

const (
	// Glance is quick enough for a planner to wait for it.
	Glance Depth = iota
	// Survey is what ANALYZE asks for.
	Survey
)
