package shard

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// An entry's data:
//
//	version(1) term(8) run(8) number(8) epoch(8) maxTS(8) op...
//
// with ops, to the end of the data, of the form
//
//	kind(1) uvarint(len key) key [uvarint(len value) value]
//
// in which a delete has no value, and a range delete's is the upper bound. A move,
// which comes first in its entry, makes versions of the writes of an area from key
// on; its value is
//
//	area(4) commit(8) uvarint(len upper) upper {limit(4)}...
//
// What splits a shard is alone in its entry: see split.go.
//
// Keys are whole, shard included. Numbers are big-endian. An outcome, one of which
// goes with most commands, has no key but the session, which begins its value.
//
// What is too large for one entry of the log goes into it as several parts,
// version 2, which have part(4) last(1) and a piece of the ops behind maxTS. They
// are applied together, with the last one, or not at all.
const (
	entryVersion   = 1
	partVersion    = 2
	entryHeaderLen = 1 + 5*8
	partHeaderLen  = entryHeaderLen + 5

	opSet         = 1
	opDelete      = 2
	opDeleteRange = 3
	opMove        = 4
	opOutcome     = 5
	opSplit       = 6 // how the shard is split from now on
	opCopy        = 7 // a part, from key to the value, goes to the new shards
	opCut         = 8 // the new shards take over
)

// header is what an entry says of itself.
type header struct {
	run    state.Run
	number uint64
	epoch  uint64
	maxTS  uint64

	split bool   // it is a part
	part  uint32 // counted from 0
	last  bool
}

func (h header) append(dst []byte) []byte {
	version := byte(entryVersion)
	if h.split {
		version = partVersion
	}
	dst = append(dst, version)
	for _, n := range [...]uint64{h.run.Term, h.run.ID, h.number, h.epoch, h.maxTS} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	if h.split {
		dst = binary.BigEndian.AppendUint32(dst, h.part)
		last := byte(0)
		if h.last {
			last = 1
		}
		dst = append(dst, last)
	}
	return dst
}

// proposals returns what goes into the log for an entry: data itself, header
// included, if it is not larger than limit, else its parts.
func (h header) proposals(data []byte, limit int) [][]byte {
	if len(data) <= limit {
		return [][]byte{data}
	}
	ops := data[entryHeaderLen:]
	h.split = true
	var parts [][]byte
	for len(ops) > 0 {
		n := min(len(ops), limit-partHeaderLen)
		h.part, h.last = uint32(len(parts)), n == len(ops)
		parts = append(parts, append(h.append(make([]byte, 0, partHeaderLen+n)), ops[:n]...))
		ops = ops[n:]
	}
	return parts
}

// decodeHeader returns the header and the ops behind it.
func decodeHeader(data []byte) (header, []byte, error) {
	if len(data) < entryHeaderLen {
		return header{}, nil, dberr.New(dberr.DataCorrupted, "entry of %d bytes is too short", len(data))
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(data[1+8*i:]) }
	h := header{run: state.Run{Term: n(0), ID: n(1)}, number: n(2), epoch: n(3), maxTS: n(4)}
	switch data[0] {
	case entryVersion:
		return h, data[entryHeaderLen:], nil
	case partVersion:
		if len(data) < partHeaderLen {
			return header{}, nil, dberr.New(dberr.DataCorrupted, "part of an entry has only %d bytes", len(data))
		}
		h.split, h.part, h.last = true, binary.BigEndian.Uint32(data[entryHeaderLen:]), data[partHeaderLen-1] == 1
		return h, data[partHeaderLen:], nil
	}
	return header{}, nil, dberr.New(dberr.DataCorrupted, "entry has the unknown version %d", data[0])
}

func appendSet(dst, key, val []byte) []byte {
	dst = append(dst, opSet)
	dst = append(binary.AppendUvarint(dst, uint64(len(key))), key...)
	return append(binary.AppendUvarint(dst, uint64(len(val))), val...)
}

func appendDelete(dst, key []byte) []byte {
	dst = append(dst, opDelete)
	return append(binary.AppendUvarint(dst, uint64(len(key))), key...)
}

func appendDeleteRange(dst, lower, upper []byte) []byte {
	at := len(dst)
	dst = appendSet(dst, lower, upper)
	dst[at] = opDeleteRange
	return dst
}

func appendMove(dst, lower, upper []byte, number uint32, commit uint64, limits []uint32) []byte {
	val := binary.BigEndian.AppendUint32(nil, number)
	val = binary.BigEndian.AppendUint64(val, commit)
	val = append(binary.AppendUvarint(val, uint64(len(upper))), upper...)
	for _, l := range limits {
		val = binary.BigEndian.AppendUint32(val, l)
	}
	at := len(dst)
	dst = appendSet(dst, lower, val)
	dst[at] = opMove
	return dst
}

// decodeMove takes a move apart: the area as all of it is seen, and where it ends.
func decodeMove(shard uint32, lower, val []byte) (a mvcc.Area, upper []byte, err error) {
	bad := dberr.New(dberr.DataCorrupted, "entry has a move of an unknown form")
	if len(val) < 12 {
		return a, nil, bad
	}
	a = mvcc.Area{Shard: shard, Number: binary.BigEndian.Uint32(val), Commit: binary.BigEndian.Uint64(val[4:]), Last: mvcc.Everything}
	upper, val, err = nextBytes(val[12:])
	if err != nil || len(val)%4 != 0 || a.Commit == 0 || !a.Contains(lower, upper) {
		return a, nil, bad
	}
	for ; len(val) > 0; val = val[4:] {
		a.Limits = append(a.Limits, binary.BigEndian.Uint32(val))
	}
	return a, upper, nil
}

func appendOutcome(dst []byte, session [16]byte, val []byte) []byte {
	dst = append(dst, opOutcome)
	dst = binary.AppendUvarint(dst, uint64(len(session)+len(val)))
	return append(append(dst, session[:]...), val...)
}

// nextOp takes the first op off ops; val is nil for a delete. An outcome's key is
// the session alone.
func nextOp(ops []byte) (kind byte, key, val, rest []byte, err error) {
	kind, ops = ops[0], ops[1:]
	if key, ops, err = nextBytes(ops); err != nil {
		return 0, nil, nil, nil, err
	}
	switch kind {
	case opOutcome:
		if len(key) < 16 {
			return 0, nil, nil, nil, dberr.New(dberr.DataCorrupted, "outcome of a session is %d bytes long", len(key))
		}
		key, val = key[:16], key[16:]
	case opSet, opDeleteRange, opMove, opSplit, opCopy, opCut:
		if val, ops, err = nextBytes(ops); err != nil {
			return 0, nil, nil, nil, err
		}
	case opDelete:
	default:
		return 0, nil, nil, nil, dberr.New(dberr.DataCorrupted, "entry has an operation of the unknown kind %d", kind)
	}
	return kind, key, val, ops, nil
}

func nextBytes(b []byte) (val, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, dberr.New(dberr.DataCorrupted, "entry is cut off")
	}
	return b[w : w+int(n) : w+int(n)], b[w+int(n):], nil
}

// follows reports whether an entry may be applied after what a is: it was
// evaluated in the term that it was appended in (raft stamps the term late), in
// this epoch, and directly after its predecessor of the same run. Everything
// else was evaluated over writes that are not there.
func (h header) follows(a state.Applied, logTerm uint64) bool {
	if h.run.Term != logTerm || h.epoch != a.Epoch {
		return false
	}
	if h.run == a.Run {
		return h.number == a.Number+1
	}
	return h.run.After(a.Run) && h.number == 1
}
