package engine

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// itemWalk finds the rows of an inverted index that have an item of every group (see plan.Access).
// The entries of an item are in primary key order, so the walk merges them and meets each row once.
// It reads one shard after another.
type itemWalk struct {
	coll   catalog.ID
	shards []Shard // the shards that are not finished; the first is current
	groups []itemGroup
	opened []*itemCursor
	from   []byte // the smallest primary key that can come next
	row    []byte
	steps  int
}

// itemCursor iterates over the primary keys of the rows that have one item.
type itemCursor struct {
	*mvcc.Cursor
	lower, upper []byte // the bounds of the item's entries; the primary key follows lower
	key          []byte // the current primary key
}

// itemGroup is a heap of the cursors of a group that have entries left.
type itemGroup []*itemCursor

func (g itemGroup) Len() int           { return len(g) }
func (g itemGroup) Less(i, j int) bool { return bytes.Compare(g[i].key, g[j].key) < 0 }
func (g itemGroup) Swap(i, j int)      { g[i], g[j] = g[j], g[i] }
func (g *itemGroup) Push(any)          { panic("engine: a group of items never grows") }
func (g *itemGroup) Pop() any          { *g = (*g)[:len(*g)-1]; return nil }

// stepsPerSeek is the number of entries that cost as much to step over as to seek past.
const stepsPerSeek = 6

// step moves to the next entry and reports whether there is one.
func (c *itemCursor) step() bool {
	if !c.Next() {
		return false
	}
	c.key = c.Prefix()[len(c.lower):]
	return true
}

// seek moves forward to the first entry with at least the given primary key.
func (c *itemCursor) seek(key []byte) bool {
	for range stepsPerSeek {
		if !c.step() {
			return false
		}
		if bytes.Compare(c.key, key) >= 0 {
			return true
		}
	}
	n := len(c.lower)
	c.lower = append(c.lower, key...)
	c.Narrow(c.lower, c.upper)
	c.lower = c.lower[:n]
	return c.step()
}

// seek returns the smallest primary key of the group that is at least key, or false if there is none.
func (g *itemGroup) seek(key []byte) (found []byte, ok bool, err error) {
	for len(*g) > 0 {
		switch c := (*g)[0]; {
		case bytes.Compare(c.key, key) >= 0:
			return c.key, true, nil
		case c.seek(key):
			heap.Fix(g, 0)
		case c.Err() != nil:
			return nil, false, c.Err()
		default:
			heap.Pop(g)
		}
	}
	return nil, false, nil
}

// openShard positions a cursor at the first entry of each item in the current shard.
func (w *itemWalk) openShard() error {
	s := &w.shards[0]
	w.from = w.from[:0]
	for _, items := range s.Span.Groups {
		var g itemGroup
		for _, i := range items {
			if int(i) >= len(s.Span.Parts) {
				return dberr.New(dberr.Internal, "a group refers to item %d of %d", i+1, len(s.Span.Parts))
			}
			c := &itemCursor{}
			c.lower, c.upper = mvcc.IndexSpan(s.ID, w.coll, s.Span.Index, s.Span.Parts[i].Lower, s.Span.Parts[i].Upper)
			var err error
			if c.Cursor, err = s.View.Scan(c.lower, c.upper, false); err != nil {
				return err
			}
			if w.opened = append(w.opened, c); c.step() {
				g = append(g, c)
			} else if c.Err() != nil {
				return c.Err()
			}
		}
		heap.Init(&g)
		if w.groups = append(w.groups, g); len(g) == 0 {
			break
		}
	}
	return nil
}

// intersect advances from to the next primary key that all groups have.
func (w *itemWalk) intersect(ctx context.Context) (ok bool, err error) {
	for i, agreed := 0, 0; agreed < len(w.groups); i++ {
		if w.steps++; w.steps%256 == 0 && ctx.Err() != nil {
			return false, ctx.Err()
		}
		key, ok, err := w.groups[i%len(w.groups)].seek(w.from)
		if !ok {
			return false, err
		}
		if agreed++; !bytes.Equal(key, w.from) {
			w.from, agreed = append(w.from[:0], key...), 1
		}
	}
	return true, nil
}

// next implements Walker.Next.
func (w *itemWalk) next(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	for len(w.shards) > 0 && err == nil {
		if len(w.groups) == 0 {
			err = w.openShard()
			continue
		}
		if ok, err = w.intersect(ctx); !ok {
			err, w.shards = cmp.Or(err, w.closeShard()), w.shards[1:]
			continue
		}
		s := &w.shards[0]
		w.row = mvcc.AppendRow(w.row[:0], s.ID, w.coll, w.from)
		w.from = append(w.from, 0)
		if v, err = s.View.Get(w.row); err == nil && v.Exists() {
			return w.row, v, true, nil
		}
	}
	return nil, v, false, err
}

// closeShard frees the cursors of the current shard.
func (w *itemWalk) closeShard() (err error) {
	for _, c := range w.opened {
		err = errors.Join(err, c.Close())
	}
	w.opened, w.groups = w.opened[:0], w.groups[:0]
	return err
}
