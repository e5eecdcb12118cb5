package raftlog

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
)

const (
	block          = 4096
	segmentVersion = 1
	segmentMagic   = "nodedbrl"
	headerSize     = 76
	// minSegment is the smallest segment size. It has space for a header, a checksum table and some
	// data.
	minSegment = 16 * block
)

// header is the header of a segment file.
type header struct {
	id       uint64
	salt     uint64
	first    uint64 // sequence number of the first record
	size     int64
	prevEnd  int64
	prevZero int64
	unit     int // maximum bytes per write
	tableCRC uint32
}

// segment is one file of the log. Only the committer knows where its batches end.
type segment struct {
	header
	path  string
	file  vfs.File
	table []byte

	live    atomic.Int64 // bytes of live entries
	readers atomic.Int32 // reads of entries in progress
}

func segmentName(id uint64) string { return fmt.Sprintf("%016x.seg", id) }

func parseSegmentName(name string) (id uint64, ok bool) {
	hex, found := strings.CutSuffix(name, ".seg")
	if !found || len(hex) != 16 {
		return 0, false
	}
	id, err := strconv.ParseUint(hex, 16, 64)
	return id, err == nil && segmentName(id) == name
}

// tableBlocks returns the number of blocks that the checksum table occupies in a segment of the
// given size.
func tableBlocks(size int64) int64 {
	blocks := size/block - 1
	t := int64(1)
	for t*(block/4) < blocks-t {
		t++
	}
	return t
}

// dataStart returns the offset of the first batch in a segment of the given size.
func dataStart(size int64) int64 { return (1 + tableBlocks(size)) * block }

func (h *header) encode() []byte {
	b := make([]byte, block)
	copy(b, segmentMagic)
	le.PutUint32(b[8:], segmentVersion)
	le.PutUint32(b[12:], block)
	le.PutUint64(b[16:], h.id)
	le.PutUint64(b[24:], h.salt)
	le.PutUint64(b[32:], h.first)
	le.PutUint64(b[40:], uint64(h.size))
	le.PutUint64(b[48:], uint64(h.prevEnd))
	le.PutUint64(b[56:], uint64(h.prevZero))
	le.PutUint32(b[64:], uint32(h.unit))
	le.PutUint32(b[68:], h.tableCRC)
	le.PutUint32(b[72:], checksum(b[:72]))
	return b
}

// decodeHeader decodes the header block of the file at path. The id comes from the file name.
func decodeHeader(path string, id uint64, size int64, b []byte) (h header, err error) {
	damage := func(offset int64, reason string) (header, error) {
		return h, &CorruptionError{File: path, Offset: offset, Reason: reason}
	}
	if len(b) < block || size < minSegment || size%block != 0 {
		return damage(0, fmt.Sprintf("%d bytes is not a valid segment size", size))
	}
	if string(b[:8]) != segmentMagic {
		return damage(0, "the file is not a raft log segment")
	}
	if checksum(b[:72]) != le.Uint32(b[72:]) {
		return damage(0, "the checksum of the header is wrong")
	}
	if v := le.Uint32(b[8:]); v > segmentVersion {
		return h, newerFormat(path, v, segmentVersion)
	}
	if i := nonZero(b[headerSize:block]); i >= 0 {
		return damage(headerSize+int64(i), "bytes that must be zero are not")
	}
	h = header{
		id: le.Uint64(b[16:]), salt: le.Uint64(b[24:]), first: le.Uint64(b[32:]),
		size: int64(le.Uint64(b[40:])), prevEnd: int64(le.Uint64(b[48:])), prevZero: int64(le.Uint64(b[56:])),
		unit: int(le.Uint32(b[64:])), tableCRC: le.Uint32(b[68:]),
	}
	switch {
	case h.id != id:
		return damage(0, fmt.Sprintf("the file holds segment %d", h.id))
	case h.size != size:
		return damage(0, fmt.Sprintf("the file has %d bytes instead of %d", size, h.size))
	case le.Uint32(b[12:]) != block:
		return damage(0, "the block size is unknown")
	}
	return h, nil
}

func newerFormat(path string, got, known uint32) error {
	return dberr.New(dberr.FeatureNotSupported,
		"%s has format version %d; this version reads up to %d", path, got, known).
		WithHint("Start the version that wrote it, or a newer one.")
}

// nonZero returns the position of the first byte that is not 0, or -1.
func nonZero(b []byte) int {
	at := 0
	for len(b)-at >= block && bytes.Equal(b[at:at+block], zeros[:]) {
		at += block
	}
	for i, c := range b[at:] {
		if c != 0 {
			return at + i
		}
	}
	return -1
}

var zeros [block]byte

var zeroCRC = checksum(zeros[:])

// zeroTable returns the checksum table for a new, zero-filled segment of the given size.
func zeroTable(size int64) []byte {
	t := make([]byte, tableBlocks(size)*block)
	for i := int64(0); i < (size-dataStart(size))/block; i++ {
		le.PutUint32(t[4*i:], zeroCRC)
	}
	return t
}

// readTable computes the checksum table of a recycled file from its current content.
func readTable(f vfs.File, size int64) ([]byte, error) {
	t := make([]byte, tableBlocks(size)*block)
	buf := make([]byte, 256*block)
	i := 0
	for off := dataStart(size); off < size; {
		n := min(int64(len(buf)), size-off)
		if _, err := f.ReadAt(buf[:n], off); err != nil && err != io.EOF {
			return nil, err
		}
		for b := buf[:n]; len(b) > 0; b = b[block:] {
			le.PutUint32(t[4*i:], checksum(b[:block]))
			i++
		}
		off += n
	}
	return t, nil
}

// expected returns the checksum that the table records for the data block at offset off.
func (s *segment) expected(off int64) uint32 {
	return le.Uint32(s.table[(off-dataStart(s.size))/block*4:])
}

// read reads the record of size bytes at pos, and checks it.
func (s *segment) read(pos int64, size int) (record, error) {
	b := make([]byte, size)
	if _, err := s.file.ReadAt(b, pos); err != nil && err != io.EOF {
		return record{}, fmt.Errorf("read %s at %d: %w", s.path, pos, err)
	}
	body, n, ok := frame(b)
	if !ok || n != size {
		return record{}, &CorruptionError{File: s.path, Offset: pos, Reason: "the checksum of a record is wrong"}
	}
	r, reason := decode(body)
	if reason != "" {
		return record{}, &CorruptionError{File: s.path, Offset: pos, Reason: reason}
	}
	return r, nil
}

func blockEnd(off int64) int64 { return (off + block - 1) / block * block }
