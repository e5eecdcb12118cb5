package shard

import (
	"context"
	"log/slog"
	"time"

	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/shadow"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// Oracle is the timestamp oracle. Each timestamp is higher than all that were issued before the
// call.
type Oracle interface {
	Fetch(ctx context.Context) (uint64, error)
}

// Peers sends requests to other shards.
type Peers interface {
	// Inquire asks a transaction's primary shard for its outcome. If wait is true, it returns only
	// when the transaction is decided or ctx ends.
	Inquire(ctx context.Context, anchor uint16, id plan.TxnID, wait bool) (wire.Outcome, uint64, error)
	// Resolve sends an outcome to the shard that holds its first prepare record.
	Resolve(ctx context.Context, o plan.Outcome) error
	// Send implements engine.Host.Send.
	Send(ctx context.Context, vshard uint16, op func() plan.Op) error
}

// Catalog provides the collection descriptors.
type Catalog interface {
	// Current returns the newest catalog snapshot that this node has.
	Current() *catalog.Snapshot
	// Newer waits for a snapshot that is newer than version.
	Newer(ctx context.Context, version uint64) (*catalog.Snapshot, error)
}

// Options holds the dependencies that the process provides to a shard.
type Options struct {
	Node  string
	Epoch uint64 // placement epoch, used if the shard has no state yet
	// Voters are the initial members of a shard that has no state yet. If it is empty, this node is
	// the only one. If Join is true, the replica instead waits for a leader to add it.
	Voters []string
	Join   bool
	// Founded is true if a split created the state, so that the log begins after it.
	Founded bool
	// Network connects to the other replicas. It is nil if there are none.
	Network        *raftnet.Network
	First          uint16 // the shard's first vshard
	Last           uint16 // its last vshard
	DB             *state.Store
	Log            *raftlog.Group
	Oracle         Oracle
	Peers          Peers
	Catalog        Catalog
	Tables         *engines.Tables
	Detector       *locktable.Detector
	Runtimes       []engines.Runtime // If nil, the shard creates its own, with 1 GiB of memory.
	Shadows        *shadow.Set       // If nil, searches scan.
	SampleThrottle SampleThrottle    // If nil, only ANALYZE takes full samples of tables.
	Memory         *exec.Pool        // memory for the rows that reads hold; nil is unlimited
	Space          func() error      // returns a DiskFull error while writes must be rejected
	Logger         *slog.Logger
	Metrics        *Metrics
	Fatal          func(error) // called when the process must exit
	// Behind is the process's memory budget for write-behind buffers. If it is nil, the shard does
	// not share a budget.
	Behind *writebehind.Budget
	// IsAlive reports whether a node is not considered dead. It must not block. If it is nil, no node
	// counts as alive.
	IsAlive func(node string) bool
	// OnLeadership, unless nil, is called when this replica starts serving as the leader. It must not
	// block.
	OnLeadership func(shard uint32, term uint64)
	Config       Config
}

// Config holds the tuning parameters of a shard.
type Config struct {
	SnapshotBytes    int64         // log size at which the log is truncated
	TrailingBytes    int64         // log bytes kept for slow replicas; 0 uses raftgroup's default
	RenewWithin      time.Duration // A transaction not renewed for this long loses its writes and locks.
	RecoverAfter     time.Duration // A transaction inquired about and not renewed for this long is aborted.
	RecordsFor       time.Duration // how long commit records and outcomes are kept
	SchemaChangeWait time.Duration // how long a schema change waits for older transactions
	MaxTransaction   int64         // maximum bytes of one transaction in one shard
	MaxChangeLog     int64         // bytes of table logs, and of topics, that all shards of the node may have
	WriteOutAt       int64         // size in bytes above which a write buffer is spilled
	WorkMem          int64         // bytes that one read may hold in memory
	WriteBehind      bool          // Keyspace writes are buffered before they reach the store.
}

// DefaultConfig returns the defaults, whose timeouts are those of the transaction protocol.
func DefaultConfig() Config {
	return Config{
		SnapshotBytes:    64 << 20,
		RenewWithin:      5 * time.Second,
		RecoverAfter:     3 * time.Second,
		RecordsFor:       15 * time.Minute,
		SchemaChangeWait: 5 * time.Second,
		MaxTransaction:   1 << 30,
		MaxChangeLog:     16 << 30,
		WriteOutAt:       1 << 20,
		WorkMem:          64 << 20,
		WriteBehind:      true,
	}
}
