package sequence

import (
	"encoding/binary"
	"errors"
	"math"
)

// State is where a sequence stands. The zero State is that of a new sequence, which
// begins at its START.
type State struct {
	Last   int64  // PostgreSQL's last_value
	Called bool   // Last was drawn; else it comes next
	Epoch  uint64 // ranges of an older one must not be used
	Stamp  uint64 // raised by every change
}

// Range is a run of values that one gateway drew: Count of them, each Step behind the
// one before.
type Range struct {
	First, Step  int64
	Count        int64
	Epoch, Stamp uint64 // the State's, behind the draw
}

// Rest says where a sequence stands if its newest range goes back.
type Rest struct {
	Stamp  uint64 // the range's
	Last   int64  // as in State
	Called bool
}

// Cut takes up to n values off r's front.
func (r *Range) Cut(n int64) Range {
	front := *r
	front.Count = min(n, r.Count)
	r.First += front.Count * r.Step
	r.Count -= front.Count
	return front
}

// Draw takes up to count values: fewer where the sequence ends or begins anew, none
// where it has ended. To draw none is to read the epoch; then the State stays as it is.
func (s State) Draw(o *Options, count int64) (State, Range) {
	none := Range{Epoch: s.Epoch, Stamp: s.Stamp}
	first, ok := s.begun(o).Last, true
	if s.Called {
		first, ok = o.after(s.Last)
	}
	if !ok || count <= 0 {
		return s, none
	}
	more := int64(min(uint64(count-1), o.steps(first)))
	s.Last, s.Called = first+more*o.Increment, true
	s.Stamp++
	return s, Range{First: first, Step: o.Increment, Count: more + 1, Epoch: s.Epoch, Stamp: s.Stamp}
}

// Behind returns how many values have to be drawn until none comes that was drawn at t.
func (s State) Behind(o *Options, t State) int64 {
	_, next := s.Draw(o, 1)
	if !t.Called || next.Count == 0 || o.steps(next.First) < o.steps(t.Last) {
		return 0
	}
	return int64(min(o.steps(next.First)-o.steps(t.Last), math.MaxInt64-1)) + 1
}

// GiveBack undoes what is left of the newest range. After any other change the rest is
// a gap: the State stays as it is.
func (s State) GiveBack(r Rest) State {
	if r.Stamp != s.Stamp {
		return s
	}
	return State{Last: r.Last, Called: r.Called, Epoch: s.Epoch, Stamp: s.Stamp + 1}
}

// Set is setval, and RESTART WITH where called is false.
func (s State) Set(last int64, called bool) State {
	return State{Last: last, Called: called, Epoch: s.Epoch + 1, Stamp: s.Stamp + 1}
}

// Restart is RESTART: the sequence begins again at its START.
func (s State) Restart(o *Options) State { return s.Set(o.Start, false) }

// Alter makes ranges worthless that were drawn by the options until now, old. The
// sequence stays where it stands.
func (s State) Alter(old *Options) State {
	s = s.begun(old)
	return s.Set(s.Last, s.Called)
}

// begun returns s with the START of a sequence that nobody has used.
func (s State) begun(o *Options) State {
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

var errState = errors.New("state of a sequence is damaged, or of a later version")

// Decode reads what Append wrote, and nothing else.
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
