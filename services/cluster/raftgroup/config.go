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
	// ApplyBatch applies committed entries in order and returns one answer an
	// entry, which Future.Wait hands to the proposer. Entries are of type
	// raft.LogCommand and raft.LogConfiguration. Entries at or below the index
	// that was applied before are skipped (any answer will do). It must not
	// fail: an error that it cannot answer with is the end of the process.
	ApplyBatch(entries []*raft.Log) []any
	// Persisted makes durable what is applied, at least up to the last entry that ApplyBatch returned for,
	// and returns the index and term up to which the state is now durable, as read back from durable storage.
	// Start calls it too, to learn where the state stands; 0, 0 is empty. Start cuts no log by the answer, so
	// a state that has just caught up from the log may answer that one call with what is applied but not durable.
	Persisted(ctx context.Context) (index, term uint64, err error)
	// Restore replaces the state by one that another replica sent: all of it or, if
	// it fails, nothing. If the process crashes meanwhile, or just after, Start calls it
	// again.
	Restore(r io.Reader) error
}

// Committer is an FSM that can use to know that entries are committed before it applies
// them. It is told where that comes with the sync of its own log: of a group's only
// voter.
type Committer interface {
	Committed(entries []*raft.Log)
}

// Verifier is an FSM that looks at a state of size bytes before it is taken over:
// one that it refuses leaves no trace. index and term are those up to which the
// sender claims to have applied the log.
type Verifier interface {
	Verify(r io.Reader, size int64, index, term uint64) error
}

// Config says what Start runs.
type Config struct {
	// ID is the group's number on the network, in logs and in errors.
	ID uint64
	// Node is this member's stable name.
	Node string
	// Log keeps the entries, the votes and the snapshots' metadata.
	Log *raftlog.Group
	// FSM holds the state.
	FSM FSM
	// Logger gets elections and failures; slog.Default if nil.
	Logger *slog.Logger
	// Network reaches the peers; nil if there will never be any. Its node is
	// Node. The groups of a process share it, and their IDs differ.
	Network *raftnet.Network
	// Voters is the first configuration of a group that has no state yet; empty
	// means this node alone. Later configurations are in the log.
	Voters []string
	// Join starts without a configuration, and waits to be added by a leader.
	Join bool
	// Founded: the state of the group was made by other means, the same for all of
	// Voters, and stands at index 1 of term 1. The log begins behind it, as behind a
	// snapshot, so that nobody takes the group for an empty one.
	Founded bool
	// SnapshotBytes is the size of the group's entries in the log at which a
	// snapshot is taken and the log truncated; 0 leaves that to the caller.
	SnapshotBytes int64
	// TrailingBytes of entries are kept at truncation for slow followers; 0
	// means 8 MiB. A sole voter keeps none.
	TrailingBytes int64
}
