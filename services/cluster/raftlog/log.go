package raftlog

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
)

const (
	defaultSegment = 64 << 20
	firstSegment   = 1 << 20 // a small first segment makes a new log start quickly
	growth         = 4
	maxUnit        = 16<<20 + 64<<10
	// batchTarget is the size at which a batch is considered full. Larger batches do not improve
	// throughput.
	batchTarget    = 1 << 20
	defaultCache   = 32 << 20
	defaultReserve = 2 << 30
)

// ErrClosed is returned by writes after Close.
var ErrClosed = errors.New("raft log is closed")

// Log is a shared log. It is safe for concurrent use.
type Log struct {
	opts   Options
	fs     vfs.FS
	dir    string
	logger *slog.Logger
	lock   io.Closer
	unit   int // maximum bytes per write in new segments
	torn   *Recovery

	mu      sync.Mutex
	groups  map[uint64]*Group   // guarded by mu
	queue   []*op               // guarded by mu
	closing bool                // guarded by mu
	segs    []*segment          // guarded by mu; oldest first, and the last one is active
	changed sync.Cond           // uses mu; signals changes of spare, noSpace and failure
	spare   *segment            // guarded by mu; the prepared next segment
	want    int64               // guarded by mu; minimum size of the spare
	noSpace error               // why no spare segment is ready; guarded by mu
	space   Space               // guarded by mu
	low     atomic.Bool         // space.Low
	watch   map[int]func(Space) // guarded by mu
	watched int                 // the last key assigned in watch; guarded by mu

	wake chan struct{} // signals that ops are queued or the log is closing
	kick chan struct{} // wakes the segment manager
	quit chan struct{} // stops the segment manager

	failOnce sync.Once
	failed   chan struct{}
	failure  error // written before failed is closed

	committed chan struct{} // closed when the commit goroutine has exited
	kept      chan struct{} // closed when the segment manager has exited
	closeOnce sync.Once
	closeErr  error

	// files is read-locked while a segment is being read, because raft's metrics may read entries
	// after raft has stopped.
	files     sync.RWMutex
	filesGone bool // guarded by files

	ops     sync.Pool // holds *op; per log, so that tests in virtual time do not share channels
	commit  committer
	keep    segmentManager
	counter counters
}

type counters struct {
	syncs, bytes, records, syncTime, rewritten, recycled atomic.Uint64
}

// Open opens the log in dir, or creates it if there is none, and validates every byte. It reports
// corruption as a *CorruptionError. A torn final write left by a crash is not corruption: Open
// discards it and reports it through Recovered.
func Open(dir string, o Options) (*Log, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if err := makeDir(o.FS, dir); err != nil {
		return nil, err
	}
	lock, err := o.FS.Lock(o.FS.PathJoin(dir, "LOCK"))
	if err != nil {
		return nil, dberr.Wrap(err, dberr.ObjectInUse, "the raft log in %s is in use", dir)
	}
	l := newLog(dir, o)
	err = l.open()
	// Retry without the ballast if the disk is full, unless the log has failed, in which case Fatal
	// has already been called.
	if err != nil && l.Err() == nil && dberr.NoSpace(err) && l.dropBallast() {
		l.closeFiles()
		l = newLog(dir, o)
		err = l.open()
	}
	l.lock = lock
	if err != nil {
		l.closeFiles()
		return nil, err
	}
	go l.commitLoop()
	go l.manageSegments()
	return l, nil
}

func newLog(dir string, o Options) *Log {
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCache
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.SyncTimeout == 0 {
		o.SyncTimeout = 10 * time.Second
	}
	if o.SpaceInterval == 0 {
		o.SpaceInterval = time.Second
	}
	if o.SegmentSize == 0 {
		o.SegmentSize = segmentFor(o.FS, dir)
	}
	o.SegmentSize = max(blockEnd(o.SegmentSize), minSegment)
	l := &Log{
		opts: o, fs: o.FS, dir: dir, logger: o.Logger,
		unit:      int(min(maxUnit, (o.SegmentSize-dataStart(o.SegmentSize))/2)),
		groups:    make(map[uint64]*Group),
		wake:      make(chan struct{}, 1),
		kick:      make(chan struct{}, 1),
		quit:      make(chan struct{}),
		failed:    make(chan struct{}),
		committed: make(chan struct{}),
		kept:      make(chan struct{}),
	}
	l.commit.turn = make(chan struct{}, 1)
	l.changed.L = &l.mu
	l.commit.watchdog = time.AfterFunc(time.Hour, func() {
		l.fail(fmt.Errorf("a sync of the raft log takes longer than %v", o.SyncTimeout))
	})
	l.commit.watchdog.Stop()
	return l
}

// segmentFor returns the default segment size for the disk that holds dir.
func segmentFor(fs vfs.FS, dir string) int64 {
	size := int64(defaultSegment)
	if u, err := fs.GetDiskUsage(dir); err == nil && u.TotalBytes > 0 {
		for size > firstSegment && uint64(size)*64 > u.TotalBytes {
			size /= 2
		}
	}
	return size
}

// open recovers the log and makes it writable. It runs on every start, whether or not the log was
// closed cleanly.
//
// Recovery must keep every acknowledged write, and must tell a write that a crash interrupted from
// corruption. It relies on these invariants of the write path:
//   - A batch is synced before it is acknowledged and before the next batch is written. A crash can
//     therefore tear only the last batch of the newest segment, and that batch was never
//     acknowledged.
//   - A batch carries its segment's random salt and continues the record sequence, so old batches
//     in a recycled file are never mistaken for new ones.
//   - The content of unwritten space is known. It is zero up to the end of the last written block,
//     and matches the segment's checksum table after that.
//   - Every segment begins with a checkpoint of all groups. Segments are removed oldest first, and
//     only after a newer checkpoint is durable and they hold no live entries.
//   - A segment gets its final name only after its header is synced, and the state file names it
//     only after that. The state file may lag behind the newest segment, but is never ahead of it.
//
// Steps 1 to 4 are performed by scan, which Check also uses, and modify nothing.
//
// Step 1 checks that no file is missing. Segment IDs must be consecutive and must reach the ID in
// the state file, and segments must not exist without a state file. Each segment's header and
// checksum table must be valid.
//
// Step 2 replays the segments, oldest first. The first complete checkpoint supplies each group's
// stable keys and its ranges of live indexes. The original records of those entries were in
// segments that have been removed, so they enter the index as placeholders. The records that follow
// add, replace and delete entries and set stable keys. A copy fills a placeholder, or relocates an
// entry whose original record is still the live one. Any other copy is ignored, so that a copy
// cannot bring back a truncated or replaced entry. Each later checkpoint must agree with the
// replayed state. Replay of a segment stops at the first batch whose salt, sequence, length or
// checksum is wrong.
//
// Step 3, which follows the replay of each segment, checks the bytes after its last valid batch. In
// an older segment, the batches must end exactly where the next segment's header says, and the
// remainder must be untouched. If the log was closed cleanly, the same holds for the newest
// segment, with the end taken from the state file. Otherwise, modified bytes in the newest segment
// count as a torn write, provided that no valid batch follows them and that a single write could
// have reached them. Anything else is a CorruptionError. After a crash, corruption of the very last
// batch looks the same as a torn write and is treated as one.
//
// Step 4 checks that no placeholder is left. A remaining placeholder means that a segment with live
// entries is missing.
//
// Step 5 syncs the newest segment. A killed process may have left a complete batch only in the page
// cache, and replay has just accepted that batch.
//
// Step 6 prepares for writing. A torn write is overwritten with zeros and synced, and the log
// continues in a new segment. That segment's header records the zeroed range, because the range may
// no longer match the old segment's checksum table. Without a torn write, the log continues in the
// newest segment: open clears the clean flag in the state file before any new batch is written, and
// writes the checkpoint again if a crash interrupted it.
func (l *Log) open() error {
	s := &scan{fs: l.fs, dir: l.dir}
	s.run(true)
	l.segs = s.segs
	switch {
	case s.err != nil:
		return s.err
	case len(s.damage) > 0:
		return s.damage[0]
	}
	if err := l.collectPrepFiles(); err != nil {
		return err
	}
	for id, c := range s.groups {
		g := &Group{log: l, id: id, content: *c}
		l.groups[id] = g
	}
	l.commit.next = s.next
	if len(l.segs) == 0 {
		return l.create(s.state)
	}
	l.commit.active, l.commit.pos = l.segs[len(l.segs)-1], s.end
	// Step 5: make everything that replay accepted durable.
	if err := l.commit.active.file.SyncData(); err != nil {
		return err
	}
	if s.torn != nil {
		return l.cut(s.torn)
	}
	if err := writeState(l.fs, l.dir, state{active: l.commit.active.id}); err != nil {
		return err
	}
	if s.checkpoint != checkpointDone {
		return l.writeCheckpoint()
	}
	return nil
}

// create initializes an empty log. It writes the state file first, because segments without a state
// file count as corruption.
func (l *Log) create(s *state) error {
	if s == nil {
		if err := writeState(l.fs, l.dir, state{}); err != nil {
			return err
		}
	}
	l.commit.next = 1
	return l.openSegment()
}

// openSegment prepares and activates the next segment. It is used before the background goroutines
// start.
func (l *Log) openSegment() error {
	ck, _ := appendCheckpoint(nil, l.contents())
	l.want = sizeFor(l.spaceNeeded(ck, 0))
	var err error
	if l.spare, err = l.stock(l.nextSize(), l.lastID()+1); err != nil {
		return err
	}
	return l.rotate(0)
}

// cut overwrites a torn write with zeros and continues in a new segment, whose header records the
// zeroed range.
func (l *Log) cut(t *Recovery) error {
	seg := l.commit.active
	clear := make([]byte, t.Bytes)
	if _, err := seg.file.WriteAt(clear, t.Offset); err != nil {
		return err
	}
	if err := seg.file.SyncData(); err != nil {
		return err
	}
	l.logger.Warn("raft log: discarded a torn write left by a crash", "file", t.File, "offset", t.Offset, "bytes", t.Bytes)
	l.torn = t
	l.commit.cleared = t.Offset + t.Bytes
	return l.openSegment()
}

// collectPrepFiles collects the .prep files of a previous run for recycling.
func (l *Log) collectPrepFiles() error {
	names, err := l.fs.List(l.dir)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, n := range names {
		if strings.HasSuffix(n, ".prep") {
			l.keep.raw = append(l.keep.raw, l.fs.PathJoin(l.dir, n))
			fmt.Sscanf(n, "%x.prep", &l.keep.prepared)
		}
	}
	return nil
}

// nextSize returns the size of the next segment to be created.
func (l *Log) nextSize() int64 {
	size := min(firstSegment, l.opts.SegmentSize)
	if n := len(l.segs); n > 0 {
		size = min(l.segs[n-1].size*growth, l.opts.SegmentSize)
	}
	return max(size, blockEnd(l.want))
}

// Group returns the log of one group, which is empty if the group is new. Calls with the same id
// return the same Group.
func (l *Log) Group(id uint64) *Group {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.groups[id]
	if g == nil {
		g = &Group{log: l, id: id, content: content{stable: make(map[string][]byte)}}
		l.groups[id] = g
	}
	return g
}

// list returns all groups.
func (l *Log) list() []*Group {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]*Group, 0, len(l.groups))
	for _, g := range l.groups {
		all = append(all, g)
	}
	return all
}

// Groups returns the ids of the groups that have entries or stable keys,
// ascending.
func (l *Log) Groups() []uint64 {
	var ids []uint64
	for _, g := range l.list() {
		g.mu.RLock()
		if !g.content.empty() {
			ids = append(ids, g.id)
		}
		g.mu.RUnlock()
	}
	slices.Sort(ids)
	return ids
}

// Recovered describes the torn write that Open discarded. It returns nil if there was none.
func (l *Log) Recovered() *Recovery { return l.torn }

// Space returns the most recent measurement of disk space.
func (l *Log) Space() Space {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.space
}

// WatchSpace calls f from a background goroutine whenever Space().Low changes. The returned
// function cancels the watch.
func (l *Log) WatchSpace(f func(Space)) (cancel func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.watch == nil {
		l.watch = make(map[int]func(Space))
	}
	l.watched++
	key := l.watched
	l.watch[key] = f
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.watch, key)
	}
}

// Low reports whether disk space is low. It is a cheaper form of Space().Low for hot paths.
func (l *Log) Low() bool { return l.low.Load() }

// Stats returns the log's counters.
func (l *Log) Stats() Stats {
	c := &l.counter
	s := Stats{
		Syncs: c.syncs.Load(), Bytes: c.bytes.Load(), Records: c.records.Load(),
		SyncTime:  time.Duration(c.syncTime.Load()),
		Rewritten: c.rewritten.Load(), Recycled: c.recycled.Load(),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Segments, s.Queued = len(l.segs), len(l.queue)
	for _, seg := range l.segs {
		s.LiveBytes += seg.live.Load()
		s.DiskBytes += seg.size
	}
	return s
}

// Err returns the error that made the log fail, or nil if it has not failed.
func (l *Log) Err() error {
	select {
	case <-l.failed:
		return l.failure
	default:
		return nil
	}
}

// Failed returns a channel that is closed when the log fails. Err returns the cause.
func (l *Log) Failed() <-chan struct{} { return l.failed }

// FS returns the filesystem in which the log is stored.
func (l *Log) FS() vfs.FS { return l.fs }

// Dir is the log's directory.
func (l *Log) Dir() string { return l.dir }

// MaxEntry returns the maximum combined size in bytes of an entry's data and extensions.
func (l *Log) MaxEntry() int { return l.unit - block }

// fail permanently stops the log from accepting writes. The last write may or may not be durable,
// and a later successful sync would not prove that it is.
func (l *Log) fail(err error) {
	l.failOnce.Do(func() {
		l.failure = dberr.Wrap(err, failureCode(err), "the raft log in %s has failed", l.dir)
		close(l.failed)
		l.mu.Lock()
		l.changed.Broadcast()
		l.mu.Unlock()
		l.logger.Error("raft log failed and no longer accepts writes", "error", err)
		if l.opts.Fatal != nil {
			go l.opts.Fatal(l.failure)
		}
	})
}

func failureCode(err error) dberr.Code {
	if errors.Is(err, dberr.DataCorrupted) {
		return dberr.DataCorrupted
	}
	return dberr.IOError
}

// Close waits for pending writes and marks the log as cleanly closed, so that the next Open treats
// a torn write as corruption. Later calls return the result of the first call.
func (l *Log) Close() error {
	l.closeOnce.Do(func() { l.closeErr = l.close() })
	return l.closeErr
}

func (l *Log) close() error {
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	notify(l.wake)
	if !l.awaitGoroutines() {
		return l.failure // leave the files open for the goroutine that is stuck in a sync
	}
	l.commit.watchdog.Stop()
	err := l.Err()
	if err == nil {
		err = writeState(l.fs, l.dir, state{clean: true, active: l.commit.active.id, end: l.commit.pos, next: l.commit.next})
	}
	l.closeFiles()
	return err
}

// awaitGoroutines waits for the background goroutines to exit. It returns false if the log has failed and one
// of them does not exit in time.
func (l *Log) awaitGoroutines() bool {
	// Queued writes may need a new segment, so stop the segment manager last.
	committed := l.await(l.committed)
	close(l.quit)
	return l.await(l.kept) && committed
}

func (l *Log) await(c chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-l.failed:
	}
	select {
	case <-c:
		return true
	case <-time.After(l.opts.SyncTimeout):
		return false
	}
}

func (l *Log) closeFiles() {
	l.files.Lock()
	defer l.files.Unlock()
	l.filesGone = true
	for _, s := range l.segs {
		s.file.Close()
	}
	if l.spare != nil {
		l.spare.file.Close()
	}
	if l.lock != nil {
		l.lock.Close()
	}
	l.segs, l.spare, l.lock = nil, nil, nil
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
