// Package plan defines the operations that a gateway sends to storage. They form a closed union,
// with one struct per operation and one file per engine.
//
// An operation carries collection IDs with the descriptor version that it was planned with, encoded
// keys, and bound expressions. It never carries SQL or object names. Expressions see the columns
// listed in Source.Columns, in that order, and the request's parameters. Operations are immutable,
// and tests can compare them with reflect.DeepEqual.
package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Kind identifies the type of an operation on the wire. Its values must never be renumbered.
type Kind uint8

// These are the operation kinds. The value 13 must not be reused.
const (
	KindPointGet      Kind = 1
	KindPointInsert   Kind = 2
	KindPointUpsert   Kind = 3
	KindPointUpdate   Kind = 4
	KindPointDelete   Kind = 5
	KindBatchInsert   Kind = 6
	KindScan          Kind = 7
	KindRangeScan     Kind = 8
	KindIndexLookup   Kind = 9
	KindBulkUpdate    Kind = 10
	KindBulkDelete    Kind = 11
	KindTruncate      Kind = 12
	KindBackfillIndex Kind = 14
	KindDropIndex     Kind = 15
	KindClaim         Kind = 16
	KindDropKeys      Kind = 17
	KindOwners        Kind = 18
	KindBackfillKeys  Kind = 19
	KindExpand        Kind = 24
	KindStatistics    Kind = 25
	KindSize          Kind = 26

	KindKVGet    Kind = 32
	KindKVPut    Kind = 33
	KindKVDelete Kind = 34
	KindKVScan   Kind = 35

	KindKeyspaceRun   Kind = 36
	KindKeyspaceAwait Kind = 37
	KindKeyspaceGet   Kind = 38
	KindKeyspaceScan  Kind = 39
	KindKeyspaceLend  Kind = 40
	KindKeyspaceStore Kind = 41
	KindFeed          Kind = 42

	KindDrawValues   Kind = 48
	KindReadSequence Kind = 49
	KindSetSequence  Kind = 50
	KindReturnValues Kind = 51

	KindPrepare Kind = 64
	KindDecide  Kind = 65
	KindResolve Kind = 66
	KindRenew   Kind = 67
	KindCancel  Kind = 68
	KindCommit  Kind = 69
	KindInquire Kind = 70
	KindFloor   Kind = 71
	KindRelease Kind = 72
	KindSettle  Kind = 73
	KindBundle  Kind = 74

	KindLocking Kind = 80

	KindIngest       Kind = 96
	KindSeriesScan   Kind = 97
	KindSeriesDelete Kind = 98

	KindSearch        Kind = 112
	KindSearchCounts  Kind = 113
	KindAwaitShadow   Kind = 114
	KindReportShadows Kind = 115

	KindReadChanges  Kind = 128
	KindAwaitChanges Kind = 129
	KindTrimChanges  Kind = 130
	KindWriteMarkers Kind = 131
	KindPublish      Kind = 132
)

// Op is an operation. The set is closed.
type Op interface {
	Kind() Kind
	About() About
}

// Table identifies a collection and the schema version that the plan was built with.
type Table struct {
	ID      catalog.ID
	Version uint32
}

// LockMode is the strength of a row lock that a read takes.
type LockMode uint8

const (
	NoLock LockMode = iota
	ForKeyShare
	ForShare
	ForNoKeyUpdate
	ForUpdate
)

// LockWait selects how a locking read treats a row that another transaction has locked.
type LockWait uint8

const (
	Wait LockWait = iota
	NoWait
	SkipLocked
)

// Source holds the fields that all read operations share: the columns to decode, the filter, and the
// output.
type Source struct {
	Table Table
	// Columns lists column IDs in ascending order. In the expressions below, expr.Column.Index is a
	// position in this list. catalog.RowID (0) is the hidden key.
	Columns []uint32
	Types   []value.Type // the types of Columns
	Filter  expr.Expr    // nil keeps all rows
	Project []expr.Expr  // nil returns Columns unchanged
	// OrderBy sorts the shard's rows, and the results arrive in that order. With Limit, only the
	// first rows are kept (top-k). The sort keys are expressions over Columns.
	OrderBy []expr.SortKey
	Limit   int64 // the most rows that this shard returns, or 0 for no limit
	// Sorted lets a read with a Limit stop early. With OrderBy, it is the number of leading sort
	// keys by which the rows are already ordered. With Aggregate, any value above 0 means that the
	// rows of each group are adjacent, so the first Limit groups are returned complete.
	Sorted int
	// Aggregate turns the rows into partial aggregates, one row per group.
	Aggregate *Aggregate
	Lock      LockMode
	LockWait  LockWait
}

// Aggregate groups rows by GroupBy and returns, for each group, the group's
// values followed by the partial states (expr.PartialTypes) of Calls. Without
// GroupBy there is exactly one group, even without rows.
type Aggregate struct {
	GroupBy []expr.Expr
	Calls   []expr.AggCall
}

// Span is the range of encoded keys [Lower, Upper). An empty Upper means that there is no upper
// bound.
type Span struct {
	Lower, Upper []byte
	// Home is 1 plus the vshard of all rows in the span, or 0 if they may be in any vshard. It lets the
	// other shards skip the span, and is sent only with Expand.
	Home uint16
}
