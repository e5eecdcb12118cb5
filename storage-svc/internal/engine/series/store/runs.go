package store

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// runCursor moves forward through the blocks that one run has in one vshard.
type runCursor struct {
	block
	chunk int
	ended bool
}

// runCursors keeps the buffers of closed readers, which a short query would otherwise spend much of its time allocating.
var runCursors = sync.Pool{New: func() any { return new(runCursor) }}

// runSet moves forward through the runs of one slice, one vshard at a time.
type runSet struct {
	source *Source
	fields []Field
	cursor *mvcc.Cursor
	slice  uint32
	// open has the runs of the current vshard, oldest first. Its spare capacity keeps cursors for reuse.
	open []*runCursor
	// nextVShard is a lower bound for the next vshard that has blocks.
	nextVShard   uint16
	lower, upper []byte
	// While positioned is set, the cursor is at the first directory from gapStart on.
	positioned bool
	gapStart   []byte
	counts     BlockCounts
}

// BlockCounts says how many blocks a Reader has taken rows from.
type BlockCounts struct {
	// Decoded counts the blocks of which times or values were decoded.
	Decoded int64
	// Summarized counts the blocks of which only directories and summaries were read.
	Summarized int64
}

func (rs *runSet) startSlice(slice uint32) {
	rs.closeRuns()
	rs.positioned = false
	rs.slice, rs.nextVShard, rs.upper = slice, 0, rs.source.directorySpan(slice, 0).Upper
}

func (rs *runSet) closeRuns() {
	for _, run := range rs.open {
		rs.countBlockUse(&run.block)
	}
	rs.open = rs.open[:0]
}

// close frees the cursors.
func (rs *runSet) close() error {
	rs.closeRuns()
	for _, run := range rs.open[:cap(rs.open)] {
		if run != nil {
			run.source, run.wanted = nil, nil
			runCursors.Put(run)
		}
	}
	rs.open = nil
	return rs.cursor.Close()
}

func (rs *runSet) countBlockUse(b *block) {
	if b.decoded {
		rs.counts.Decoded++
	} else if b.used {
		rs.counts.Summarized++
	}
	b.used, b.decoded = false, false
}

// seek moves the cursor to the first directory at or after a point of a run.
func (rs *runSet) seek(run uint64, p point) (blockID, bool, error) {
	rs.lower = rs.source.blockKey(rs.lower[:0], blockID{rs.slice, run, p}, directoryColumn)
	if bytes.Compare(rs.lower, rs.upper) >= 0 {
		return blockID{}, false, nil
	}
	if rs.positioned = rs.moveCursor(); !rs.positioned {
		return blockID{}, false, rs.cursor.Err()
	}
	id, ok := parseBlockKey(rs.cursor.Prefix())
	if !ok {
		return id, false, codec.ErrCorrupt
	}
	return id, true, nil
}

// moveCursor moves the cursor to the first directory from rs.lower on, and reports whether there is
// one. That is often the current directory or the next one, which are much cheaper to reach than by a seek.
func (rs *runSet) moveCursor() bool {
	if rs.positioned && bytes.Compare(rs.gapStart, rs.lower) <= 0 {
		if bytes.Compare(rs.lower, rs.cursor.Prefix()) <= 0 {
			return true
		}
		rs.gapStart = append(append(rs.gapStart[:0], rs.cursor.Prefix()...), 0)
		if !rs.cursor.Next() {
			return false
		}
		if bytes.Compare(rs.lower, rs.cursor.Prefix()) <= 0 {
			return true
		}
	}
	rs.gapStart = append(rs.gapStart[:0], rs.lower...)
	rs.cursor.Narrow(rs.lower, rs.upper)
	return rs.cursor.Next()
}

// openVShard opens the first block of each run of a vshard. The vshards of a slice must not descend.
func (rs *runSet) openVShard(vshard uint16) error {
	rs.closeRuns()
	for run := uint64(0); vshard >= rs.nextVShard; {
		id, found, err := rs.seek(run, point{NewSeriesID(vshard, 0), math.MinInt64})
		if err != nil {
			return err
		}
		if !found {
			rs.nextVShard = math.MaxUint16
			break
		}
		if rs.nextVShard = id.last.series.VShard(); rs.nextVShard != vshard {
			break
		}
		n := len(rs.open)
		if rs.open = slices.Grow(rs.open, 1)[:n+1]; rs.open[n] == nil {
			rs.open[n] = runCursors.Get().(*runCursor)
			rs.open[n].source, rs.open[n].wanted = rs.source, rs.fields
		}
		if err := rs.loadBlock(rs.open[n]); err != nil || id.run == math.MaxUint64 {
			return err
		}
		run = id.run + 1
	}
	return nil
}

// loadBlock opens the block at the cursor.
func (rs *runSet) loadBlock(run *runCursor) error {
	rs.countBlockUse(&run.block)
	run.chunk, run.ended = 0, false
	return run.open(rs.cursor.Prefix(), rs.cursor.Version().Payload())
}

// advance moves a run to its first chunk that ends at or after p. It reports whether that
// chunk belongs to the series of p and starts before the time limit.
func (rs *runSet) advance(run *runCursor, p point, limit int64) (bool, error) {
	if !run.ended && run.last.less(p) {
		id, found, err := rs.seek(run.run, p)
		if err != nil {
			return false, err
		}
		if run.ended = !found || id.run != run.run || id.last.series.VShard() != p.series.VShard(); !run.ended {
			if err := rs.loadBlock(run); err != nil {
				return false, err
			}
		}
	}
	if run.ended || !run.first.less(point{p.series, limit}) || run.minTime >= limit || run.maxTime < p.time {
		return false, nil
	}
	if err := run.readChunks(); err != nil {
		return false, err
	}
	for (point{run.seriesOf(run.chunk), run.lastOf(run.chunk)}).less(p) {
		run.chunk++
	}
	return run.seriesOf(run.chunk) == p.series && run.firsts[run.chunk] < limit, nil
}
