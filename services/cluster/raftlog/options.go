package raftlog

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options are the tunables and seams of a Log. The zero value is usable.
type Options struct {
	// FS is where the log lives; vfs.Default if nil.
	FS vfs.FS
	// SegmentSize is the size in bytes of a full segment. 0 means 64 MiB, and
	// less on a small disk. It is rounded to whole blocks.
	SegmentSize int64
	// CacheBytes bounds the memory of recent entries that are kept so that
	// followers can be fed without reading the disk; 0 means 32 MiB.
	CacheBytes int64
	// Reserve is the free disk space in bytes below which Space reports Low.
	// The least of it, 2 GiB and a tenth of the disk counts, and at least two
	// segments. 0 means 2 GiB.
	Reserve int64
	// Logger gets recoveries, low space and failures; slog.Default if nil.
	Logger *slog.Logger
	// Fatal is called once, from a goroutine of its own, when a write or a sync
	// failed or hung. The log accepts nothing any more, and the process should
	// exit: whether unsynced data reached the disk can no longer be known.
	Fatal func(error)
	// OnSpace is called when Space().Low changes.
	OnSpace func(Space)
	// OnSync is called after each sync of a batch, for metrics.
	OnSync func(Sync)
	// SyncTimeout is how long one sync may take before it counts as failed; 0
	// means 10 s.
	SyncTimeout time.Duration
	// SpaceInterval is how often free disk space is measured; 0 means 1 s.
	SpaceInterval time.Duration
}

// Sync describes one write and sync of a batch.
type Sync struct {
	Bytes   int           // written
	Records int           // in the batch
	Groups  int           // that had records in it
	Took    time.Duration // of the write and the sync
}

// Space tells how much room the log has.
type Space struct {
	// Low asks the user of the log to refuse what adds data, and to go on with
	// what frees space (snapshots, truncation). It clears by itself.
	Low bool
	// Free and Reserve are in bytes; both are 0 where the filesystem cannot tell.
	Free, Reserve uint64
	// Refused is why the next segment could not be prepared, nil if it could.
	Refused error
}

// Stats counts what a Log did since it was opened.
type Stats struct {
	Syncs     uint64        // batches synced
	Bytes     uint64        // bytes of batches, padding included
	Records   uint64        // records in them
	SyncTime  time.Duration // spent in writes and syncs
	Segments  int           // files that hold data now
	DiskBytes int64         // of those files
	LiveBytes int64         // of entries that are not truncated
	Rewritten uint64        // bytes of entries that were copied forward
	Recycled  uint64        // segments used again
	Queued    int           // writes that wait for the next batch
}

// Recovery describes what Open did to a log that was not closed cleanly: the
// last, unfinished batch was cut off. Nothing in it had been acknowledged.
type Recovery struct {
	File   string
	Offset int64 // where the cut is
	Bytes  int64 // that were cleared
}
