package swim

import (
	"slices"

	"nodedb.internal/services/rpc/wire"
)

// queue holds the updates that still have to be gossiped, and only the newest one per member. The
// least often sent updates go first, and among those the newest.
type queue struct {
	levels [][]*news // updates, indexed by how often they have been sent
	of     map[string]*news
	held   int     // entries in levels, including replaced ones
	moved  []*news // scratch space for fill
}

type news struct {
	update   wire.SwimUpdate
	size     int
	sent     int
	replaced bool // superseded by a newer update, so it is skipped
}

func (q *queue) len() int { return len(q.of) }

// put queues an update and replaces any earlier one about the same member.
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

// appendUpdates appends the updates that fit into budget bytes and counts them as sent. It drops an update
// after limit transmissions. It skips members that already have an update in dst.
func (q *queue) appendUpdates(dst []wire.SwimUpdate, budget, limit int) []wire.SwimUpdate {
	first := dst
	q.moved = q.moved[:0]
	full := false
	for level := range q.levels {
		l := q.levels[level]
		kept := len(l) // entries from this index on were sent or dropped
		for kept > 0 && !full {
			n := l[kept-1]
			if n.replaced {
				kept--
				continue
			}
			if slices.ContainsFunc(first, func(u wire.SwimUpdate) bool { return u.Contact.Member == n.update.Contact.Member }) {
				// Count the update as sent. This is rare and no worse than one lost transmission.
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
