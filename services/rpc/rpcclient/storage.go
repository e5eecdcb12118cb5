// Package rpcclient holds the interfaces by which services meet, and the clients
// that reach them over a transport.
//
// Every interface is implemented twice: by the service itself, and by a client
// here that speaks to it over transport. Who calls cannot tell which it has.
// Implementations are safe for concurrent use.
package rpcclient

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// Storage executes operations at one storage process.
type Storage interface {
	// Execute carries out req. Rows go to sink batch by batch; the next one is
	// not produced before sink returns, and sink's error ends the execution.
	// sink may be nil where no rows are expected. Errors carry dberr codes.
	Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
}

// Replicas looks after the replicas of a storage process's shards. Storages that
// are reached over a transport are Replicas as well.
type Replicas interface {
	// Shard carries out req at this process's replica of the shard. What needs the
	// leader fails elsewhere with NotLeader, which names it.
	Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error)
	// Waits takes the waits for row locks of another process, and returns those
	// that must give way, since they are part of a deadlock over several processes.
	Waits(ctx context.Context, w *wire.LockWaits) (wire.LockVictims, error)
}

type noJobsKey struct{}

// WithoutJobs marks the request of a process that is none of membership.
func WithoutJobs(ctx context.Context) context.Context {
	return context.WithValue(ctx, noJobsKey{}, true)
}

// MayRunJobs tells whether storage may believe a request that says it is of a job of membership.
func MayRunJobs(ctx context.Context) bool { return ctx.Value(noJobsKey{}) == nil }
