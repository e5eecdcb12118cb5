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
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// Oracle hands out fresh timestamps: above everything that was issued before the
// call.
type Oracle interface {
	Fetch(ctx context.Context) (uint64, error)
}

// Peers asks other shards.
type Peers interface {
	// Inquire asks the shard of the anchor. With wait it returns when the
	// transaction is decided, or at the end of ctx.
	Inquire(ctx context.Context, anchor uint16, id plan.TxnID, wait bool) (wire.Outcome, uint64, error)
	// Resolve tells the shard of the first mark an outcome.
	Resolve(ctx context.Context, o plan.Outcome) error
	// Send implements engine.Host.Send.
	Send(ctx context.Context, vshard uint16, op func() plan.Op) error
}

// Catalog gives the descriptors.
type Catalog interface {
	// Current returns the newest snapshot that is known here.
	Current() *catalog.Snapshot
	// Newer waits for a snapshot that is newer than version.
	Newer(ctx context.Context, version uint64) (*catalog.Snapshot, error)
}

// Options are what a shard needs of its process.
type Options struct {
	Node  string
	Epoch uint64 // of the shard map, for a shard without state
	// Voters are the first members of a shard without state; empty is this node
	// alone. With Join the shard waits for a leader to add it.
	Voters []string
	Join   bool
	// Founded: the state came out of a split, and the log begins behind it.
	Founded bool
	// Network reaches the other replicas; nil where there are none.
	Network  *raftnet.Network
	First    uint16 // its first vshard
	Last     uint16 // its last vshard
	DB       *state.Store
	Log      *raftlog.Group
	Oracle   Oracle
	Peers    Peers
	Catalog  Catalog
	Tables   *engines.Tables
	Detector *locktable.Detector
	Runtimes []engines.Runtime // nil: the shard has its own, with a GiB of memory
	Surveys  Turn              // nil: tables are surveyed by ANALYZE only
	Memory   *exec.Pool        // that reads keep rows in; nil is unlimited
	Space    func() error      // nil, or a DiskFull error while writes must be refused
	Logger   *slog.Logger
	Metrics  *Metrics
	Fatal    func(error) // called when the process must end
	// Behind is the memory for keys that are written behind; nil: the shard shares none.
	Behind *writebehind.Budget
	// Lives tells whether a node is not taken for gone. It must not wait; nil knows of none.
	Lives func(node string) bool
	// Led is told of a lead that begins. It must not wait; nil is nobody.
	Led    func(shard uint32, term uint64)
	Config Config
}

// Config tunes a shard.
type Config struct {
	SnapshotBytes  int64         // size of the log at which it is cut
	TrailingBytes  int64         // of it that stay for slow replicas; 0: raftgroup's default
	RenewWithin    time.Duration // a transaction not renewed for this long loses its overlay and locks
	RecoverAfter   time.Duration // a transaction asked about and not renewed for this long is aborted
	RecordsFor     time.Duration // how long outcomes stay
	FloorAfter     time.Duration // how long a schema change waits for transactions that are older
	MaxTransaction int64         // bytes of one transaction in one shard
	WriteOutAt     int64         // bytes of an overlay from which on it is written out
	WorkMem        int64         // bytes that one read may keep
	WriteBehind    bool          // keys of keyspaces reach the store late
}

// DefaultConfig returns the defaults, which are the protocol's.
func DefaultConfig() Config {
	return Config{
		SnapshotBytes:  64 << 20,
		RenewWithin:    5 * time.Second,
		RecoverAfter:   3 * time.Second,
		RecordsFor:     15 * time.Minute,
		FloorAfter:     5 * time.Second,
		MaxTransaction: 1 << 30,
		WriteOutAt:     1 << 20,
		WorkMem:        64 << 20,
		WriteBehind:    true,
	}
}
