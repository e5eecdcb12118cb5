package shard

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// area is the leader's record of a spill area (mvcc.SpillArea). When a transaction's write buffer
// grows large, it is written in portions to an area of its own. The spilled rows also serve as the
// transaction's locks: the lock of such a row is looked up in the area, and is in the lock table
// only while another transaction wants it.
//
// The state of each area is stored under mvcc.SysSpillArea. An open area belongs to a write buffer,
// and is garbage once that buffer is lost, because the transaction can no longer be prepared. A
// prepared area belongs to a prepare record. A committed area counts as row versions at the commit
// timestamp, and is converted into real versions in the background.
type area struct {
	number uint32
	id     plan.TxnID
	tx     *txn // owns the locks until the transaction is decided
	colls  map[catalog.ID]bool
	bytes  int64
	// logBytes is the part of bytes that change records take.
	logBytes logBytes
	// indexBytes is the index memory that is still reserved for a committed area. Each converted portion
	// releases indexBytesPerPortion of it.
	indexBytes, indexBytesPerPortion int64

	rollbacks uint32 // number of rollbacks that undid spilled writes
	limits    []uint32
	latest    uint32 // the latest statement with spilled writes

	commit  uint64 // commit timestamp, or 0 while undecided
	entry   uint64 // the pending entry that commits it, or 0 once applied
	moving  bool   // A goroutine is converting it into versions.
	resume  []byte // the key at which the conversion continues
	removed chan struct{}
}

// These are the stored states of a spill area.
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
		return 0, id, 0, nil, dberr.New(dberr.DataCorrupted, "the state of a spill area has an unknown form")
	}
	copy(id[:], b[2:])
	for l := b[26:]; len(l) > 0; l = l[4:] {
		limits = append(limits, binary.BigEndian.Uint32(l))
	}
	return b[1], id, binary.BigEndian.Uint64(b[18:]), limits, nil
}

func areaKey(shard, number uint32) []byte {
	return binary.BigEndian.AppendUint32(mvcc.AppendSystem(make([]byte, 0, 20), shard, mvcc.SysSpillArea), number)
}

// visibleUpTo returns the area as seen by a reader of the writes up to sequence number last.
func (a *area) visibleUpTo(shard uint32, last uint64) mvcc.SpillArea {
	return mvcc.SpillArea{Shard: shard, Number: a.number, Commit: a.commit, Last: last, Limits: a.limits}
}

// rollBackFrom invalidates the spilled writes of statement from and all later statements.
func (a *area) rollBackFrom(from uint32) {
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
	a.limits = limits // Readers may still use the old slice.
	a.rollbacks++
	a.latest = min(a.latest, from-1)
}
