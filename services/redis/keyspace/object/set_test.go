package object

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// ledger is a Journal that keeps elements as a shard would.
type ledger map[string]string

func (l ledger) Set(name, value []byte) { l[string(name)] = string(value) }
func (l ledger) Delete(name []byte)     { delete(l, string(name)) }

func ledgerOf(items Items) ledger {
	l := ledger{}
	for name, value := range items.Each {
		l.Set(name, value)
	}
	return l
}

// check verifies that items matches the recorded elements, and can be rebuilt both from them and
// from its dump.
func (l ledger) check(t *testing.T, items Items) {
	t.Helper()
	replayed, told := New(items.Kind()), ledger{}
	replayed.Follow(told)
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if err := replayed.Add([]byte(name), []byte(l[name])); err != nil {
			t.Fatalf("add %q: %v", name, err)
		}
	}
	pieces := (&Object{Items: items}).Pieces(200)
	restored, err := Decode(pieces[0])
	for _, piece := range pieces[1:] {
		err = cmp.Or(err, restored.Extend(piece))
	}
	if err != nil || !maps.Equal(told, l) {
		t.Fatalf("restore: %v; Add has told of %d elements, want %d", err, len(told), len(l))
	}
	for what, got := range map[string]Items{"object": items, "replayed journal": replayed, "restored dump": restored.Items} {
		if got.Elements() != len(l) || !maps.Equal(ledgerOf(got), l) {
			t.Fatalf("the %s has %d elements, the journal %d; or they differ", what, got.Elements(), len(l))
		}
	}
	for name, value := range items.Each {
		if replayed.Add(name, value) == nil {
			t.Fatalf("%q was taken twice", name)
		}
	}
}

func TestSetIsAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	s, journal, model := new(Set), ledger{}, map[string]bool{}
	s.Follow(journal)
	for step := range 12_000 {
		member := []byte(strconv.Itoa(r.IntN(1200) - 600))
		if r.IntN(200) == 0 {
			member = []byte([]string{"", "-0", "07"}[r.IntN(3)])
		}
		had := model[string(member)]
		if s.Has(member) != had {
			t.Fatalf("has %q: %v", member, !had)
		}
		if grows := step/3000%2 == 0; grows == (r.IntN(10) > 0) {
			if model[string(member)] = true; s.Insert(member) == had {
				t.Fatalf("%q is new: %v", member, had)
			}
		} else if delete(model, string(member)); s.Remove(member) != had {
			t.Fatalf("%q was there: %v", member, !had)
		}
		if step%400 > 0 {
			continue
		}
		journal.check(t, s)
		var numbers []int
		for member := range s.Members {
			n, _ := strconv.Atoi(string(member))
			if numbers = append(numbers, n); !model[string(member)] {
				t.Fatalf("%q is a member", member)
			}
		}
		ordered := len(model) <= SmallDict && !model[""] && !model["-0"] && !model["07"]
		if len(numbers) != len(model) || ordered && !slices.IsSorted(numbers) {
			t.Fatalf("got %v, want %d members, ascending: %v", numbers, len(model), ordered)
		}
	}
}

func TestZSetIsASortedMap(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	z, journal, model := new(ZSet), ledger{}, map[string]float64{}
	z.Follow(journal)
	for step := range 12_000 {
		member := []byte(strconv.Itoa(r.IntN(1200)))
		if grows := step/3000%2 == 0; grows == (r.IntN(10) > 0) {
			score := []float64{float64(r.IntN(5)), r.NormFloat64(), math.Inf(r.IntN(2) - 1), math.Copysign(0, -1)}[r.IntN(4)]
			model[string(member)] = score
			z.Set(member, score)
		} else if rank, found := z.Rank(member); found {
			delete(model, string(member))
			if got := z.Remove(rank); !bytes.Equal(got.Bytes(), member) {
				t.Fatalf("removed %q, want %q", got.Member, member)
			}
		}
		if step%400 > 0 {
			continue
		}
		journal.check(t, z)
		var want []Scored
		for member, score := range model {
			want = append(want, Scored{member, score})
		}
		slices.SortFunc(want, func(a, b Scored) int { return cmp.Or(cmp.Compare(a.Score, b.Score), cmp.Compare(a.Member, b.Member)) })
		if got := slices.Collect(z.Range(0, z.Len(), false)); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		for i, s := range want {
			rank, _ := z.Rank(s.Bytes())
			if score, _ := z.Score(s.Bytes()); rank != i || score != s.Score || z.At(i) != s {
				t.Fatalf("%v at %d has the rank %d and the score %v", s, i, rank, score)
			}
		}
	}
}

func BenchmarkZSetOfAMillion(b *testing.B) {
	z, member := new(ZSet), []byte(nil)
	set := func(i int) {
		member = strconv.AppendInt(member[:0], int64(i), 10)
		z.Set(member, rand.Float64())
	}
	for i := range 1_000_000 {
		set(i)
	}
	b.ReportAllocs()
	for b.Loop() {
		set(rand.IntN(1_000_000))
	}
}
