package state

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// LeaderEpoch identifies a leader epoch: an unbroken sequence of entries that one leader evaluated.
// Entry n of a leader epoch may be applied only after its entry n-1.
type LeaderEpoch struct {
	Term uint64 // the Raft term of the leader
	ID   uint64 // numbers the leader epochs within that term
}

// After reports whether leader epoch r began after o.
func (r LeaderEpoch) After(o LeaderEpoch) bool {
	return r.Term > o.Term || r.Term == o.Term && r.ID > o.ID
}

// Applied is the applied position of a shard.
type Applied struct {
	Index, Term uint64 // of the last applied log entry
	Run         LeaderEpoch
	Number      uint64 // that entry's number within its leader epoch
	Epoch       uint64 // the epoch of the shard's placement
	MaxTS       uint64 // the highest timestamp that the shard assigned or learned
}

// Founding returns the position of a shard that a split has created, before its own log begins. It
// is index 1 of term 1 on every replica. A shard that was created empty never has a nonzero epoch
// at that index.
func Founding(epoch, maxTS uint64) Applied {
	return Applied{Index: 1, Term: 1, Epoch: epoch, MaxTS: maxTS}
}

// Founded reports whether a is a position that Founding returns.
func (a Applied) Founded() bool { return a == Founding(a.Epoch, a.MaxTS) && a.Epoch != 0 }

// appliedVersion is the first byte of an encoded Applied. The fields follow in declaration order,
// each as an eight-byte big-endian number.
const appliedVersion = 1

// Append appends the encoding of a to dst.
func (a Applied) Append(dst []byte) []byte {
	dst = append(dst, appliedVersion)
	for _, n := range [...]uint64{a.Index, a.Term, a.Run.Term, a.Run.ID, a.Number, a.Epoch, a.MaxTS} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// DecodeApplied decodes the output of Append.
func DecodeApplied(b []byte) (Applied, error) {
	if len(b) != 1+7*8 || b[0] != appliedVersion {
		return Applied{}, dberr.New(dberr.DataCorrupted, "applied position has the unknown form %x", b)
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(b[1+8*i:]) }
	return Applied{Index: n(0), Term: n(1), Run: LeaderEpoch{n(2), n(3)}, Number: n(4), Epoch: n(5), MaxTS: n(6)}, nil
}
