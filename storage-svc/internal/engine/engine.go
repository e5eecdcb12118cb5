// Package engine is what a shard and the engines that keep its collections know of each other. An
// engine is a folder beside this file, with a line in engines/engines.go.
//
// An engine says which versions a write produces and what a read yields. It knows neither
// replication nor transactions: it reads through the views of a Shard and writes through a Tx, whose
// owner decides when a lock is waited for, at which timestamp versions become visible and how they
// are made durable.
//
// An operation is about rows, which every collection has, or it is one engine's own
// (plan.About.Engine). Readers and Queries are asked for their batches: a sink that went through an
// interface would cost each request an allocation.
//
// An engine that also keeps state at the leader implements Stateful.
//
// Engines and Tables are safe for concurrent use. What a Table returns belongs to one execution.
package engine

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine is a way to keep collections.
type Engine interface {
	// Name is what descriptors and operations call it.
	Name() catalog.Engine
	// Noun is what errors call one of its collections: "a sequence".
	Noun() string
	// Open makes a descriptor ready.
	Open(c *catalog.Collection) (Table, error)
}

// Table is a descriptor made ready. now is the time, in microseconds since 2000, by which expired
// keys are gone.
type Table interface {
	// Desc returns the descriptor.
	Desc() *catalog.Collection
	// Writer prepares a write, or a read that locks.
	Writer(op plan.Op, shard uint32, c *expr.Ctx, now int64) (Writer, error)
	// Reader prepares a read of rows.
	Reader(op plan.Op, c *expr.Ctx, now int64) (Reader, error)
	// Query prepares a read that is the engine's own.
	Query(op plan.Op, shard uint32, now int64) (Query, error)
	// Summarize makes the statistics of the rows in a shard; the same of the same rows.
	Summarize(ctx context.Context, view *mvcc.View, shard uint32, d Depth) (*stats.Summary, error)
}

// Own tells whether only one engine knows an operation.
func Own(a *plan.About) bool { return a.Engine != "" }
