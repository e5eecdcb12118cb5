package object

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// checkHash returns the fields in their order.
func checkHash(t *testing.T, h *Hash, want map[string]string) (fields []string) {
	t.Helper()
	got := map[string]string{}
	for name, value := range h.Each {
		if v, found := h.Get(name); !found || v != string(value) {
			t.Fatalf("%q is %q, and is found as %q, %v", name, value, v, found)
		}
		got[string(name)], fields = string(value), append(fields, string(name))
	}
	if !maps.Equal(got, want) || h.Len() != len(want) {
		t.Fatalf("the hash has %d: %q; want %q", h.Len(), got, want)
	}
	return fields
}

func TestHashIsAMap(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(3, 6, 300))...) {
		r, h, model := rand.New(rand.NewPCG(s, 0)), new(Hash), map[string]string{}
		names, stored := []int{20, SmallDict, 3 * SmallDict}[s%3], storeElements(t, h)
		var order []string
		for step := range 12 * names {
			field, value := strconv.Itoa(r.IntN(names)), strconv.Itoa(step)
			_, was := model[field]
			if growing := step/(3*names)%2 == 0; growing == (r.IntN(20) > 0) {
				if model[field] = value; h.Set([]byte(field), []byte(value)) == was {
					t.Fatalf("%s is added; it was there: %v", field, was)
				} else if !was {
					order = append(order, field)
				}
			} else if delete(model, field); h.Delete([]byte(field)) != was {
				t.Fatalf("%s is deleted; it was there: %v", field, was)
			} else if i := slices.Index(order, field); was {
				order = slices.Delete(order, i, i+1)
			}
			if step%(names/4) == 0 {
				checkHash(t, h, model)
				checkHash(t, stored.load(KindHash).(*Hash), model)
				if got := checkHash(t, throughDump(t, h).(*Hash), model); names <= SmallDict && !slices.Equal(got, order) {
					t.Fatalf("the order is %q, want %q", got, order)
				}
			}
		}
		for field := range model {
			h.Delete([]byte(field))
		}
		if !h.Empty() || h.Size() > 1000 {
			t.Fatalf("%d fields are left, and %d bytes", h.Len(), h.Size())
		}
	}
}

func TestHashRefusesAFieldTwice(t *testing.T) {
	piece := AppendElement(AppendElement([]byte{byte(KindHash), 0}, []byte("f"), nil), []byte("f"), nil)
	if _, err := Decode(piece); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v, want %v", err, ErrCorrupt)
	}
}

// Between the steps of a scan the hash grows, shrinks, is reloaded in a different order, or moves
// to another process.
func TestScanFindsWhatStays(t *testing.T) {
	const staying, coming, count = SmallDict + 100, 5000, 30
	for s := range seed.Each(t, seed.First(length.Of(4, 8, 200))...) {
		r, h, seen := rand.New(rand.NewPCG(s, 0)), new(Hash), map[string]bool{}
		for i := range staying {
			h.Set([]byte(strconv.Itoa(i)), nil)
		}
		for step, cursor := 0, uint64(0); step == 0 || cursor != 0; step++ {
			if step == 3 && s%2 == 0 {
				cursor = (cursor ^ 1<<hashBits) | 1<<(hashBits-1)
			}
			visited := 0
			cursor = h.Scan(cursor, count, func(i int) {
				field, _ := h.At(i)
				seen[field], visited = true, visited+1
			})
			if visited > count+20 || cursor >= 1<<53 || step > 1000 {
				t.Fatalf("step %d has visited %d, and its cursor is %d", step, visited, cursor)
			}
			switch op := r.IntN(12); op {
			case 0:
				h = storeElements(t, h).load(KindHash).(*Hash)
			case 1, 2, 3:
				for i := range coming {
					if field := []byte("x" + strconv.Itoa(i)); op == 1 {
						h.Set(field, nil)
					} else {
						h.Delete(field)
					}
				}
			}
		}
		for i := range staying {
			if !seen[strconv.Itoa(i)] {
				t.Fatalf("%d was not visited", i)
			}
		}
	}
}
