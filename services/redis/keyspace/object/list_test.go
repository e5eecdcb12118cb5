package object

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"unsafe"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

func listValues(l *List, from End) (values []string) {
	for _, v := range l.Values(from, 0) {
		values = append(values, v)
	}
	return values
}

func checkList(t *testing.T, l *List, want []string) {
	t.Helper()
	backward := listValues(l, Right)
	slices.Reverse(backward)
	if got := listValues(l, Left); !slices.Equal(got, want) || !slices.Equal(backward, want) || l.Len() != len(want) {
		t.Fatalf("the list has %d: %q, and from the right %q; want %q", l.Len(), got, backward, want)
	}
	size := int(unsafe.Sizeof(*l))
	for c := l.first; c != nil; c = c.next {
		if size += int(unsafe.Sizeof(*c)) + cap(c.entries)*int(unsafe.Sizeof(listEntry{})); len(c.entries) == 0 {
			t.Fatal("a chunk is empty")
		}
	}
	for _, v := range want {
		size += len(v)
	}
	if l.Size() != size {
		t.Fatalf("its size is %d, want %d", l.Size(), size)
	}
}

// changeList applies the same random change to a list and to a slice.
func changeList(r *rand.Rand, l *List, model []string, growing bool) []string {
	value, end := strconv.Itoa(r.IntN(12)), End(r.IntN(2) == 0)
	if end == Right { // the model always operates on its left end
		slices.Reverse(model)
		defer func() { slices.Reverse(model) }()
	}
	place := func(i, n int) int {
		if end == Right {
			return n - 1 - i
		}
		return i
	}
	switch op, i := r.IntN(8), r.IntN(len(model)+1); {
	case op < 2 || growing && op == 2:
		l.Push(end, []byte(value))
		model = slices.Insert(model, 0, value)
	case growing && op < 5: // enough insertions to exhaust a gap
		for range r.IntN(40) {
			l.Insert(place(i, len(model)+1), []byte(value))
			model, value = slices.Insert(model, i, value), strconv.Itoa(r.IntN(12))
		}
	case op == 5 && i < len(model):
		if l.At(place(i, len(model))) == model[i] {
			l.Set(place(i, len(model)), []byte(value))
		}
		model[i] = value
	case op == 6:
		n := min(len(model), r.IntN(1+r.IntN(40)))
		l.Trim(end, n)
		model = model[n:]
	default:
		left := r.IntN(1 + r.IntN(100))
		l.Remove([]byte(value), end, left)
		model = slices.DeleteFunc(model, func(v string) bool {
			if v == value {
				left--
			}
			return v == value && left >= 0
		})
	}
	return model
}

func TestListIsASlice(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(6, 12, 600))...) {
		r, l, model := rand.New(rand.NewPCG(s, 0)), new(List), []string{"first"}
		// Also start at the extreme positions, which a queue eventually reaches.
		position := []uint64{1 << 63, noPosition + 1, pastPositions - 1}[s%3]
		if err := l.Add(binary.BigEndian.AppendUint64(nil, position), []byte(model[0])); err != nil {
			t.Fatal(err)
		}
		stored := storeElements(t, l)
		for step := range 1200 {
			model = changeList(r, l, model, step%600 < 300)
			if step%5 == 0 {
				checkList(t, l, model)
			}
			if step%50 == 0 {
				checkList(t, stored.load(KindList).(*List), model)
				checkList(t, throughDump(t, l).(*List), model)
			}
		}
	}
}

func TestListJournalsLittle(t *testing.T) {
	const n, changes = 50_000, 20_000
	for _, tt := range []struct {
		name   string
		change func(l *List, i int)
		most   int // average journal elements per change
	}{
		{"a queue", func(l *List, _ int) { l.Push(Left, nil); l.Trim(Right, 1) }, 2},
		{"insertions behind one value", func(l *List, _ int) { l.Insert(n/2, nil) }, 60},
		{"insertions before one value", func(l *List, i int) { l.Insert(n/2+i, nil) }, 60},
		{"insertions behind the first value", func(l *List, _ int) { l.Insert(1, nil) }, 60},
	} {
		l := new(List)
		for range n {
			l.Push(Right, nil)
		}
		var told changeCount
		l.Follow(&told)
		for i := range changes {
			tt.change(l, i)
		}
		if int(told) > tt.most*changes {
			t.Errorf("%s: %d elements for %d changes, want at most %d each", tt.name, told, changes, tt.most)
		}
		throughDump(t, l)
	}
}

type changeCount int

func (n *changeCount) Set(_, _ []byte) { *n++ }
func (n *changeCount) Delete([]byte)   { *n++ }

func TestListGivesMemoryBack(t *testing.T) {
	l := new(List)
	for i := range 100_000 {
		l.Push(Right, []byte{byte(min(i%100, 1))})
	}
	full := l.Size()
	if l.Remove([]byte{1}, Left, l.Len()); l.Len() != 1000 || l.Size() > full/25 {
		t.Errorf("%d values have %d bytes, of %d for all", l.Len(), l.Size(), full)
	}
	if l.Trim(Left, l.Len()-1); l.Size() > 400 {
		t.Errorf("one value has %d bytes", l.Size())
	}
}

func TestListRefusesDamagedElements(t *testing.T) {
	for _, names := range [][]string{{""}, {"7 bytes"}, {"nine byte"}, {"position", "position"}, {"22222222", "11111111"},
		{"\x00\x00\x00\x00\x00\x00\x00\x00"}, {"\xff\xff\xff\xff\xff\xff\xff\xff"}} {
		var l List
		var err error
		for _, name := range names {
			err = l.Add([]byte(name), nil)
		}
		if !errors.Is(err, ErrCorrupt) || l.Len() != len(names)-1 {
			t.Errorf("%q: %v, and %d values", names, err, l.Len())
		}
	}
}

func BenchmarkListQueueOfAMillion(b *testing.B) {
	l, value := new(List), []byte("job")
	for range 1_000_000 {
		l.Push(Left, value)
	}
	b.ReportAllocs()
	for b.Loop() {
		l.Push(Left, value)
		l.Trim(Right, 1)
	}
}
