package raftlog

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options holds the settings and test hooks of a Log. The zero value is usable.
type Options struct {
	// FS is the filesystem in which the log is stored. It defaults to vfs.Default.
	FS vfs.FS
	// SegmentSize is the size in bytes of a full segment. 0 means 64 MiB, and
	// less on a small disk. It is rounded to whole blocks.
	SegmentSize int64
	// CacheBytes limits the memory for recent entries, which are cached so that replication does not
	// read from disk. The default is 32 MiB.
	CacheBytes int64
	// Reserve is the free disk space in bytes below which Space reports Low. The default is 2 GiB or
	// a tenth of the disk, whichever is less. The reserve is always at least two segments.
	Reserve int64
	// Logger receives messages about recovery, low disk space and failures. It defaults to
	// slog.Default.
	Logger *slog.Logger
	// Fatal is called once, in its own goroutine, when a write or sync fails or hangs. The log then
	// rejects all writes. The process should exit, because it can no longer know whether unsynced
	// data reached the disk.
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
	Bytes   int           // bytes written
	Records int           // records in the batch
	Groups  int           // groups with records in the batch
	Took    time.Duration // duration of the write and the sync
}

// Space describes the disk space available to the log.
type Space struct {
	// Low tells the log's user to reject operations that add data and to continue those that free
	// space, such as snapshots and truncation. It is cleared automatically.
	Low bool
	// Free and Reserve are in bytes. Both are 0 if the file system does not report its usage.
	Free, Reserve uint64
	// Refused is the error that prevented preparing the next segment, or nil.
	Refused error
}

// Stats counts what a Log did since it was opened.
type Stats struct {
	Syncs     uint64        // batches synced
	Bytes     uint64        // bytes of batches, padding included
	Records   uint64        // records in those batches
	SyncTime  time.Duration // spent in writes and syncs
	Segments  int           // number of files that currently hold data
	DiskBytes int64         // size of those files
	LiveBytes int64         // bytes of entries that have not been truncated
	Rewritten uint64        // bytes of entries that were copied forward
	Recycled  uint64        // segments recycled
	Queued    int           // writes that wait for the next batch
}

// Recovery describes the torn write that Open discarded from a log that was not closed cleanly.
// Nothing in that write had been acknowledged.
type Recovery struct {
	File   string
	Offset int64 // start of the torn write
	Bytes  int64 // number of bytes cleared
}
