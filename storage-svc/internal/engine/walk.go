package engine

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sort"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Span is a range of prefixes in one index.
type Span struct {
	Index        catalog.ID // 0 for the rows themselves
	Lower, Upper []byte
	// Parts are the subranges to read. If it is empty, the whole range is read.
	Parts   []plan.Span
	Reverse bool
	Groups  [][]uint32 // see plan.Access
}

// SpanOf returns the span that the operation described by a scans.
func SpanOf(a *plan.About, shard uint32) Span {
	all, parts := a.Access.Span, a.Access.Spans
	if len(parts) > 0 {
		all = plan.Span{Lower: parts[0].Lower, Upper: parts[len(parts)-1].Upper}
	}
	lo, hi := mvcc.IndexSpan(shard, a.Table.ID, a.Access.Index, all.Lower, all.Upper)
	return Span{Index: a.Access.Index, Lower: lo, Upper: hi, Parts: parts, Reverse: a.Reverse, Groups: a.Access.Groups}
}

// Contains reports whether a prefix is within the span.
func (sp *Span) Contains(prefix []byte) bool {
	if bytes.Compare(prefix, sp.Lower) < 0 || bytes.Compare(prefix, sp.Upper) >= 0 {
		return false
	}
	if len(sp.Parts) == 0 {
		return true
	}
	key := mvcc.UserKey(prefix)
	i := sort.Search(len(sp.Parts)-1, func(i int) bool { return bytes.Compare(key, sp.Parts[i].Upper) < 0 })
	return bytes.Compare(key, sp.Parts[i].Lower) >= 0
}

// check rejects parts that overlap or are out of order.
func (sp *Span) check() error {
	var end []byte
	for i, p := range sp.Parts {
		if i > 0 && len(end) == 0 || bytes.Compare(p.Lower, end) < 0 || len(p.Upper) > 0 && bytes.Compare(p.Upper, p.Lower) < 0 {
			return dberr.New(dberr.Internal, "span %d of %d is out of order", i+1, len(sp.Parts))
		}
		end = p.Upper
	}
	return nil
}

// Walk calls f for every row of a span until f returns false. The prefix and version are valid only
// during the call. For an index, Walk looks up the row of each entry.
func Walk(ctx context.Context, view *mvcc.View, sp Span, shard uint32, coll catalog.ID,
	f func(prefix []byte, v mvcc.Version) (more bool, err error)) (err error) {
	w, err := NewWalker(coll, Shard{ID: shard, View: view, Span: sp})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	for {
		prefix, v, ok, err := w.Next(ctx)
		if err != nil || !ok {
			return err
		}
		if more, err := f(prefix, v); err != nil || !more {
			return err
		}
	}
}

// Walker merges the rows of one span from several shards, in index order.
type Walker struct {
	coll    catalog.ID
	span    *Span
	cursors []cursor
	heads   []cursor // cursors with rows left in this part, sorted; the first is current
	begun   int      // number of parts started
	counted int64    // rows counted in the current part
	steps   int
	key     []byte
	items   *itemWalk // does the whole walk if the span has Groups

	// EntriesOnly makes Next return index entries without looking up their rows.
	EntriesOnly bool
}

type cursor struct {
	*mvcc.Cursor
	shard *Shard
}

// isElsewhere reports whether all rows of a part are known to be in another shard. It is false if the
// caller has not set the vshards of the cursor's shard.
func (c cursor) isElsewhere(part plan.Span) bool {
	return part.Home != 0 && c.shard.Last != 0 && (part.Home-1 < c.shard.First || part.Home-1 > c.shard.Last)
}

// NewWalker opens a walk over at least one shard. It must be closed before their views.
func NewWalker(coll catalog.ID, shards ...Shard) (*Walker, error) {
	n := len(shards)
	room := make([]cursor, 2*n)
	w := &Walker{coll: coll, span: &shards[0].Span, cursors: room[:0:n], heads: room[n:n], key: make([]byte, 0, 64)}
	if err := w.span.check(); err != nil {
		return nil, err
	}
	if len(w.span.Groups) > 0 {
		w.items = &itemWalk{coll: coll, shards: shards}
		return w, nil
	}
	for i := range shards {
		s := &shards[i]
		c, err := s.View.Scan(s.Span.Lower, s.Span.Upper, s.Span.Reverse)
		if err != nil {
			return nil, errors.Join(err, w.Close())
		}
		w.cursors = append(w.cursors, cursor{c, s})
	}
	return w, nil
}

// Next returns the next row, which is valid until the next call.
func (w *Walker) Next(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if w.items != nil {
		return w.items.next(ctx)
	}
	for {
		switch w.steps++; {
		case w.steps%256 == 0 && ctx.Err() != nil:
			err = ctx.Err()
		case len(w.heads) > 0:
			err = w.advance()
		case w.begun < max(1, len(w.span.Parts)):
			err = w.beginNextPart()
		default:
			return nil, v, false, nil
		}
		if err != nil {
			return nil, v, false, err
		}
		if len(w.heads) == 0 {
			continue
		}
		c := w.heads[0]
		if w.span.Index == 0 || w.EntriesOnly {
			return c.Prefix(), c.Version(), true, nil
		}
		w.key = mvcc.AppendRow(w.key[:0], c.shard.ID, w.coll, c.Version().Payload())
		if v, err = c.shard.View.Get(w.key); err != nil {
			return nil, v, false, err
		}
		if v.Exists() { // DropIndex and interrupted builds can leave entries without a row.
			return w.key, v, true, nil
		}
	}
}

// Count counts the last row toward the current part of the span. Once the part has top rows, the
// rest of it is skipped.
func (w *Walker) Count(top int64) {
	if w.counted++; w.counted == top {
		w.heads = w.heads[:0]
	}
}

// beginNextPart moves all cursors to the next part of the span.
func (w *Walker) beginNextPart() error {
	parts, i := w.span.Parts, w.begun
	if w.span.Reverse {
		i = len(parts) - 1 - i
	}
	w.begun, w.counted = w.begun+1, 0
	for _, c := range w.cursors {
		if len(parts) > 1 {
			if c.isElsewhere(parts[i]) {
				continue
			}
			w.setCursorBounds(c, parts[i])
		}
		w.heads = slices.Insert(w.heads, 0, c)
		if err := w.advance(); err != nil {
			return err
		}
	}
	return nil
}

func (w *Walker) setCursorBounds(c cursor, part plan.Span) {
	w.key = append(mvcc.AppendHeader(w.key[:0], c.shard.ID, w.coll, w.span.Index), part.Lower...)
	n, upper := len(w.key), c.shard.Span.Upper
	if len(part.Upper) > 0 {
		w.key = append(mvcc.AppendHeader(w.key, c.shard.ID, w.coll, w.span.Index), part.Upper...)
		upper = w.key[n:]
	}
	c.Narrow(w.key[:n], upper)
}

// advance moves the first cursor in heads to its next row and restores the sort order.
func (w *Walker) advance() error {
	h, c := w.heads, w.heads[0]
	if !c.Next() {
		w.heads = slices.Delete(h, 0, 1)
		return c.Err()
	}
	for i := 1; i < len(h) && bytes.Compare(mvcc.UserKey(h[i].Prefix()), mvcc.UserKey(c.Prefix())) < 0 != w.span.Reverse; i++ {
		h[i-1], h[i] = h[i], c
	}
	return nil
}

// Close frees the cursors.
func (w *Walker) Close() (err error) {
	if w.items != nil {
		return w.items.closeShard()
	}
	for _, c := range w.cursors {
		err = errors.Join(err, c.Close())
	}
	return err
}
