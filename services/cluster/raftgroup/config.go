package raftgroup

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
)

// FSM is the state machine of a group.
type FSM interface {
	// ApplyBatch applies committed entries in order and returns one response per entry, which
	// Future.Wait passes to the proposer. The entries have type raft.LogCommand or
	// raft.LogConfiguration. ApplyBatch skips entries at or below the applied index and may return
	// any response for them. It cannot fail: an error that it cannot return as a response must
	// terminate the process.
	ApplyBatch(entries []*raft.Log) []any
	// Persisted makes the applied state durable, at least up to the last entry for which ApplyBatch
	// has returned. It returns the index and term up to which the state is now durable, as read back
	// from durable storage. An empty state returns 0, 0.
	//
	// Start also calls Persisted, to find the FSM's position. Start does not truncate the log based
	// on the result, so for that one call an FSM that has just replayed the log may return a
	// position that is applied but not yet durable.
	Persisted(ctx context.Context) (index, term uint64, err error)
	// Restore replaces the state with a snapshot sent by another replica. If it fails, it must leave
	// the state unchanged. If the process crashes during or just after Restore, Start calls it
	// again.
	Restore(r io.Reader) error
}

// Committer is an FSM that wants to know that entries are committed before it applies them.
// Committed is called only on a group's sole voter, where an entry is committed as soon as the
// local log is synced.
type Committer interface {
	Committed(entries []*raft.Log)
}

// Verifier is an FSM that validates a received snapshot of size bytes before it is installed. A
// rejected snapshot leaves no trace. The index and term are the position up to which the sender
// claims to have applied the log.
type Verifier interface {
	Verify(r io.Reader, size int64, index, term uint64) error
}

// Config holds the parameters of Start.
type Config struct {
	// ID is the group's number on the network, in logs and in errors.
	ID uint64
	// Node is this member's stable name.
	Node string
	// Log stores the entries, the votes and the snapshot metadata.
	Log *raftlog.Group
	// FSM holds the state.
	FSM FSM
	// Logger receives messages about elections and failures. It defaults to slog.Default.
	Logger *slog.Logger
	// Network connects the group to its peers. It may be nil if the group will never have peers. Its
	// node name must equal Node. All groups of a process share one Network and must have distinct
	// IDs.
	Network *raftnet.Network
	// Voters is the initial configuration of a group that has no state yet. If it is empty, this
	// node is the only voter. Later configurations are stored in the log.
	Voters []string
	// Join makes the member start without a configuration and wait until a leader adds it.
	Join bool
	// Founded means that the FSM's state was created outside Raft, is identical on all Voters, and
	// is at index 1 of term 1. The log starts after that index, as it would after a snapshot, so
	// that no replica mistakes the group for an empty one.
	Founded bool
	// SnapshotBytes is the total size of the group's log entries at which the group takes a snapshot
	// and truncates the log. If it is 0, the caller must take snapshots itself.
	SnapshotBytes int64
	// TrailingBytes is the amount of log that truncation keeps for slow followers. The default is 8
	// MiB. A sole voter keeps none.
	TrailingBytes int64
}
