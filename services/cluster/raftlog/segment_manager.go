package raftlog

import (
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
)

// segmentManager holds the state of the goroutine that prepares segments, removes old ones, copies
// cold entries forward and monitors disk space.
type segmentManager struct {
	raw      []string // files that can be recycled
	prepared uint64   // number of the last .prep file
	copying  chan struct{}
	ballast  int64 // bytes of the ballast file
}

// maxRaw is the number of retired files that are kept for recycling. Others are removed.
const maxRaw = 1

func (l *Log) manageSegments() {
	defer close(l.kept)
	l.measureSpace()
	tick := time.NewTicker(l.opts.SpaceInterval)
	defer tick.Stop()
	for {
		err := l.retire()
		if err == nil {
			err = l.ensureSpare()
		}
		if err == nil {
			err = l.rewrite()
		}
		if err != nil {
			l.fail(err)
			return
		}
		select {
		case <-l.kick:
		case <-tick.C:
			l.measureSpace()
		case <-l.quit:
			return
		case <-l.failed:
			return
		}
	}
}

// prepPath returns a new path for a segment in preparation.
func (l *Log) prepPath() string {
	l.keep.prepared++
	return l.fs.PathJoin(l.dir, fmt.Sprintf("%016x.prep", l.keep.prepared))
}

// ensureSpare ensures that a spare segment is ready.
func (l *Log) ensureSpare() error {
	l.mu.Lock()
	size, id := l.nextSize(), l.segs[len(l.segs)-1].id+1
	spare := l.spare
	if spare != nil && spare.size < l.want {
		l.spare = nil // too small for the pending write
	} else if spare != nil {
		l.mu.Unlock()
		return nil
	}
	l.mu.Unlock()
	if spare != nil {
		if err := l.remove(spare); err != nil {
			return err
		}
	}
	s, err := l.stock(size, id)
	if err != nil && dberr.NoSpace(err) && l.dropBallast() {
		s, err = l.stock(size, id)
	}
	if err != nil && !dberr.NoSpace(err) {
		return err
	}
	l.mu.Lock()
	l.spare, l.noSpace = s, err
	l.changed.Broadcast()
	l.mu.Unlock()
	l.measureSpace() // the new segment may have made disk space low
	return nil
}

// stock allocates all the disk space that the next segment needs: a file of the given size, and a
// staged state file that names its ID.
func (l *Log) stock(size int64, id uint64) (*segment, error) {
	if err := stageState(l.fs, l.dir, state{active: id}); err != nil {
		return nil, err
	}
	return l.prepare(size)
}

// prepare returns a file of the given size that is ready to become a segment. It recycles a retired
// file or creates one filled with zeros.
func (l *Log) prepare(size int64) (*segment, error) {
	for len(l.keep.raw) > 0 {
		path := l.keep.raw[0]
		l.keep.raw = l.keep.raw[1:]
		s, err := l.reuse(path, size)
		if s != nil || err != nil {
			return s, err
		}
	}
	path := l.prepPath()
	f, err := l.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	s := &segment{header: header{size: size}, path: path, file: f, table: zeroTable(size)}
	if err := fillZero(f, size); err != nil {
		f.Close()
		if rerr := l.fs.Remove(path); rerr != nil {
			return nil, rerr
		}
		return nil, err
	}
	return s, nil
}

// fillZero writes zeros, so that later writes need not allocate disk blocks. It syncs in pieces, so
// that batch syncs do not wait for the whole file. The last piece is synced with the header when
// the segment is activated.
func fillZero(f vfs.File, size int64) error {
	buf := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size; {
		clear(buf) // vfs.File.Write may modify its argument
		n := min(int64(len(buf)), size-off)
		if _, err := f.Write(buf[:n]); err != nil {
			return err
		}
		off += n
		if off == size {
			return nil
		}
		if err := f.SyncData(); err != nil {
			return err
		}
	}
	return nil
}

// reuse prepares an existing file for recycling. If the file has the wrong size, it removes the
// file and returns nil.
func (l *Log) reuse(path string, size int64) (*segment, error) {
	f, err := l.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	if info.Size() != size {
		f.Close()
		return nil, l.fs.Remove(path)
	}
	// Sync first, because the checksum table must describe durable content.
	if err := f.Sync(); err != nil {
		f.Close()
		return nil, err
	}
	table, err := readTable(f, size)
	if err != nil {
		f.Close()
		return nil, err
	}
	l.counter.recycled.Add(1)
	return &segment{header: header{size: size}, path: path, file: f, table: table}, nil
}

func (l *Log) remove(s *segment) error {
	if err := s.file.Close(); err != nil {
		return err
	}
	return l.fs.Remove(s.path)
}

// takeSpare waits for a prepared segment with space for room bytes of data. The segment remains
// l.spare until it is active, so that the segment manager does not touch it or the staged state
// file.
func (l *Log) takeSpare(room int64) (*segment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if s := l.spare; s != nil && s.size-dataStart(s.size)-s.kept() >= room {
			l.want = 0
			return s, nil
		}
		if err := l.Err(); err != nil {
			return nil, err
		}
		if l.noSpace != nil {
			return nil, fmt.Errorf("the disk is full: %w", l.noSpace)
		}
		l.want = sizeFor(room)
		notify(l.kick)
		l.changed.Wait()
	}
}

// sizeFor returns the size of a file that holds room bytes of data in addition to its header,
// checksum table and reserve.
func sizeFor(room int64) int64 {
	room += min(maxKept, room/7)
	return blockEnd(room + room/512 + 4*block)
}

// retire recycles or removes the oldest segments, as long as they contain no live entries.
func (l *Log) retire() error {
	for {
		l.mu.Lock()
		var old *segment
		if len(l.segs) > 1 && l.segs[0].live.Load() == 0 && l.segs[0].readers.Load() == 0 {
			old = l.segs[0]
			l.segs = l.segs[1:]
		}
		size := l.nextSize()
		l.mu.Unlock()
		if old == nil {
			return nil
		}
		if err := old.file.Close(); err != nil {
			return err
		}
		if old.size == size && len(l.keep.raw) < maxRaw {
			path := l.prepPath()
			if err := l.fs.Rename(old.path, path); err != nil {
				return err
			}
			l.keep.raw = append(l.keep.raw, path)
		} else if err := l.fs.Remove(old.path); err != nil {
			return err
		}
		// Sync the directory, because segments must disappear in order, and a file must durably lose
		// its old name before it is overwritten.
		if err := syncDir(l.fs, l.dir); err != nil {
			return err
		}
	}
}
