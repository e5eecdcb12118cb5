// Package rpcclient defines the interfaces between services, and the clients that call them over a
// transport.
//
// Every interface is implemented twice: by the service itself, and by a client in this package.
// Callers cannot tell which one they have. All implementations are safe for concurrent use.
package rpcclient

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// Storage executes operations at one storage process.
type Storage interface {
	// Execute executes req and passes the rows to sink in batches. It does not produce the next batch
	// before sink has returned, and an error from sink ends the execution. sink may be nil if no rows
	// are expected. Errors have dberr codes.
	Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
}

// Replicas manages the shard replicas of a storage process. Every remote Storage also implements
// Replicas.
type Replicas interface {
	// Shard executes req on this process's replica of the shard. A request that needs the leader
	// fails on a follower with NotLeader, which names the leader.
	Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error)
	// Waits receives the row lock waits of another process, and returns the waits that must be
	// aborted to break a distributed deadlock.
	Waits(ctx context.Context, w *wire.LockWaits) (wire.LockVictims, error)
}

type noJobsKey struct{}

// WithoutJobs marks a request as coming from a process that does not host membership.
func WithoutJobs(ctx context.Context) context.Context {
	return context.WithValue(ctx, noJobsKey{}, true)
}

// MayRunJobs reports whether storage may trust a request that claims to belong to a membership job.
func MayRunJobs(ctx context.Context) bool { return ctx.Value(noJobsKey{}) == nil }
