// Package engine defines the interfaces between a shard and the engines that store its collections.
// Each engine is a subdirectory of this package and is registered in engines/engines.go.
//
// An engine decides which versions a write produces and what a read returns. It knows nothing about
// replication or transactions. It reads through the views of a Shard and writes through a Tx. The
// owner of the Tx decides when to wait for a lock, at which timestamp versions become visible, and
// how they are made durable.
//
// An operation either works on rows, which every collection has, or is specific to one engine
// (plan.About.Engine). The shard pulls batches from Readers and Queries, because passing a sink
// through an interface would cost each request an allocation.
//
// An engine that also keeps state at the leader implements Stateful.
//
// Engines and Tables are safe for concurrent use. The values that a Table returns belong to one
// execution.
package engine

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine is a storage engine for collections.
type Engine interface {
	// Name returns the engine's name in descriptors and operations.
	Name() catalog.Engine
	// Noun returns the phrase for one of its collections in error messages, such as "a sequence".
	Noun() string
	// Open compiles a descriptor into a Table.
	Open(c *catalog.Collection) (Table, error)
}

// Table is a compiled collection descriptor. In its methods, now is the time against which expiry
// is checked, in microseconds since 2000.
type Table interface {
	// Desc returns the descriptor.
	Desc() *catalog.Collection
	// Writer prepares a write or a locking read.
	Writer(op plan.Op, shard uint32, c *expr.Ctx, now int64) (Writer, error)
	// Reader prepares a read of rows.
	Reader(op plan.Op, c *expr.Ctx, now int64) (Reader, error)
	// Query prepares an engine-specific read.
	Query(op plan.Op, shard uint32, now int64) (Query, error)
	// Summarize computes statistics of the rows in a shard. The same rows always give the same
	// result.
	Summarize(ctx context.Context, view *mvcc.View, shard uint32, d Depth) (*stats.Summary, error)
}

// Own reports whether an operation is specific to one engine.
func Own(a *plan.About) bool { return a.Engine != "" }
