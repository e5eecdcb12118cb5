package shard

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// A transaction whose overlay becomes large is written out in portions, into an
// area of its own (mvcc.Area). What is written out is its locks as well: the lock
// of a row in the area is looked up there, and is in the lock table only while
// somebody wants it.
//
// Beside each area lies what is to become of it (SysArea). An open one belongs to
// an overlay, and is garbage without: nobody can prepare it any more. A prepared
// one belongs to a mark. A committed one counts as versions at the commit
// timestamp, and is turned into such in the background.
type area struct {
	number uint32
	id     plan.TxnID
	tx     *txn // owner of the locks, while it is undecided
	colls  map[catalog.ID]bool
	bytes  int64

	rollbacks uint32 // counts those that took back something written out
	limits    []uint32
	latest    uint32 // the latest statement that has something written out

	commit  uint64 // 0: undecided
	entry   uint64 // that decides it, or 0 if it is applied
	moving  bool   // a goroutine sees to it
	resume  []byte // where that goes on
	removed chan struct{}
}

// The states of an area, as stored.
const (
	areaOpen      = 1
	areaPrepared  = 2
	areaCommitted = 3
)

// An area's state is stored as
//
//	version(1) state(1) transaction(16) commit(8) {limit(4)}...
const areaVersion = 1

func appendArea(dst []byte, state byte, id plan.TxnID, commit uint64, limits []uint32) []byte {
	dst = append(append(dst, areaVersion, state), id[:]...)
	dst = binary.BigEndian.AppendUint64(dst, commit)
	for _, l := range limits {
		dst = binary.BigEndian.AppendUint32(dst, l)
	}
	return dst
}

func decodeArea(b []byte) (state byte, id plan.TxnID, commit uint64, limits []uint32, err error) {
	if len(b) < 26 || len(b)%4 != 2 || b[0] != areaVersion || b[1] < areaOpen || b[1] > areaCommitted {
		return 0, id, 0, nil, dberr.New(dberr.DataCorrupted, "the state of an area has an unknown form")
	}
	copy(id[:], b[2:])
	for l := b[26:]; len(l) > 0; l = l[4:] {
		limits = append(limits, binary.BigEndian.Uint32(l))
	}
	return b[1], id, binary.BigEndian.Uint64(b[18:]), limits, nil
}

func areaKey(shard, number uint32) []byte {
	return binary.BigEndian.AppendUint32(mvcc.AppendSystem(make([]byte, 0, 20), shard, mvcc.SysArea), number)
}

// read returns the area as somebody sees it who sees writes up to last.
func (a *area) read(shard uint32, last uint64) mvcc.Area {
	return mvcc.Area{Shard: shard, Number: a.number, Commit: a.commit, Last: last, Limits: a.limits}
}

// takeOut makes what statements from a number on have written out count no more.
func (a *area) takeOut(from uint32) {
	if a == nil || a.latest < from {
		return
	}
	limits := make([]uint32, a.rollbacks+1)
	for i := range limits {
		limits[i] = from
		if i < len(a.limits) {
			limits[i] = min(from, a.limits[i])
		}
	}
	a.limits = limits // readers have the old ones
	a.rollbacks++
	a.latest = min(a.latest, from-1)
}
