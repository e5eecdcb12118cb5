// Package state stores the state of all shards of a storage process in one Pebble database.
// Pebble's own write-ahead log is disabled, so the Raft log is the only log.
//
// Applied writes are durable once Pebble has flushed them. A shard's applied position is written in
// the same batch as its writes, so after a crash the log is replayed from exactly that position.
// The log may be truncated only up to the position that Durable reports. Keyspace writes may reach
// the store later (see Behind).
//
// A Store is safe for concurrent use.
package state

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// spoolSuffix is appended to the store's directory name to name the directory for snapshot files.
const spoolSuffix = ".copies"

// Options holds the settings of a Store.
type Options struct {
	FS         vfs.FS // nil means the operating system's filesystem
	CacheBytes int64  // 0 means 256 MiB
	MemTable   uint64 // 0 means 32 MiB
	Logger     *slog.Logger
	// Reserve returns the bytes of disk space that snapshots must leave free. If it is nil, there is
	// no reserve.
	Reserve func() uint64
	// Fatal is called with a background error that Pebble cannot recover from. The process must then
	// exit, because later writes would not be durable.
	Fatal func(error)
}

// Store holds the state of all shards in a process.
type Store struct {
	*pebble.DB
	cache *pebble.Cache
	log   *slog.Logger
	opts  *pebble.Options

	fs       vfs.FS
	spoolDir string // holds snapshots in transit, and is cleared at startup
	spools   atomic.Uint64
	reserve  func() uint64
	exports  chan struct{} // semaphore that allows one export at a time
	// exporting counts the running export and the waiting ones.
	exporting atomic.Int64
	imports   sync.Mutex // held during an import

	using  sync.RWMutex // see Use; guards closed
	closed bool
}

// Open opens or creates the store in dir.
func Open(dir string, o Options) (*Store, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = 256 << 20
	}
	if o.MemTable == 0 {
		o.MemTable = 32 << 20
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Reserve == nil {
		o.Reserve = func() uint64 { return 0 }
	}
	tables := &patientFS{FS: o.FS}
	if err := checkList(o.FS, dir); err != nil {
		return nil, err
	}
	spoolDir := dir + spoolSuffix
	if err := o.FS.RemoveAll(spoolDir); err != nil {
		return nil, fmt.Errorf("remove leftover snapshot files: %w", err)
	}
	fatal := func(err error) {
		o.Logger.Error("state store failed", "error", err)
		if o.Fatal != nil {
			o.Fatal(err)
		}
	}
	cache := pebble.NewCache(o.CacheBytes)
	po := &pebble.Options{
		FS:                          tables,
		Comparer:                    mvcc.Comparer,
		Cache:                       cache,
		DisableWAL:                  true,
		MemTableSize:                o.MemTable,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       2,
		L0StopWritesThreshold:       64,
		MaxOpenFiles:                4096,
		FormatMajorVersion:          pebble.FormatNewest,
		Logger:                      logger{o.Logger, fatal},
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) {
				if dberr.NoSpace(err) {
					tables.recordDiskFull()
					return
				}
				fatal(err)
			},
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				fatal(dberr.Wrap(info.Details, dberr.DataCorrupted, "state file %s is corrupt", info.Path))
			},
		},
	}
	// Schedule waiting compactions only when one finishes, instead of also polling ten times per
	// second.
	po.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	for i := range po.Levels {
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		// With this size, tables of a few megabytes have a single index level, which saves one block
		// per seek.
		po.Levels[i].IndexBlockSize = 128 << 10
	}
	po.EnsureDefaults() // Import uses these options to write tables.
	db, err := pebble.Open(dir, po)
	if err != nil {
		cache.Unref()
		return nil, openError(o.FS, dir, err)
	}
	return &Store{
		DB: db, cache: cache, log: o.Logger, opts: po,
		fs: o.FS, spoolDir: spoolDir, reserve: o.Reserve, exports: make(chan struct{}, 1),
	}, nil
}

// Use keeps the store open until Done is called. It is for goroutines that may outlive their shard,
// and returns false if the store is already closed.
func (s *Store) Use() bool {
	if s.using.RLock(); s.closed {
		s.using.RUnlock()
		return false
	}
	return true
}

// Done must be called after each Use that returned true.
func (s *Store) Done() { s.using.RUnlock() }

// Close flushes and closes the store. Flushing leaves nothing to replay at the next start.
func (s *Store) Close() error {
	s.using.Lock()
	s.closed = true
	s.using.Unlock()
	err := s.Flush()
	err = errors.Join(err, s.DB.Close())
	s.cache.Unref()
	return err
}

// Abandon closes without flushing, as a crash would.
func (s *Store) Abandon() error {
	err := s.DB.Close()
	s.cache.Unref()
	return err
}

// Applied returns the log position that a shard has applied. It returns the zero Applied if the
// shard has no state.
func (s *Store) Applied(shard uint32) (Applied, error) {
	a, _, err := positionsIn(s.DB, shard, false)
	return a, err
}

// Durable returns the applied position that a shard would have after a crash, before it replays the
// log.
func (s *Store) Durable(shard uint32) (Applied, error) {
	a, b, err := positionsIn(s.DB, shard, true)
	if b != nil && b.Before.Index < a.Index {
		a = b.Before
	}
	return a, err
}

// positionsIn atomically reads a shard's applied position and its Behind record.
func positionsIn(db *pebble.DB, shard uint32, durable bool) (a Applied, b *Behind, err error) {
	applied, behind := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, shard, mvcc.SysApplied)), behindKey(shard)
	it, err := db.NewIter(&pebble.IterOptions{OnlyReadGuaranteedDurable: durable})
	if err != nil {
		return a, nil, fmt.Errorf("read applied position of shard %d: %w", shard, err)
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	read := func(key []byte) (val []byte, found bool, err error) {
		it.SetBounds(key, append(bytes.Clone(key), 0))
		if !it.First() {
			return nil, false, it.Error()
		}
		val, err = it.ValueAndErr()
		return val, err == nil, err
	}
	val, found, err := read(applied)
	if found {
		a, err = DecodeApplied(val)
	}
	if err != nil {
		return a, nil, err
	}
	if val, found, err = read(behind); found {
		b, err = decodeBehind(val)
	}
	return a, b, err
}

// Shards lists the shards that have state.
func (s *Store) Shards() (ids []uint32, err error) {
	it, err := s.NewIter(&pebble.IterOptions{})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; {
		k := it.Key()
		if len(k) < 5 {
			return nil, dberr.New(dberr.DataCorrupted, "state store holds the key %x", k)
		}
		id := uint32(k[0])<<24 | uint32(k[1])<<16 | uint32(k[2])<<8 | uint32(k[3])
		ids = append(ids, id)
		_, upper := mvcc.ShardSpan(id)
		ok = it.SeekGE(upper)
	}
	return ids, it.Error()
}

// Empty reports whether the store has no data for a shard, not even from an unfinished split.
func (s *Store) Empty(shard uint32) (empty bool, err error) {
	lower, upper := mvcc.ShardSpan(shard)
	it, err := s.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return false, err
	}
	return !it.First(), errors.Join(it.Error(), it.Close())
}

// logger forwards Pebble's log messages.
type logger struct {
	log   *slog.Logger
	fatal func(error)
}

func (l logger) Infof(format string, args ...any) { l.log.Debug(fmt.Sprintf(format, args...)) }
func (l logger) Errorf(format string, args ...any) {
	l.log.Warn("state store: " + fmt.Sprintf(format, args...))
}

// Fatalf must not return: Pebble relies on it.
func (l logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	l.fatal(err)
	panic(err)
}
