package swim

import (
	"slices"

	"nodedb.internal/services/rpc/wire"
)

// queue is the news that is still to be spread: at most one update a member, the
// newest. What was sent least often goes first, and of that the newest.
type queue struct {
	levels [][]*news // by how often it was sent
	of     map[string]*news
	held   int     // in levels, the replaced included
	moved  []*news // scratch of fill
}

type news struct {
	update   wire.SwimUpdate
	size     int
	sent     int
	replaced bool // by a newer one; it is skipped
}

func (q *queue) len() int { return len(q.of) }

// put replaces what was to be said of a member.
func (q *queue) put(u wire.SwimUpdate) {
	if q.of == nil {
		q.of = map[string]*news{}
	}
	if old := q.of[u.Contact.Member]; old != nil {
		old.replaced = true
	}
	n := &news{update: u, size: u.Size()}
	q.of[u.Contact.Member] = n
	q.push(n)
	if q.held > 2*len(q.of)+64 {
		q.held = 0
		for i, l := range q.levels {
			q.levels[i] = slices.DeleteFunc(l, func(n *news) bool { return n.replaced })
			q.held += len(q.levels[i])
		}
	}
}

func (q *queue) push(n *news) {
	for len(q.levels) <= n.sent {
		q.levels = append(q.levels, nil)
	}
	q.levels[n.sent] = append(q.levels[n.sent], n)
	q.held++
}

// fill appends what fits into budget bytes, and counts it as sent; what was sent
// limit times is dropped. dst may hold updates already: nothing else about their
// members goes in.
func (q *queue) fill(dst []wire.SwimUpdate, budget, limit int) []wire.SwimUpdate {
	first := dst
	q.moved = q.moved[:0]
	full := false
	for level := range q.levels {
		l := q.levels[level]
		kept := len(l) // what is behind it was taken, or is dropped
		for kept > 0 && !full {
			n := l[kept-1]
			if n.replaced {
				kept--
				continue
			}
			if slices.ContainsFunc(first, func(u wire.SwimUpdate) bool { return u.Contact.Member == n.update.Contact.Member }) {
				// Rare, and no worse than being sent once in vain: it loses its turn.
				q.moved = append(q.moved, n)
				n.sent++
				kept--
				continue
			}
			if n.size > budget {
				full = true
				break
			}
			budget -= n.size
			dst = append(dst, n.update)
			n.sent++
			q.moved = append(q.moved, n)
			kept--
		}
		q.held -= len(l) - kept
		clear(l[kept:])
		q.levels[level] = l[:kept]
		if full {
			break
		}
	}
	for i := len(q.moved) - 1; i >= 0; i-- { // so that the newest stays last
		n := q.moved[i]
		if n.sent >= limit {
			delete(q.of, n.update.Contact.Member)
			continue
		}
		q.push(n)
	}
	clear(q.moved)
	return dst
}
