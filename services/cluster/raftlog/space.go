package raftlog

import (
	"maps"
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	ballastName = "ballast"
	maxBallast  = 256 << 20
)

// measureSpace compares the free disk space with the reserve, and maintains the ballast file.
func (l *Log) measureSpace() {
	l.mu.Lock()
	now := Space{Low: l.noSpace != nil, Refused: l.noSpace}
	was := l.space
	l.mu.Unlock()
	if u, err := l.fs.GetDiskUsage(l.dir); err == nil && u.TotalBytes > 0 {
		now.Free = u.AvailBytes
		now.Reserve = max(l.reserve(u.TotalBytes), 2*uint64(l.opts.SegmentSize))
		// Apply hysteresis: clearing Low requires more free space than setting it.
		need := now.Reserve
		if was.Low {
			need += need / 4
		}
		now.Low = now.Low || now.Free < need
		l.keepBallast(u, now)
	}
	l.mu.Lock()
	l.space = now
	watch := slices.Collect(maps.Values(l.watch))
	l.mu.Unlock()
	l.low.Store(now.Low)
	if now.Low == was.Low {
		return
	}
	l.logger.Warn("raft log: disk space", "low", now.Low, "free", now.Free, "reserve", now.Reserve)
	if l.opts.OnSpace != nil {
		l.opts.OnSpace(now)
	}
	for _, f := range watch {
		f(now)
	}
}

// reserve returns the number of bytes to keep free on a disk of the given size: Options.Reserve if
// it is set, and otherwise at most a tenth of the disk.
func (l *Log) reserve(total uint64) uint64 {
	if l.opts.Reserve > 0 {
		return uint64(l.opts.Reserve)
	}
	return min(defaultReserve, total/10)
}

// keepBallast allocates a ballast file. Deleting it when the disk is full frees enough space for
// the segment that snapshots and truncation need.
func (l *Log) keepBallast(u vfs.DiskUsage, now Space) {
	size := int64(min(maxBallast, u.TotalBytes/50))
	if l.keep.ballast > 0 || now.Low || now.Free < now.Reserve+2*uint64(size) {
		return
	}
	path := l.fs.PathJoin(l.dir, ballastName)
	// Do not truncate the file, so that the ballast of an earlier process keeps its space.
	f, err := l.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return // the next measurement tries again
	}
	err = f.Preallocate(0, size)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		if rerr := l.fs.Remove(path); rerr != nil {
			l.logger.Warn("raft log: cannot remove the ballast", "error", rerr)
		}
		return
	}
	l.keep.ballast = size
}

// dropBallast deletes the ballast file and reports whether there was one.
func (l *Log) dropBallast() bool {
	path := l.fs.PathJoin(l.dir, ballastName)
	if err := l.fs.Remove(path); err != nil {
		if !oserror.IsNotExist(err) {
			l.logger.Warn("raft log: cannot remove the ballast", "error", err)
		}
		return false
	}
	l.keep.ballast = 0
	l.logger.Warn("raft log: deleted the ballast file because the disk is full")
	return true
}
