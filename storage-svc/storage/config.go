package storage

import (
	"cmp"
	"errors"
	"os"
	"time"

	"nodedb.internal/services/base/config"
	"nodedb.internal/storage-svc/internal/shard"
)

// Config holds the settings of the storage service.
type Config struct {
	CacheBytes    config.Size   // size of the store's block cache
	KeyMemory     config.Size   // memory for keyspaces; 0 is a quarter of the available memory
	SeriesMemory  config.Size   // memory for the series of time-series collections
	IndexMemory   config.Size   // memory for vector and text indexes; 0 is a quarter of the available memory
	SegmentBytes  config.Size   // size of a log segment; 0 derives it from the disk size
	ReserveBytes  config.Size   // free disk space below which writes are refused
	SnapshotBytes config.Size   // size at which a shard's log is truncated
	CollectEvery  time.Duration // interval between garbage collections of old versions
	MaxRequests   int           // maximum number of concurrent requests
	MaxTxn        config.Size   // bytes that one transaction may write to one shard
	MaxChangeLog  config.Size   // size of the change logs of tables, and of topics; 0 is a tenth of the disk
	WorkMem       config.Size   // bytes that one read may hold in one shard
	WriteOutAt    config.Size   // size above which a transaction's write buffer is spilled
	WriteBehind   bool          // Keyspace writes are buffered before they reach the store.
}

// writeOutAt names the environment variable with which tests lower the spill threshold, in their
// own process and in those that they start. Its value is a size.
const writeOutAt = "NODEDB_TEST_WRITE_OUT_AT"

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := shard.DefaultConfig()
	early := config.Size(c.WriteOutAt)
	if s := os.Getenv(writeOutAt); s != "" {
		if err := early.Set(s); err != nil {
			panic(writeOutAt + ": " + err.Error())
		}
	}
	return Config{
		WriteOutAt:    early,
		WriteBehind:   c.WriteBehind,
		CacheBytes:    256 << 20,
		SeriesMemory:  512 << 20,
		SnapshotBytes: config.Size(c.SnapshotBytes),
		CollectEvery:  30 * time.Second,
		MaxRequests:   8192,
		MaxTxn:        config.Size(c.MaxTransaction),
		WorkMem:       config.Size(c.WorkMem),
	}
}

// Configure registers the settings.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup("Storage")
	set.Size(&c.CacheBytes, "storage-cache", "size of the block cache for stored data")
	set.Size(&c.KeyMemory, "kv-memory", "memory for caching Redis keys; keys that do not fit are read from disk; 0: a quarter of the available memory")
	set.Size(&c.SeriesMemory, "series-memory", "memory for the series (tag sets) of time-series collections; series that do not fit are read from disk")
	set.Size(&c.IndexMemory, "index-memory", "memory for vector and text indexes; writes that add to them are refused when a tenth is left; 0: a quarter of the available memory")
	set.Size(&c.SegmentBytes, "log-segment", "size of a Raft log segment file; 0: chosen from the size of the disk")
	set.Size(&c.ReserveBytes, "disk-reserve", "free disk space below which writes are refused; 0: 2 GiB or a tenth of the disk, whichever is less")
	set.Size(&c.SnapshotBytes, "log-per-shard", "size at which a shard's Raft log is truncated")
	set.Duration(&c.CollectEvery, "gc-interval", "interval between garbage collections of old row versions")
	set.Alias("collect-every", "gc-interval")
	set.Size(&c.MaxTxn, "max-transaction", "maximum amount of data that one transaction may write to one shard")
	set.Size(&c.MaxChangeLog, "max-change-log", "size of this node's change logs, above which the oldest changes are removed; topics have a separate limit of this size, at which PUBLISH fails; 0: a tenth of the disk")
	set.Size(&c.WorkMem, "storage-work-mem", "maximum memory that one read may use in one shard")
	set.Bool(&c.WriteBehind, "kv-write-behind", "buffer keyspace writes in memory before storing them; they are durable in the Raft log either way")
	set.Check(c.Validate)
}

// shardConfig returns the configuration of each shard. diskBytes is the size of the disk, or 0 if it is unknown.
func (c *Config) shardConfig(diskBytes uint64) shard.Config {
	s := shard.DefaultConfig()
	s.SnapshotBytes, s.MaxTransaction, s.WorkMem = int64(c.SnapshotBytes), int64(c.MaxTxn), int64(c.WorkMem)
	s.WriteOutAt, s.WriteBehind = int64(c.WriteOutAt), c.WriteBehind
	s.MaxChangeLog = cmp.Or(int64(c.MaxChangeLog), int64(diskBytes/10), s.MaxChangeLog)
	return s
}

// Validate rejects invalid settings.
func (c *Config) Validate() error {
	switch {
	case c.CacheBytes < 1<<20:
		return errors.New("storage-cache must be at least 1MiB")
	case c.KeyMemory != 0 && c.KeyMemory < 16<<10:
		return errors.New("kv-memory must be at least 16KiB")
	case c.SeriesMemory < 16<<10:
		return errors.New("series-memory must be at least 16KiB")
	case c.IndexMemory != 0 && c.IndexMemory < 64<<10:
		return errors.New("index-memory must be at least 64KiB")
	case c.SnapshotBytes < 64<<10:
		return errors.New("log-per-shard must be at least 64KiB")
	case c.CollectEvery < time.Second:
		return errors.New("gc-interval must be at least 1s")
	case c.MaxTxn < 1<<20:
		return errors.New("max-transaction must be at least 1MiB")
	case c.MaxChangeLog != 0 && c.MaxChangeLog < 64<<10:
		return errors.New("max-change-log must be at least 64KiB")
	case c.WorkMem < 1<<20:
		return errors.New("storage-work-mem must be at least 1MiB")
	}
	return nil
}
