package sequence

import (
	"math"
	"slices"
	"testing"

	"nodedb.internal/services/sql/value"
)

// ascending returns the default options of CREATE SEQUENCE.
func ascending() Options {
	return Options{Type: value.Int8, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}
}

func values(r Range) []int64 {
	var all []int64
	for r.Count > 0 {
		all = append(all, r.Cut(1).First)
	}
	return all
}

// Values follow nextval's order, whatever the sizes of the allocated ranges.
func TestDraw(t *testing.T) {
	for _, c := range []struct {
		name  string
		o     Options
		draws []int64
		want  [][]int64
	}{
		{"consecutive ranges", Options{Start: 1, Increment: 1, Min: 1, Max: 100}, []int64{2, 1, 3}, [][]int64{{1, 2}, {3}, {4, 5, 6}}},
		{"short range at the end", Options{Start: 8, Increment: 5, Min: 1, Max: 20}, []int64{9, 9}, [][]int64{{8, 13, 18}, nil}},
		{"a cycle begins at the bound", Options{Start: 8, Increment: 5, Min: 2, Max: 20, Cycle: true}, []int64{9, 2, 9}, [][]int64{{8, 13, 18}, {2, 7}, {12, 17}}},
		{"descending", Options{Start: -1, Increment: -2, Min: -6, Max: -1}, []int64{2, 9, 1}, [][]int64{{-1, -3}, {-5}, nil}},
		{"descending cycle", Options{Start: -4, Increment: -2, Min: -6, Max: -1, Cycle: true}, []int64{9, 9}, [][]int64{{-4, -6}, {-1, -3, -5}}},
		{"to the last int64", Options{Start: math.MaxInt64 - 1, Increment: 1, Min: 1, Max: math.MaxInt64}, []int64{9, 1}, [][]int64{{math.MaxInt64 - 1, math.MaxInt64}, nil}},
		{"to the minimum int64", Options{Start: math.MinInt64 + 3, Increment: -2, Min: math.MinInt64, Max: 0}, []int64{9, 1}, [][]int64{{math.MinInt64 + 3, math.MinInt64 + 1}, nil}},
		{"the widest steps", Options{Start: math.MinInt64, Increment: math.MaxInt64, Min: math.MinInt64, Max: math.MaxInt64}, []int64{9}, [][]int64{{math.MinInt64, -1, math.MaxInt64 - 1}}},
		{"the widest steps down", Options{Start: math.MaxInt64, Increment: math.MinInt64, Min: math.MinInt64, Max: math.MaxInt64}, []int64{9}, [][]int64{{math.MaxInt64, -1}}},
		{"no values requested", Options{Start: 1, Increment: 1, Min: 1, Max: 100}, []int64{0, -1, 1}, [][]int64{nil, nil, {1}}},
	} {
		var s State
		for i, n := range c.draws {
			before := s
			var r Range
			s, r = s.Allocate(&c.o, n)
			if got := values(r); !slices.Equal(got, c.want[i]) {
				t.Errorf("%s: draw %d got %d, want %d", c.name, i, got, c.want[i])
			}
			if r.Epoch != s.Epoch || r.Stamp != s.Stamp || len(c.want[i]) == 0 && s != before {
				t.Errorf("%s: draw %d of %+v left %+v, and gave %+v", c.name, i, before, s, r)
			}
		}
	}
}

// Unused values of the newest range are allocated again, but those of an older range are not.
// Returning a range twice has no further effect.
func TestGiveBack(t *testing.T) {
	o := ascending()
	s, a := State{}.Allocate(&o, 10)
	s, b := s.Allocate(&o, 10)
	if got := s.ReturnUnused(Unused{Stamp: a.Stamp, Last: 3, Called: true}); got != s {
		t.Errorf("an older range was returned to the sequence: %+v", got)
	}
	rest := Unused{Stamp: b.Stamp, Last: 13, Called: true}
	s = s.ReturnUnused(rest)
	s, c := s.Allocate(&o, 2)
	if got := values(c); !slices.Equal(got, []int64{14, 15}) {
		t.Errorf("after 13 came %d", got)
	}
	if got := s.ReturnUnused(rest); got != s {
		t.Errorf("a range was returned twice: %+v", got)
	}
}

// An operation that starts a new epoch determines the next value.
func TestNewEpochs(t *testing.T) {
	o := ascending()
	o.Start = 5
	used, _ := State{}.Allocate(&o, 3)
	fives := o
	fives.Start, fives.Increment = 50, 5
	for _, c := range []struct {
		name string
		s    State
		want int64
	}{
		{"setval", used.Set(1000, true), 1005},
		{"setval, not called", used.Set(1000, false), 1000},
		{"restart", used.Restart(&fives), 50},
		{"other options", used.Alter(&o), 12},
		{"other options before the first value", State{}.Alter(&o), 5},
	} {
		s, r := c.s.Allocate(&fives, 1)
		if r.First != c.want || r.Epoch != 1 || s.Stamp != c.s.Stamp+1 {
			t.Errorf("%s: got %+v, want %d", c.name, r, c.want)
		}
	}
}

func TestStateIsEncoded(t *testing.T) {
	for _, s := range []State{{}, {Last: math.MinInt64, Called: true, Epoch: math.MaxUint64, Stamp: 300}, {Last: 7, Epoch: 1, Stamp: 2}} {
		b := s.Append(nil)
		if got, err := Decode(b); got != s || err != nil {
			t.Errorf("%+v came back as %+v, %v", s, got, err)
		}
		for n := range b {
			if got, err := Decode(b[:n]); err == nil {
				t.Errorf("%d of %d bytes are %+v", n, len(b), got)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(State{Last: -5, Called: true, Epoch: 3, Stamp: 400}.Append(nil))
	f.Add([]byte{2, 0, 0, 0, 0})
	f.Add([]byte{1, 0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := Decode(s.Append(nil)); again != s || err != nil {
			t.Errorf("%x: %+v came back as %+v, %v", b, s, again, err)
		}
	})
}

func TestBehind(t *testing.T) {
	for _, step := range []int64{1, 3, -2} {
		o := &Options{Start: 1, Increment: step, Min: -100, Max: 100}
		for mine := range int64(4) {
			for theirs := range int64(4) {
				s, _ := State{}.Allocate(o, mine)
				other, _ := State{}.Allocate(o, theirs)
				if got, want := s.Behind(o, other), max(theirs-mine, 0); got != want {
					t.Errorf("by %d, %d values against %d: got %d, want %d", step, mine, theirs, got, want)
				}
			}
		}
	}
}
