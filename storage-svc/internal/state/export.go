package state

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/snapshot"
)

const (
	// spaceEvery is the number of bytes written to a spool file between checks of the free disk
	// space.
	spaceEvery = 16 << 20
	// stalled is how long an export may go unread before it is closed, because it blocks other
	// exports.
	stalled = time.Minute
)

// Export is a snapshot of a shard, in the format of package snapshot. A process has only one open
// Export at a time.
type Export struct {
	Applied Applied
	Size    int64 // exact
	io.ReadCloser
}

// Exporting returns the number of snapshots that are being sent or are waiting for their turn.
func (s *Store) Exporting() int64 { return s.exporting.Load() }

// Export writes a snapshot of a shard to a file. It waits while another export is open. still must
// call look at a moment when the shard has no Behind record. It may be nil for a shard that never
// has one.
func (s *Store) Export(ctx context.Context, shard uint32, still func(ctx context.Context, look func() error) error) (*Export, error) {
	s.exporting.Add(1)
	select {
	case s.exports <- struct{}{}:
	case <-ctx.Done():
		s.exporting.Add(-1)
		return nil, context.Cause(ctx)
	}
	release := func() {
		<-s.exports
		s.exporting.Add(-1)
	}
	var it *pebble.Iterator
	look := func() (err error) {
		lower, upper := mvcc.ShardSpan(shard)
		it, err = s.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		return err
	}
	if still == nil {
		still = func(context.Context, func() error) error { return look() }
	}
	if err := still(ctx, look); err != nil {
		release()
		return nil, fmt.Errorf("pin the state of shard %d: %w", shard, err)
	}
	a, size, path, err := s.spoolSnapshot(ctx, shard, it)
	if err != nil {
		release()
		return nil, fmt.Errorf("write a snapshot of shard %d: %w", shard, err)
	}
	f, err := s.fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		release()
		return nil, errors.Join(err, s.fs.Remove(path))
	}
	head := snapshot.Header{Shard: shard, Index: a.Index, Term: a.Term, Size: size}.Append(nil)
	x := &exportReader{file: f, head: head, done: func() error {
		err := errors.Join(f.Close(), s.fs.Remove(path))
		release()
		return err
	}}
	x.watch = time.AfterFunc(stalled, func() {
		x.end(dberr.New(dberr.ConnectionFailure, "the receiver stopped reading the snapshot of shard %d", shard))
	})
	return &Export{Applied: a, Size: size, ReadCloser: x}, nil
}

// spoolSnapshot writes the blocks and trailer of a snapshot to a file. The iterator must be a consistent
// view of the whole shard, and spool closes it.
func (s *Store) spoolSnapshot(ctx context.Context, shard uint32, it *pebble.Iterator) (a Applied, size int64, path string, err error) {
	defer func() { err = errors.Join(err, it.Close()) }()
	if err := s.fs.MkdirAll(s.spoolDir, 0o755); err != nil {
		return a, 0, "", err
	}
	path = s.fs.PathJoin(s.spoolDir, fmt.Sprintf("%d-%d.export", shard, s.spools.Add(1)))
	f, err := s.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return a, 0, "", err
	}
	defer func() {
		err = errors.Join(err, f.Close())
		if err != nil {
			err = errors.Join(err, s.fs.Remove(path))
		}
	}()
	applied := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, shard, mvcc.SysApplied))
	out := &spaced{s: s, f: f}
	w := snapshot.NewWriter(out)
	for ok := it.First(); ok; ok = it.Next() {
		val, err := it.ValueAndErr()
		if err != nil {
			return a, 0, "", err
		}
		if string(it.Key()) == string(applied) {
			if a, err = DecodeApplied(val); err != nil {
				return a, 0, "", err
			}
		}
		if err := w.Add(it.Key(), val); err != nil {
			return a, 0, "", err
		}
		if ctx.Err() != nil {
			return a, 0, "", context.Cause(ctx)
		}
	}
	if err := it.Error(); err != nil {
		return a, 0, "", err
	}
	size, err = w.Finish()
	return a, size, path, err
}

// spaced writes to a file for as long as the disk has enough free space.
type spaced struct {
	s    *Store
	f    vfs.File
	left int64 // bytes until the next check
}

// Write implements io.Writer.
func (w *spaced) Write(p []byte) (int, error) {
	if w.left -= int64(len(p)); w.left < 0 {
		if err := w.s.checkFreeSpace(spaceEvery); err != nil {
			return 0, err
		}
		w.left = spaceEvery
	}
	return w.f.Write(p)
}

// checkFreeSpace fails if writing this many bytes would use the disk's reserve.
func (s *Store) checkFreeSpace(bytes uint64) error {
	u, err := s.fs.GetDiskUsage(s.spoolDir)
	if err != nil || u.TotalBytes == 0 {
		return nil // The free space is unknown.
	}
	if reserve := s.reserve(); u.AvailBytes < bytes+reserve {
		return dberr.New(dberr.DiskFull, "the disk is full: a shard snapshot needs %d MB, %d MB are free, %d MB are kept in reserve",
			bytes>>20, u.AvailBytes>>20, reserve>>20)
	}
	return nil
}

// exportReader reads a snapshot's header, followed by the contents of its spool file.
type exportReader struct {
	mu    sync.Mutex // guards the fields below
	head  []byte
	file  vfs.File
	err   error // why reading has ended
	done  func() error
	watch *time.Timer
}

// Read implements io.Reader.
func (x *exportReader) Read(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.err != nil {
		return 0, x.err
	}
	x.watch.Reset(stalled)
	if len(x.head) > 0 {
		n := copy(p, x.head)
		x.head = x.head[n:]
		return n, nil
	}
	return x.file.Read(p)
}

// Close implements io.Closer. It may be called more than once.
func (x *exportReader) Close() error { return x.end(io.ErrClosedPipe) }

func (x *exportReader) end(why error) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.watch.Stop()
	if x.err != nil {
		return nil
	}
	x.err = why
	return x.done()
}
