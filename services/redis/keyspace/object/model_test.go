package object

import (
	"bytes"
	"maps"
	"slices"
	"testing"
)

// storedElements is a Journal that keeps elements as a shard does.
type storedElements struct {
	t        *testing.T
	elements map[string]string
	changes  int
}

func storeElements(t *testing.T, items Items) *storedElements {
	s := &storedElements{t: t, elements: map[string]string{}}
	for name, value := range items.Each {
		s.elements[string(name)] = string(value)
	}
	items.Follow(s)
	return s
}

func (s *storedElements) Set(name, value []byte) {
	s.elements[string(name)] = string(value)
	s.changes++
}

func (s *storedElements) Delete(name []byte) {
	if _, there := s.elements[string(name)]; !there {
		s.t.Fatalf("%q is deleted, and was never set", name)
	}
	delete(s.elements, string(name))
	s.changes++
}

// load rebuilds an object from the elements, in name order.
func (s *storedElements) load(k Kind) Items {
	items := New(k)
	for _, name := range slices.Sorted(maps.Keys(s.elements)) {
		if err := items.Add([]byte(name), []byte(s.elements[name])); err != nil {
			s.t.Fatalf("add %q: %v", name, err)
		}
	}
	return items
}

// throughDump returns items after a round trip through a multi-piece dump.
func throughDump(t *testing.T, items Items) Items {
	t.Helper()
	before := Object{Items: items, Expires: 7}
	pieces := before.Pieces(300)
	after, err := Decode(pieces[0])
	for i := 1; i < len(pieces) && err == nil; i++ {
		err = after.Extend(pieces[i])
	}
	if err != nil || !bytes.Equal(after.Append(nil), before.Append(nil)) {
		t.Fatalf("the dump gives another object: %v", err)
	}
	return after.Items
}

// Any accepted dump must produce an object whose own dump is accepted too.
func FuzzDecode(f *testing.F) {
	l, h := new(List), new(Hash)
	for _, s := range []string{"a", "", "bc"} {
		l.Push(Left, []byte(s))
		h.Set([]byte(s), []byte("v"))
	}
	for _, o := range []Object{{Bytes: []byte("text"), Expires: 1 << 40}, {Items: l}, {Items: h}} {
		f.Add(o.Append(nil))
	}
	for k := range kinds {
		f.Add(AppendElement([]byte{byte(k), 0}, []byte("position"), []byte("8 bytes.")))
	}
	f.Fuzz(func(t *testing.T, piece []byte) {
		o, err := Decode(piece)
		if err != nil || o.Items == nil {
			return
		}
		n := 0
		for range o.Items.Each {
			n++
		}
		if n != o.Items.Elements() {
			t.Fatalf("%d elements, of which %d are counted", n, o.Items.Elements())
		}
		throughDump(t, o.Items)
		if l, is := o.Items.(*List); is { // insertion must work with any positions
			for _, i := range []int{0, n + 1, n/2 + 1} {
				l.Insert(i, nil)
			}
			throughDump(t, l)
		}
	})
}
