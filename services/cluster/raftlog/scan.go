package raftlog

import (
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// scan reads a whole log and validates every byte without modifying anything. Log.open describes
// the steps.
type scan struct {
	fs    vfs.FS
	dir   string
	state *state
	segs  []*segment
	*replay
	next    uint64 // sequence number that follows the last record
	end     int64  // end of the batches in the last segment
	torn    *Recovery
	reports []SegmentReport

	// all makes the scan continue past corruption and collect all of it.
	all    bool
	damage []*CorruptionError
	err    error // an error, other than corruption, that ended the scan

	buf []byte
}

// fail records corruption and reports whether the scan must stop.
func (s *scan) fail(e *CorruptionError) bool {
	s.damage = append(s.damage, e)
	return !s.all
}

// failErr is like fail, for an error that may or may not be corruption.
func (s *scan) failErr(err error) bool {
	if e, ok := err.(*CorruptionError); ok {
		return s.fail(e)
	}
	if s.err == nil {
		s.err = err
	}
	return true
}

// segmentIDs returns the IDs of the segments in dir in ascending order.
func segmentIDs(fs vfs.FS, dir string) ([]uint64, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var ids []uint64
	for _, n := range names {
		if id, ok := parseSegmentName(n); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// run scans the log. It leaves the segment files open until close is called, and opens them for
// writing as well if write is set.
func (s *scan) run(write bool) {
	s.replay = newReplay()
	var err error
	if s.state, err = readState(s.fs, s.dir); err != nil && s.failErr(err) {
		return
	}
	ids, err := segmentIDs(s.fs, s.dir)
	if err != nil {
		if !oserror.IsNotExist(err) {
			s.err = err
		}
		return
	}
	if s.checkFilesPresent(ids) {
		return
	}
	for _, id := range ids {
		seg, err := s.open(id, write)
		if err != nil {
			if s.failErr(err) {
				return
			}
			continue
		}
		s.segs = append(s.segs, seg)
	}
	for i, seg := range s.segs {
		if s.segment(i, seg) {
			return
		}
	}
	s.finish()
}

// checkFilesPresent checks that no segment file is missing.
func (s *scan) checkFilesPresent(ids []uint64) (stop bool) {
	missing := func(id uint64, reason string) bool {
		return s.fail(&CorruptionError{File: s.fs.PathJoin(s.dir, segmentName(id)), Offset: -1, Reason: reason})
	}
	if s.state == nil {
		if len(ids) > 0 && len(s.damage) == 0 {
			return s.fail(&CorruptionError{File: s.fs.PathJoin(s.dir, stateName), Offset: -1, Reason: "the state file is missing"})
		}
		return false
	}
	for i := 1; i < len(ids); i++ {
		if ids[i] != ids[i-1]+1 && missing(ids[i-1]+1, "the segment is missing") {
			return true
		}
	}
	if s.state.active > 0 && (len(ids) == 0 || ids[len(ids)-1] < s.state.active) {
		return missing(s.state.active, "the segment was in use and is missing")
	}
	return false
}

// open opens a segment and reads its header and table.
func (s *scan) open(id uint64, write bool) (*segment, error) {
	path := s.fs.PathJoin(s.dir, segmentName(id))
	var f vfs.File
	var err error
	if write {
		f, err = s.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	} else {
		f, err = s.fs.Open(path)
	}
	if err != nil {
		return nil, err
	}
	seg := &segment{path: path, file: f}
	if err := seg.load(id); err != nil {
		f.Close()
		return nil, err
	}
	return seg, nil
}

func (seg *segment) load(id uint64) error {
	info, err := seg.file.Stat()
	if err != nil {
		return err
	}
	b := make([]byte, block)
	if _, err := seg.file.ReadAt(b, 0); err != nil && err != io.EOF {
		return err
	}
	if seg.header, err = decodeHeader(seg.path, id, info.Size(), b); err != nil {
		return err
	}
	seg.table = make([]byte, tableBlocks(seg.size)*block)
	if _, err := seg.file.ReadAt(seg.table, block); err != nil && err != io.EOF {
		return err
	}
	if checksum(seg.table) != seg.tableCRC {
		return &CorruptionError{File: seg.path, Offset: block, Reason: "the checksum of the table is wrong"}
	}
	return nil
}

// segment validates and replays segment i.
func (s *scan) segment(i int, seg *segment) (stop bool) {
	if int64(len(s.buf)) < seg.size {
		s.buf = make([]byte, seg.size)
	}
	data := s.buf[:seg.size]
	if _, err := seg.file.ReadAt(data, 0); err != nil && err != io.EOF {
		s.err = err
		return true
	}
	if i > 0 && seg.first != s.next && len(s.damage) == 0 {
		if s.fail(&CorruptionError{File: seg.path, Offset: 0,
			Reason: fmt.Sprintf("the segment begins with sequence %d instead of %d", seg.first, s.next)}) {
			return true
		}
	}
	s.replay.segment()
	s.next = seg.first
	rep := SegmentReport{File: seg.path, ID: seg.id, Size: seg.size, FirstSeq: seg.first}
	end, stop := s.replayBatches(seg, data, &rep)
	rep.Used, rep.LastSeq = end, s.next-1
	s.reports = append(s.reports, rep)
	if stop {
		return true
	}
	s.end = end
	if i+1 < len(s.segs) && s.segs[i+1].id == seg.id+1 {
		return s.checkSealedTail(seg, data, end, &s.segs[i+1].header)
	}
	if i+1 < len(s.segs) {
		return false // the next segment is missing, which was already reported
	}
	return s.checkNewestTail(seg, data, end)
}

// replayBatches replays the batches of a segment and returns where they end.
func (s *scan) replayBatches(seg *segment, data []byte, rep *SegmentReport) (end int64, stop bool) {
	pos := dataStart(seg.size)
	for {
		b := data[pos:]
		h, ok := readBatchHeader(b)
		if !ok || h.salt != seg.salt || h.seq != s.next || h.length > seg.unit || !h.whole(b) {
			return pos, false
		}
		if s.replayRecords(seg, b[batchHeader:h.length], pos+batchHeader, &h) {
			return pos, true
		}
		rep.Batches++
		rep.Records += h.records
		s.next += uint64(h.records)
		pos += int64(h.length)
	}
}

// replayRecords replays the records of a batch whose checksum has been verified.
func (s *scan) replayRecords(seg *segment, b []byte, pos int64, h *batch) (stop bool) {
	seq := h.seq
	for len(b) > 0 {
		body, size, ok := frame(b)
		if !ok {
			return s.fail(&CorruptionError{File: seg.path, Offset: pos, Reason: "the checksum of a record is wrong"})
		}
		r, reason := decode(body)
		// After corruption the replayed state is unreliable, so only checksums and lengths are
		// checked.
		if reason == "" && len(s.damage) == 0 {
			reason = s.replay.record(seg, pos, size, seq, &r)
		}
		if reason != "" && s.fail(&CorruptionError{File: seg.path, Offset: pos, Group: r.group, Index: r.index, Reason: reason}) {
			return true
		}
		b, pos, seq = b[size:], pos+int64(size), seq+1
	}
	if seq != h.seq+uint64(h.records) {
		return s.fail(&CorruptionError{File: seg.path, Offset: pos, Reason: "a batch has a different number of records than its header says"})
	}
	return false
}

// checkSealedTail checks the end of a segment against the header of its successor.
func (s *scan) checkSealedTail(seg *segment, data []byte, end int64, next *header) (stop bool) {
	if next.prevEnd != end {
		return s.fail(s.locateCorruption(seg, data, end, fmt.Sprintf("the batches end here instead of at %d", next.prevEnd)))
	}
	if off, _, found := seg.findUnexpectedBytes(data, end, next.prevZero); found {
		return s.fail(&CorruptionError{File: seg.path, Offset: off, Reason: "bytes after the last batch have changed"})
	}
	return false
}

// checkNewestTail checks the last segment, where a crash may have torn a write.
func (s *scan) checkNewestTail(seg *segment, data []byte, end int64) (stop bool) {
	first, last, dirty := seg.findUnexpectedBytes(data, end, end)
	if s.state != nil && s.state.clean && s.state.active == seg.id {
		switch {
		case end != s.state.end || s.next != s.state.next:
			return s.fail(s.locateCorruption(seg, data, end, fmt.Sprintf("the log was closed with batches to offset %d", s.state.end)))
		case dirty:
			return s.fail(&CorruptionError{File: seg.path, Offset: first, Reason: "bytes after the last batch have changed since the log was closed"})
		}
		return false
	}
	if !dirty {
		return false
	}
	limit := int64(seg.unit)
	if h, ok := readBatchHeader(data[end:]); ok && h.salt == seg.salt && h.seq == s.next {
		limit = int64(h.length)
	}
	limit = blockEnd(end + limit)
	switch {
	case s.hasBatchAfter(seg, data, end):
		return s.fail(s.locateCorruption(seg, data, end, "a corrupt batch is followed by a valid one"))
	case last > limit:
		if first < limit {
			first = limit
		}
		return s.fail(&CorruptionError{File: seg.path, Offset: first, Reason: "bytes have changed that the last write cannot have reached"})
	}
	s.torn = &Recovery{File: seg.path, Offset: end, Bytes: last - end}
	return false
}

// findUnexpectedBytes finds the range of unexpected bytes after the batches, which stop at end. Bytes must be zero
// up to the offset zero or the end of the block, whichever is later. After that, each block must
// match the checksum table, and a mismatch counts for the whole block.
func (seg *segment) findUnexpectedBytes(data []byte, end, zero int64) (first, last int64, found bool) {
	note := func(from, to int64) {
		if !found {
			first, found = from, true
		}
		last = to
	}
	zero = min(max(zero, blockEnd(end)), seg.size)
	for off := end; off < zero; off = min(blockEnd(off+1), zero) {
		to := min(blockEnd(off+1), zero)
		if i := nonZero(data[off:to]); i >= 0 {
			note(off+int64(i), to)
		}
	}
	for off := zero; off < seg.size; off += block {
		if checksum(data[off:off+block]) != seg.expected(off) {
			note(off, off+block)
		}
	}
	return first, last, found
}

// hasBatchAfter reports whether this segment has a valid batch after the offset end.
func (s *scan) hasBatchAfter(seg *segment, data []byte, end int64) bool {
	for off := end; off+batchHeader <= seg.size; off += 8 {
		if le.Uint64(data[off+8:]) != seg.salt {
			continue
		}
		if h, ok := readBatchHeader(data[off:]); ok && h.seq > s.next && h.whole(data[off:]) {
			return true
		}
	}
	return false
}

// locateCorruption returns an error that locates the corruption in the batch at end as precisely as
// possible.
func (s *scan) locateCorruption(seg *segment, data []byte, end int64, reason string) *CorruptionError {
	e := &CorruptionError{File: seg.path, Offset: end, Reason: reason}
	h, ok := readBatchHeader(data[end:])
	if !ok || h.salt != seg.salt || h.length > len(data)-int(end) {
		return e
	}
	b, pos := data[end+batchHeader:end+int64(h.length)], end+batchHeader
	for len(b) > 0 {
		_, size, ok := frame(b)
		if !ok {
			e.Offset = pos
			e.Reason = "the checksum of a record is wrong; " + reason
			// The group and index are only a hint, because those fields may be the corrupt ones.
			if n := int(le.Uint32(b[4:])); n > 0 && n <= len(b)-recordHeader {
				if r, bad := decode(b[recordHeader : recordHeader+n]); bad == "" {
					e.Group, e.Index = r.group, r.index
				}
			}
			return e
		}
		b, pos = b[size:], pos+int64(size)
	}
	return e
}

// finish runs the checks that need the whole log.
func (s *scan) finish() {
	if len(s.damage) > 0 || len(s.segs) == 0 {
		return
	}
	oldest := s.segs[0]
	if !s.known && len(s.segs) > 1 {
		s.fail(&CorruptionError{File: oldest.path, Offset: dataStart(oldest.size), Reason: "no checkpoint is complete"})
		return
	}
	if group, idx, found := s.missing(); found {
		s.fail(&CorruptionError{File: s.fs.PathJoin(s.dir, segmentName(oldest.id-1)), Offset: -1, Group: group, Index: idx,
			Reason: "the segment is missing, and an entry in it was not truncated"})
	}
}

func (s *scan) close() {
	for _, seg := range s.segs {
		seg.file.Close()
	}
}
