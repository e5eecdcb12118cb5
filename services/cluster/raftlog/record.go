package raftlog

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

var le = binary.LittleEndian

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// kind is the kind of a record.
type kind byte

const (
	kindEntry  kind = 1
	kindCopy   kind = 2
	kindStable kind = 3
	kindDelete kind = 4
	kindGroup  kind = 5
	kindDrop   kind = 6
	kindBegin  kind = 7
	kindEnd    kind = 8
)

// Sizes of the fixed parts of records.
const (
	recordHeader = 8
	entryHeader  = 40
)

func align(n int) int { return (n + 7) &^ 7 }

// span is a range of indexes, inclusive.
type span struct{ first, last uint64 }

// record is a decoded record. Byte slices alias the input.
type record struct {
	kind     kind
	group    uint64
	index    uint64 // the index of an entry or copy, or the first index of a delete
	last     uint64 // delete
	term     uint64
	original uint64 // copy
	typ      raft.LogType
	appended int64
	ext      []byte
	data     []byte // set for an entry or copy
	key, val []byte // stable
	spans    []span // group
}

// begin reserves a record's header; finish fills it in.
func begin(dst []byte) ([]byte, int) {
	return append(dst, make([]byte, recordHeader)...), len(dst)
}

func finish(dst []byte, start int) []byte {
	body := len(dst) - start - recordHeader
	le.PutUint32(dst[start+4:], uint32(body))
	le.PutUint32(dst[start:], checksum(dst[start+4:]))
	for len(dst)%8 != 0 {
		dst = append(dst, 0)
	}
	return dst
}

// entrySize returns the number of bytes that an entry, or a copy of it, occupies in the log.
func entrySize(l *raft.Log, header int) int {
	return align(recordHeader + header + len(l.Extensions) + len(l.Data))
}

func appendEntry(dst []byte, group uint64, l *raft.Log) []byte {
	return appendEntryKind(dst, kindEntry, group, l, 0)
}

func appendCopy(dst []byte, group uint64, l *raft.Log, original uint64) []byte {
	return appendEntryKind(dst, kindCopy, group, l, original)
}

func appendEntryKind(dst []byte, k kind, group uint64, l *raft.Log, original uint64) []byte {
	dst, start := begin(dst)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	dst = append(dst, byte(k), byte(l.Type), 0, 0)
	dst = le.AppendUint32(dst, uint32(len(l.Extensions)))
	dst = le.AppendUint64(dst, group)
	dst = le.AppendUint64(dst, l.Index)
	dst = le.AppendUint64(dst, l.Term)
	dst = le.AppendUint64(dst, uint64(at))
	if k == kindCopy {
		dst = le.AppendUint64(dst, original)
	}
	dst = append(dst, l.Extensions...)
	dst = append(dst, l.Data...)
	return finish(dst, start)
}

func appendStable(dst []byte, group uint64, key string, val []byte) []byte {
	dst, start := begin(dst)
	dst = append(dst, byte(kindStable), 0, 0, 0)
	dst = le.AppendUint32(dst, uint32(len(key)))
	dst = le.AppendUint64(dst, group)
	dst = append(dst, key...)
	dst = append(dst, val...)
	return finish(dst, start)
}

func appendDelete(dst []byte, group, first, last uint64) []byte {
	dst, start := begin(dst)
	dst = append(dst, byte(kindDelete), 0, 0, 0, 0, 0, 0, 0)
	dst = le.AppendUint64(dst, group)
	dst = le.AppendUint64(dst, first)
	dst = le.AppendUint64(dst, last)
	return finish(dst, start)
}

func appendGroup(dst []byte, group uint64, spans []span) []byte {
	dst, start := begin(dst)
	dst = append(dst, byte(kindGroup), 0, 0, 0)
	dst = le.AppendUint32(dst, uint32(len(spans)))
	dst = le.AppendUint64(dst, group)
	for _, s := range spans {
		dst = le.AppendUint64(dst, s.first)
		dst = le.AppendUint64(dst, s.last)
	}
	return finish(dst, start)
}

func appendDrop(dst []byte, group uint64) []byte {
	dst, start := begin(dst)
	dst = append(dst, byte(kindDrop), 0, 0, 0, 0, 0, 0, 0)
	dst = le.AppendUint64(dst, group)
	return finish(dst, start)
}

func appendMark(dst []byte, k kind) []byte {
	dst, start := begin(dst)
	return finish(append(dst, byte(k), 0, 0, 0, 0, 0, 0, 0), start)
}

// frame returns the body of the record at the start of b, and the record's size
// with padding. ok is false if it does not fit or its checksum is wrong.
func frame(b []byte) (body []byte, size int, ok bool) {
	if len(b) < recordHeader {
		return nil, 0, false
	}
	n := int(le.Uint32(b[4:]))
	if n == 0 || n > len(b)-recordHeader {
		return nil, 0, false
	}
	size = align(recordHeader + n)
	if size > len(b) || checksum(b[4:recordHeader+n]) != le.Uint32(b) {
		return nil, 0, false
	}
	for _, z := range b[recordHeader+n : size] {
		if z != 0 {
			return nil, 0, false
		}
	}
	return b[recordHeader : recordHeader+n], size, true
}

// decode decodes a record's body. reason is empty if it is well formed.
func decode(body []byte) (r record, reason string) {
	if len(body) < 8 {
		return r, "a record is too short"
	}
	r.kind = kind(body[0])
	rest := body[8:]
	count := int(le.Uint32(body[4:]))
	switch r.kind {
	case kindBegin, kindEnd:
		if len(rest) != 0 {
			return r, "a checkpoint mark is too long"
		}
		return r, ""
	case kindEntry, kindCopy, kindStable, kindDelete, kindGroup, kindDrop:
	default:
		return r, "a record is of an unknown kind"
	}
	if len(rest) < 8 {
		return r, "a record is too short"
	}
	r.group = le.Uint64(rest)
	rest = rest[8:]
	switch r.kind {
	case kindEntry, kindCopy:
		return decodeEntry(r, raft.LogType(body[1]), count, rest)
	case kindStable:
		if count > len(rest) {
			return r, "a stable key is longer than its record"
		}
		r.key, r.val = rest[:count], rest[count:]
	case kindDelete:
		if len(rest) != 16 {
			return r, "a delete record has the wrong length"
		}
		r.index, r.last = le.Uint64(rest), le.Uint64(rest[8:])
	case kindGroup:
		if len(rest)%16 != 0 || len(rest)/16 != count {
			return r, "a group record has the wrong length"
		}
		for ; len(rest) > 0; rest = rest[16:] {
			s := span{le.Uint64(rest), le.Uint64(rest[8:])}
			if s.last < s.first || s.first == 0 || s.last-s.first >= 1<<28 {
				return r, "a group record has an invalid range"
			}
			r.spans = append(r.spans, s)
		}
	}
	return r, ""
}

func decodeEntry(r record, typ raft.LogType, extensions int, rest []byte) (record, string) {
	if len(rest) < entryHeader-16 {
		return r, "an entry is too short"
	}
	r.typ = typ
	r.index, r.term, r.appended = le.Uint64(rest), le.Uint64(rest[8:]), int64(le.Uint64(rest[16:]))
	rest = rest[24:]
	if r.kind == kindCopy {
		if len(rest) < 8 {
			return r, "a copy is too short"
		}
		r.original = le.Uint64(rest)
		rest = rest[8:]
	}
	if extensions > len(rest) {
		return r, "an entry's extensions are longer than its record"
	}
	if r.index == 0 {
		return r, "an entry has index 0"
	}
	r.ext, r.data = rest[:extensions], rest[extensions:]
	return r, ""
}

// fill sets l to the entry in r. The slices of l alias those of r.
func (r *record) fill(l *raft.Log) {
	*l = raft.Log{Index: r.index, Term: r.term, Type: r.typ}
	if len(r.data) > 0 {
		l.Data = r.data
	}
	if len(r.ext) > 0 {
		l.Extensions = r.ext
	}
	if r.appended != 0 {
		l.AppendedAt = time.Unix(0, r.appended)
	}
}
