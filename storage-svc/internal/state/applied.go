package state

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// Run names an unbroken sequence of entries that one leader evaluated: entry n
// of a run may only be applied after its entry n-1.
type Run struct {
	Term uint64 // of the leader that evaluated
	ID   uint64 // counts the leader's runs
}

// After reports whether r began after o.
func (r Run) After(o Run) bool {
	return r.Term > o.Term || r.Term == o.Term && r.ID > o.ID
}

// Applied is how far a shard has come.
type Applied struct {
	Index, Term uint64 // of the log
	Run         Run
	Number      uint64 // of the entry within its run
	Epoch       uint64 // of the shard map
	MaxTS       uint64 // the highest timestamp that the shard assigned or learned
}

// Founding is the position of a shard that came out of a split, before its own log
// begins: at index 1 of term 1, on every replica. A shard that was made empty never
// stands there with an epoch.
func Founding(epoch, maxTS uint64) Applied {
	return Applied{Index: 1, Term: 1, Epoch: epoch, MaxTS: maxTS}
}

// Founded tells whether a is such a position.
func (a Applied) Founded() bool { return a == Founding(a.Epoch, a.MaxTS) && a.Epoch != 0 }

// appliedVersion is the first byte of the encoded form: eight-byte big-endian
// numbers in the order of the struct follow.
const appliedVersion = 1

// Append encodes a.
func (a Applied) Append(dst []byte) []byte {
	dst = append(dst, appliedVersion)
	for _, n := range [...]uint64{a.Index, a.Term, a.Run.Term, a.Run.ID, a.Number, a.Epoch, a.MaxTS} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// DecodeApplied reads what Append wrote.
func DecodeApplied(b []byte) (Applied, error) {
	if len(b) != 1+7*8 || b[0] != appliedVersion {
		return Applied{}, dberr.New(dberr.DataCorrupted, "applied position has the unknown form %x", b)
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(b[1+8*i:]) }
	return Applied{Index: n(0), Term: n(1), Run: Run{n(2), n(3)}, Number: n(4), Epoch: n(5), MaxTS: n(6)}, nil
}
