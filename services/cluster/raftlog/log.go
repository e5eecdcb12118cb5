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
	firstSegment   = 1 << 20 // later ones grow by growth, so that a small log starts fast
	growth         = 4
	maxUnit        = 16<<20 + 64<<10
	// batchTarget is where a batch is full enough: a larger sync saves nothing.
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
	unit   int // limit in bytes of one write, for new segments
	torn   *Recovery

	mu      sync.Mutex
	groups  map[uint64]*Group   // guarded by mu
	queue   []*op               // guarded by mu
	closing bool                // guarded by mu
	segs    []*segment          // guarded by mu; oldest first, the last one is in use
	changed sync.Cond           // of mu: spare, noSpace, failure
	spare   *segment            // guarded by mu: ready for use
	want    int64               // guarded by mu: size that a spare must have at least
	noSpace error               // guarded by mu: why there is no spare
	space   Space               // guarded by mu
	low     atomic.Bool         // space.Low
	watch   map[int]func(Space) // guarded by mu
	watched int                 // guarded by mu: the last key of watch

	wake chan struct{} // the queue is not empty, or the log closes
	kick chan struct{} // the keeper has work
	quit chan struct{} // the keeper ends

	failOnce sync.Once
	failed   chan struct{}
	failure  error // written before failed is closed

	committed chan struct{} // the commit goroutine has ended
	kept      chan struct{} // the keeper has ended
	closeOnce sync.Once
	closeErr  error

	// files is held by who reads a segment: raft's metrics do so after it has
	// stopped.
	files     sync.RWMutex
	filesGone bool // guarded by files

	ops     sync.Pool // of *op; each log has its own, so that tests in virtual time do not share channels
	commit  committer
	keep    keeper
	counter counters
}

type counters struct {
	syncs, bytes, records, syncTime, rewritten, recycled atomic.Uint64
}

// Open opens the log in dir, creating it if there is none, and validates every
// byte of it. Damage is a *CorruptionError. See the package doc for what a
// crash may leave behind.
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
	// Once the log has failed, Fatal was called.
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
	go l.keepLoop()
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

// segmentFor is the segment size for the disk that dir is on.
func segmentFor(fs vfs.FS, dir string) int64 {
	size := int64(defaultSegment)
	if u, err := fs.GetDiskUsage(dir); err == nil && u.TotalBytes > 0 {
		for size > firstSegment && uint64(size)*64 > u.TotalBytes {
			size /= 2
		}
	}
	return size
}

// open scans what is there, repairs a torn tail, and makes the log writable.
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
	if err := l.leftovers(); err != nil {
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
	// A process that was killed may have left a batch in the page cache only. It
	// counts from now on, so it must be on the disk.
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

// create makes an empty log. The state file is first: segments without one are
// taken for damage.
func (l *Log) create(s *state) error {
	if s == nil {
		if err := writeState(l.fs, l.dir, state{}); err != nil {
			return err
		}
	}
	l.commit.next = 1
	return l.openSegment()
}

// openSegment prepares and opens the next segment, before goroutines run.
func (l *Log) openSegment() error {
	ck, _ := appendCheckpoint(nil, l.contents())
	l.want = sizeFor(l.room(ck, 0))
	var err error
	if l.spare, err = l.stock(l.nextSize(), l.lastID()+1); err != nil {
		return err
	}
	return l.rotate(0)
}

// cut clears a torn tail and goes on in a new segment, whose header tells what
// was cleared.
func (l *Log) cut(t *Recovery) error {
	seg := l.commit.active
	clear := make([]byte, t.Bytes)
	if _, err := seg.file.WriteAt(clear, t.Offset); err != nil {
		return err
	}
	if err := seg.file.SyncData(); err != nil {
		return err
	}
	l.logger.Warn("raft log: an unfinished write was cut off", "file", t.File, "offset", t.Offset, "bytes", t.Bytes)
	l.torn = t
	l.commit.cleared = t.Offset + t.Bytes
	return l.openSegment()
}

// leftovers notes the files that can be used again.
func (l *Log) leftovers() error {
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

// nextSize is the size of the segment after the newest one.
func (l *Log) nextSize() int64 {
	size := min(firstSegment, l.opts.SegmentSize)
	if n := len(l.segs); n > 0 {
		size = min(l.segs[n-1].size*growth, l.opts.SegmentSize)
	}
	return max(size, blockEnd(l.want))
}

// Group returns the log of one group; an unknown group is empty. Calls with the
// same id return the same Group.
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

// Recovered describes the torn tail that Open cut off, nil if there was none.
func (l *Log) Recovered() *Recovery { return l.torn }

// Space returns the room on the disk as last measured.
func (l *Log) Space() Space {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.space
}

// WatchSpace calls f, from a goroutine of the log, when Space().Low changes. The
// returned function ends that.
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

// Low is Space().Low, for hot paths.
func (l *Log) Low() bool { return l.low.Load() }

// Stats returns counters.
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

// Err returns why the log stopped accepting anything, or nil.
func (l *Log) Err() error {
	select {
	case <-l.failed:
		return l.failure
	default:
		return nil
	}
}

// Failed is closed when the log stops accepting anything: see Err.
func (l *Log) Failed() <-chan struct{} { return l.failed }

// FS is the filesystem that the log lives in.
func (l *Log) FS() vfs.FS { return l.fs }

// Dir is the log's directory.
func (l *Log) Dir() string { return l.dir }

// MaxEntry is the size in bytes of the largest entry, data and extensions.
func (l *Log) MaxEntry() int { return l.unit - block }

// fail poisons the log: what was written last may or may not be durable, and a
// later sync that succeeds would prove nothing.
func (l *Log) fail(err error) {
	l.failOnce.Do(func() {
		l.failure = dberr.Wrap(err, failureCode(err), "the raft log in %s has failed", l.dir)
		close(l.failed)
		l.mu.Lock()
		l.changed.Broadcast()
		l.mu.Unlock()
		l.logger.Error("raft log failed, nothing is accepted any more", "error", err)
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

// Close waits for writes that were begun, and marks the log as cleanly closed:
// no torn tail is accepted by the next Open. Later calls return what the first
// one returned.
func (l *Log) Close() error {
	l.closeOnce.Do(func() { l.closeErr = l.close() })
	return l.closeErr
}

func (l *Log) close() error {
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	notify(l.wake)
	if !l.ended() {
		return l.failure // the files must stay open for who hangs in a sync
	}
	l.commit.watchdog.Stop()
	err := l.Err()
	if err == nil {
		err = writeState(l.fs, l.dir, state{clean: true, active: l.commit.active.id, end: l.commit.pos, next: l.commit.next})
	}
	l.closeFiles()
	return err
}

// ended waits for the goroutines. It gives up on a log that failed if one of
// them does not come back.
func (l *Log) ended() bool {
	// What is queued may need a new segment, so the keeper is the last to go.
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
