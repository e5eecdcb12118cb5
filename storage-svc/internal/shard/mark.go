package shard

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
)

// A prepare record (mark) is stored as
//
//	version(1) anchor(2) minCommit(8) {flags(1) uvarint(len) prefix [uvarint(len) value]}...
//
// Flag 1 marks a write, and is clear for a row that is only locked. Flag 2 marks a versioned
// collection. The next three bits hold the lock mode. A commit record is stored as
//
//	version(1) commit(8) at(8) {participant(2)}...
//
// commit is 0 for an aborted transaction. at is the highest timestamp that the shard knew when it
// wrote the record.
const (
	markVersion   = 1
	recordVersion = 1

	intentWrites    = 1
	intentVersioned = 2
	intentLockShift = 2
)

func markKey(shard uint32, vshard uint16, id plan.TxnID) []byte {
	k := mvcc.AppendSystem(make([]byte, 0, 32), shard, mvcc.SysPrepare)
	return append(binary.BigEndian.AppendUint16(k, vshard), id[:]...)
}

func recordKey(shard uint32, anchor uint16, id plan.TxnID) []byte {
	k := mvcc.AppendSystem(make([]byte, 0, 32), shard, mvcc.SysRecord)
	return append(binary.BigEndian.AppendUint16(k, anchor), id[:]...)
}

func appendMark(dst []byte, anchor uint16, minCommit uint64, ws []intent) []byte {
	dst = append(dst, markVersion)
	dst = binary.BigEndian.AppendUint16(dst, anchor)
	dst = binary.BigEndian.AppendUint64(dst, minCommit)
	for _, w := range ws {
		flags := byte(0)
		if w.val != nil {
			flags |= intentWrites
		}
		if w.versioned {
			flags |= intentVersioned
		}
		flags |= byte(w.lock) << intentLockShift
		dst = append(dst, flags)
		dst = append(binary.AppendUvarint(dst, uint64(len(w.prefix))), w.prefix...)
		if w.val != nil {
			dst = append(binary.AppendUvarint(dst, uint64(len(w.val))), w.val...)
		}
	}
	return dst
}

func decodeMark(b []byte) (anchor uint16, minCommit uint64, ws []intent, err error) {
	if len(b) < 11 || b[0] != markVersion {
		return 0, 0, nil, dberr.New(dberr.DataCorrupted, "prepare record has an unknown form")
	}
	anchor, minCommit = binary.BigEndian.Uint16(b[1:]), binary.BigEndian.Uint64(b[3:])
	for b = b[11:]; len(b) > 0; {
		flags := b[0]
		var w intent
		w.versioned = flags&intentVersioned != 0
		if w.lock = plan.LockMode(flags >> intentLockShift); w.lock > plan.ForUpdate {
			return 0, 0, nil, dberr.New(dberr.DataCorrupted, "prepare record has the unknown flags %x", flags)
		}
		if w.prefix, b, err = entry.NextBytes(b[1:]); err != nil {
			return 0, 0, nil, err
		}
		if flags&intentWrites != 0 {
			if w.val, b, err = entry.NextBytes(b); err != nil {
				return 0, 0, nil, err
			}
			if err := mvcc.CheckValue(w.val); err != nil {
				return 0, 0, nil, err
			}
		}
		ws = append(ws, w)
	}
	return anchor, minCommit, ws, nil
}

func appendRecord(dst []byte, commit, at uint64, participants []uint16) []byte {
	dst = append(dst, recordVersion)
	dst = binary.BigEndian.AppendUint64(dst, commit)
	dst = binary.BigEndian.AppendUint64(dst, at)
	for _, p := range participants {
		dst = binary.BigEndian.AppendUint16(dst, p)
	}
	return dst
}

func decodeRecord(b []byte) (commit, at uint64, participants []uint16, err error) {
	if len(b) < 17 || b[0] != recordVersion || len(b)%2 != 1 {
		return 0, 0, nil, dberr.New(dberr.DataCorrupted, "commit record has an unknown form")
	}
	for p := b[17:]; len(p) > 0; p = p[2:] {
		participants = append(participants, binary.BigEndian.Uint16(p))
	}
	return binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), participants, nil
}
