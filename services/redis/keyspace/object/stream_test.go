package object

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// streamModel has a line for each entry, group, consumer and pending entry.
type streamModel map[[3]string]string

func modelOfStream(t *testing.T, s *Stream) streamModel {
	m := streamModel{}
	for e := range s.Range(0, s.Len(), false) {
		m[[3]string{"entry", "", fmt.Sprint(e.ID)}] = fmt.Sprintf("%q", slices.Collect(e.Fields))
	}
	for g := range s.Groups {
		m[[3]string{"group", g.Name}] = fmt.Sprint(g.Last, g.Read)
		owned := 0
		for c := range g.Consumers {
			m[[3]string{"consumer", g.Name, c.Name}] = fmt.Sprint(c.Seen)
			for p := range c.From(StreamID{}) {
				m[[3]string{"pending", g.Name, fmt.Sprint(p.ID)}] = c.Name
				if same, _ := g.Find(p.ID); same != p || p.Consumer != c {
					t.Fatalf("%q has %v, its group %v", c.Name, p, same)
				}
			}
			owned += c.Len()
		}
		if owned != g.Len() {
			t.Fatalf("the consumers of %q have %d pending entries of %d", g.Name, owned, g.Len())
		}
	}
	return m
}

// changeGroup applies the same random change to a group and to the model.
func (m streamModel) changeGroup(r *rand.Rand, g *Group, id StreamID) {
	name := []string{"", "a", "ab", "b"}[r.IntN(4)]
	switch n := r.IntN(200); {
	case n == 0:
		g.Destroy()
		maps.DeleteFunc(m, func(k [3]string, _ string) bool { return k[0] != "entry" && k[1] == g.Name })
	case n < 4 && g.Consumer([]byte(name)) != nil:
		g.RemoveConsumer(g.Consumer([]byte(name)))
		delete(m, [3]string{"consumer", g.Name, name})
		maps.DeleteFunc(m, func(k [3]string, v string) bool { return k[0] == "pending" && k[1] == g.Name && v == name })
	case n < 20:
		g.Move(id, int64(n))
		m[[3]string{"group", g.Name}] = fmt.Sprint(id, n)
	case n < 60 && g.Len() > 0:
		p := g.At(r.IntN(g.Len()))
		g.Acknowledge(p)
		delete(m, [3]string{"pending", g.Name, fmt.Sprint(p.ID)})
	default:
		c, _ := g.See([]byte(name), int64(n))
		g.Deliver(Pending{id, c, r.Int64(), r.Int64()})
		m[[3]string{"consumer", g.Name, name}], m[[3]string{"pending", g.Name, fmt.Sprint(id)}] = fmt.Sprint(n), name
	}
}

func TestStreamIsItsModel(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	s, journal, model := new(Stream), ledger{}, streamModel{}
	s.Follow(journal)
	for step := range 6000 {
		// The element names of these groups sort in a different order than the groups.
		group, id := []byte([]string{"", "ab", "b"}[r.IntN(3)]), StreamID{MS: r.Uint64N(s.Head().Last.MS + 1)}
		switch n := r.IntN(10); {
		case n < 2:
			id, fields := StreamID{MS: s.Head().Last.MS + 1}, [][]byte{{}, []byte(strconv.Itoa(step)), group, make([]byte, r.IntN(200))}
			s.Append(id, fields)
			model[[3]string{"entry", "", fmt.Sprint(id)}] = fmt.Sprintf("%q", fields)
		case n < 4:
			if _, rank, found := s.Find(id); found {
				s.Remove(rank)
			}
			delete(model, [3]string{"entry", "", fmt.Sprint(id)})
		case s.CreateGroup(group, id, UnknownRead) != nil:
			model[[3]string{"group", string(group)}] = fmt.Sprint(id, UnknownRead)
		default:
			model.changeGroup(r, s.Group(group), id)
		}
		if step%300 == 0 {
			if journal.check(t, s); !maps.Equal(modelOfStream(t, s), model) {
				t.Fatalf("step %d: got %v, want %v", step, modelOfStream(t, s), model)
			}
		}
	}
	for _, g := range slices.Collect(s.Groups) {
		g.Destroy()
	}
	for s.Len() > 0 {
		s.Remove(0)
	}
	s.SetHead(StreamHead{})
	if journal.check(t, s); len(journal) > 0 || s.size != 0 || s.Empty() {
		t.Errorf("what is left has %d elements and %d bytes; its key is removed: %v", len(journal), s.size, s.Empty())
	}
}
