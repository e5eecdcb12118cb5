// Package entry encodes and decodes the data of a shard's Raft log entries.
//
// An entry is a header followed by operations:
//
//	version(1) term(8) run(8) number(8) epoch(8) maxTS(8) op...
//
// Numbers are big-endian. The operations continue to the end of the data, and each
// has the form
//
//	kind(1) uvarint(len key) key [uvarint(len value) value]
//
// Keys are complete, including the shard prefix. A delete has no value, and the value
// of a range delete is its upper bound. An outcome, which accompanies most commands,
// has only a key: the idempotency session followed by the recorded result.
//
// A move comes first in its entry. It turns the writes in a spill area, starting at
// its key, into committed versions. Its value is
//
//	area(4) commit(8) uvarint(len upper) upper {limit(4)}...
//
// An operation that splits a shard is the only one in its entry; see split.go in
// package shard.
//
// An entry that is too large for the log is written as several parts with version 2.
// In a part, maxTS is followed by part(4) last(1) and a piece of the operations. The
// parts are applied together when the last one arrives, or not at all.
package entry

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

const (
	entryVersion  = 1
	partVersion   = 2
	HeaderLen     = 1 + 5*8
	partHeaderLen = HeaderLen + 5

	OpSet         = 1
	OpDelete      = 2
	OpDeleteRange = 3
	OpMove        = 4
	OpOutcome     = 5
	OpSplit       = 6 // starts a split
	OpCopy        = 7 // copies the range from the key to the value to the new shards
	OpCut         = 8 // ends the split
)

// Header is the header of an entry.
type Header struct {
	Run    state.LeaderEpoch
	Number uint64
	Epoch  uint64
	MaxTS  uint64

	Split bool   // This is one part of a large entry.
	Part  uint32 // counted from 0
	Last  bool
}

func (h Header) Append(dst []byte) []byte {
	version := byte(entryVersion)
	if h.Split {
		version = partVersion
	}
	dst = append(dst, version)
	for _, n := range [...]uint64{h.Run.Term, h.Run.ID, h.Number, h.Epoch, h.MaxTS} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	if h.Split {
		dst = binary.BigEndian.AppendUint32(dst, h.Part)
		last := byte(0)
		if h.Last {
			last = 1
		}
		dst = append(dst, last)
	}
	return dst
}

// Proposals returns the log records for an entry. That is data itself, which includes the header,
// if it fits within limit. Otherwise it is the entry's parts.
func (h Header) Proposals(data []byte, limit int) [][]byte {
	if len(data) <= limit {
		return [][]byte{data}
	}
	ops := data[HeaderLen:]
	h.Split = true
	var parts [][]byte
	for len(ops) > 0 {
		n := min(len(ops), limit-partHeaderLen)
		h.Part, h.Last = uint32(len(parts)), n == len(ops)
		parts = append(parts, append(h.Append(make([]byte, 0, partHeaderLen+n)), ops[:n]...))
		ops = ops[n:]
	}
	return parts
}

// DecodeHeader returns the header and the operations that follow it.
func DecodeHeader(data []byte) (Header, []byte, error) {
	if len(data) < HeaderLen {
		return Header{}, nil, dberr.New(dberr.DataCorrupted, "entry of %d bytes is too short", len(data))
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(data[1+8*i:]) }
	h := Header{Run: state.LeaderEpoch{Term: n(0), ID: n(1)}, Number: n(2), Epoch: n(3), MaxTS: n(4)}
	switch data[0] {
	case entryVersion:
		return h, data[HeaderLen:], nil
	case partVersion:
		if len(data) < partHeaderLen {
			return Header{}, nil, dberr.New(dberr.DataCorrupted, "part of an entry has only %d bytes", len(data))
		}
		h.Split, h.Part, h.Last = true, binary.BigEndian.Uint32(data[HeaderLen:]), data[partHeaderLen-1] == 1
		return h, data[partHeaderLen:], nil
	}
	return Header{}, nil, dberr.New(dberr.DataCorrupted, "entry has the unknown version %d", data[0])
}

func AppendSet(dst, key, val []byte) []byte {
	dst = append(dst, OpSet)
	dst = append(binary.AppendUvarint(dst, uint64(len(key))), key...)
	return append(binary.AppendUvarint(dst, uint64(len(val))), val...)
}

func AppendDelete(dst, key []byte) []byte {
	dst = append(dst, OpDelete)
	return append(binary.AppendUvarint(dst, uint64(len(key))), key...)
}

func AppendDeleteRange(dst, lower, upper []byte) []byte {
	at := len(dst)
	dst = AppendSet(dst, lower, upper)
	dst[at] = OpDeleteRange
	return dst
}

func AppendMove(dst, lower, upper []byte, number uint32, commit uint64, limits []uint32) []byte {
	val := binary.BigEndian.AppendUint32(nil, number)
	val = binary.BigEndian.AppendUint64(val, commit)
	val = append(binary.AppendUvarint(val, uint64(len(upper))), upper...)
	for _, l := range limits {
		val = binary.BigEndian.AppendUint32(val, l)
	}
	at := len(dst)
	dst = AppendSet(dst, lower, val)
	dst[at] = OpMove
	return dst
}

// DecodeMove decodes a move. It returns the area, with all its writes visible, and the upper bound
// of the range to convert.
func DecodeMove(shard uint32, lower, val []byte) (a mvcc.SpillArea, upper []byte, err error) {
	bad := dberr.New(dberr.DataCorrupted, "entry has a move of an unknown form")
	if len(val) < 12 {
		return a, nil, bad
	}
	a = mvcc.SpillArea{Shard: shard, Number: binary.BigEndian.Uint32(val), Commit: binary.BigEndian.Uint64(val[4:]), Last: mvcc.Everything}
	upper, val, err = NextBytes(val[12:])
	if err != nil || len(val)%4 != 0 || a.Commit == 0 || !a.Contains(lower, upper) {
		return a, nil, bad
	}
	for ; len(val) > 0; val = val[4:] {
		a.Limits = append(a.Limits, binary.BigEndian.Uint32(val))
	}
	return a, upper, nil
}

func AppendOutcome(dst []byte, session [16]byte, val []byte) []byte {
	dst = append(dst, OpOutcome)
	dst = binary.AppendUvarint(dst, uint64(len(session)+len(val)))
	return append(append(dst, session[:]...), val...)
}

// NextOp decodes the first operation of ops. val is nil for a delete. For an outcome, key is only
// the session.
func NextOp(ops []byte) (kind byte, key, val, rest []byte, err error) {
	kind, ops = ops[0], ops[1:]
	if key, ops, err = NextBytes(ops); err != nil {
		return 0, nil, nil, nil, err
	}
	switch kind {
	case OpOutcome:
		if len(key) < 16 {
			return 0, nil, nil, nil, dberr.New(dberr.DataCorrupted, "outcome of a session is %d bytes long", len(key))
		}
		key, val = key[:16], key[16:]
	case OpSet, OpDeleteRange, OpMove, OpSplit, OpCopy, OpCut:
		if val, ops, err = NextBytes(ops); err != nil {
			return 0, nil, nil, nil, err
		}
	case OpDelete:
	default:
		return 0, nil, nil, nil, dberr.New(dberr.DataCorrupted, "entry has an operation of the unknown kind %d", kind)
	}
	return kind, key, val, ops, nil
}

func NextBytes(b []byte) (val, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, dberr.New(dberr.DataCorrupted, "entry is truncated")
	}
	return b[w : w+int(n) : w+int(n)], b[w+int(n):], nil
}

// Follows reports whether an entry may be applied at position a. The entry must have been evaluated
// in the term in which it was appended, which can differ because Raft assigns the term later. It
// must also have the current placement epoch, and either directly follow its predecessor or start a
// later leader epoch. Any other entry was evaluated against writes that do not exist.
func (h Header) Follows(a state.Applied, logTerm uint64) bool {
	if h.Run.Term != logTerm || h.Epoch != a.Epoch {
		return false
	}
	if h.Run == a.Run {
		return h.Number == a.Number+1
	}
	return h.Run.After(a.Run) && h.Number == 1
}
