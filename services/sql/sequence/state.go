package sequence

import (
	"encoding/binary"
	"errors"
	"math"
)

// State is the position of a sequence. The zero State is a new sequence, which begins at its START
// value.
type State struct {
	Last   int64  // PostgreSQL's last_value
	Called bool   // Last is already allocated; otherwise it is next
	Epoch  uint64 // ranges from older epochs must not be used
	Stamp  uint64 // incremented by every change
}

// Range is a block of values allocated to one gateway: Count values, starting at First and Step
// apart.
type Range struct {
	First, Step  int64
	Count        int64
	Epoch, Stamp uint64 // copied from the State after the allocation
}

// Unused is the position that a sequence is reset to when the unused part of its newest range is
// returned.
type Unused struct {
	Stamp  uint64 // the Stamp of the range
	Last   int64  // as in State
	Called bool
}

// Cut removes up to n values from the front of r and returns them.
func (r *Range) Cut(n int64) Range {
	front := *r
	front.Count = min(n, r.Count)
	r.First += front.Count * r.Step
	r.Count -= front.Count
	return front
}

// Allocate reserves up to count values. It returns fewer if the sequence ends or wraps around, and
// none if it is exhausted. A count of zero only reads the epoch and leaves the State unchanged.
func (s State) Allocate(o *Options, count int64) (State, Range) {
	none := Range{Epoch: s.Epoch, Stamp: s.Stamp}
	first, ok := s.withStart(o).Last, true
	if s.Called {
		first, ok = o.valueAfter(s.Last)
	}
	if !ok || count <= 0 {
		return s, none
	}
	more := int64(min(uint64(count-1), o.stepsLeft(first)))
	s.Last, s.Called = first+more*o.Increment, true
	s.Stamp++
	return s, Range{First: first, Step: o.Increment, Count: more + 1, Epoch: s.Epoch, Stamp: s.Stamp}
}

// Behind returns how many values must be allocated from s to move past every value that t has
// allocated.
func (s State) Behind(o *Options, t State) int64 {
	_, next := s.Allocate(o, 1)
	if !t.Called || next.Count == 0 || o.stepsLeft(next.First) < o.stepsLeft(t.Last) {
		return 0
	}
	return int64(min(o.stepsLeft(next.First)-o.stepsLeft(t.Last), math.MaxInt64-1)) + 1
}

// ReturnUnused returns the unused part of the newest range to the sequence. If the State has changed
// since that range was allocated, it stays unchanged and the values become a gap.
func (s State) ReturnUnused(r Unused) State {
	if r.Stamp != s.Stamp {
		return s
	}
	return State{Last: r.Last, Called: r.Called, Epoch: s.Epoch, Stamp: s.Stamp + 1}
}

// Set implements setval and, with called set to false, RESTART WITH.
func (s State) Set(last int64, called bool) State {
	return State{Last: last, Called: called, Epoch: s.Epoch + 1, Stamp: s.Stamp + 1}
}

// Restart implements RESTART, which resets the sequence to its START value.
func (s State) Restart(o *Options) State { return s.Set(o.Start, false) }

// Alter starts a new epoch, which invalidates the ranges allocated under the old options. The
// position does not change.
func (s State) Alter(old *Options) State {
	s = s.withStart(old)
	return s.Set(s.Last, s.Called)
}

// withStart returns s with Last set to START if the sequence has never been used.
func (s State) withStart(o *Options) State {
	if s.Stamp == 0 {
		s.Last = o.Start
	}
	return s
}

const version = 1

// Append appends the encoded State to dst.
func (s State) Append(dst []byte) []byte {
	called := byte(0)
	if s.Called {
		called = 1
	}
	dst = binary.AppendVarint(append(dst, version, called), s.Last)
	return binary.AppendUvarint(binary.AppendUvarint(dst, s.Epoch), s.Stamp)
}

var errState = errors.New("stored sequence state is corrupt or was written by a newer version")

// Decode decodes a State written by Append. It rejects trailing bytes.
func Decode(b []byte) (s State, err error) {
	if len(b) < 2 || b[0] != version || b[1] > 1 {
		return State{}, errState
	}
	s.Called, b = b[1] == 1, b[2:]
	var n int
	if s.Last, n = binary.Varint(b); n <= 0 {
		return State{}, errState
	}
	b = b[n:]
	for _, v := range []*uint64{&s.Epoch, &s.Stamp} {
		if *v, n = binary.Uvarint(b); n <= 0 {
			return State{}, errState
		}
		b = b[n:]
	}
	if len(b) > 0 {
		return State{}, errState
	}
	return s, nil
}
