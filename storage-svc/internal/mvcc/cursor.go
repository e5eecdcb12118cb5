package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
)

// Cursor iterates over the versions that a view sees in a span. It returns one version per prefix
// and skips tombstones.
type Cursor struct {
	view    *View
	iter    *pebble.Iterator
	reverse bool
	layered []item // the layers' versions in the original span, ascending
	items   []item // the part of layered that has not been returned yet
	areas   []*areaCursor
	started bool
	valid   bool // There is a next stored version.
	stored  item // that version; in reverse, iter is past it and kept holds its value
	prefix  []byte
	version Version
	err     error

	buf, kept, seekKey []byte
}

// cursors pools closed cursors to reuse their key buffers.
var cursors = sync.Pool{New: func() any { return new(Cursor) }}

// Scan opens a cursor over the prefixes in [lower, upper), which must be within one index. The
// cursor sees the same state as the view, and must be closed before it.
func (v *View) Scan(lower, upper []byte, reverse bool) (*Cursor, error) {
	if err := v.Pin(); err != nil {
		return nil, err
	}
	c := cursors.Get().(*Cursor)
	c.view, c.reverse = v, reverse
	var opts pebble.IterOptions
	opts.LowerBound, opts.UpperBound = c.bounds(lower, upper)
	var err error
	if c.iter, err = v.iter.Clone(pebble.CloneOptions{IterOptions: &opts}); err != nil {
		return nil, fmt.Errorf("open iterator: %w", err)
	}
	for i := range v.areas {
		a, err := v.scanArea(&v.areas[i], lower, upper, reverse)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.areas = append(c.areas, a)
	}
	for i := len(v.layers) - 1; i >= 0; i-- {
		c.layered = mergeItems(v.layers[i].Range(lower, upper), c.layered)
	}
	c.items = c.layered
	return c, nil
}

// Narrow restarts the iteration in [lower, upper), which must be within the cursor's original span.
// It is cheapest if successive ranges are in iteration order.
func (c *Cursor) Narrow(lower, upper []byte) {
	c.started = false
	c.iter.SetBounds(c.bounds(lower, upper))
	for _, a := range c.areas {
		a.iter.SetBounds(c.bounds(a.area.appendKey(nil, lower), a.area.appendKey(nil, upper)))
	}
	order := func(x item, p []byte) int { return bytes.Compare(x.prefix, p) }
	from, _ := slices.BinarySearchFunc(c.layered, lower, order)
	n, _ := slices.BinarySearchFunc(c.layered[from:], upper, order)
	c.items = c.layered[from : from+n]
}

// bounds converts prefixes into keys. The result is temporary, and the iterator copies it.
func (c *Cursor) bounds(lower, upper []byte) (lo, hi []byte) {
	c.seekKey = AppendBare(AppendBare(slices.Grow(c.seekKey[:0], len(lower)+len(upper)+2), lower), upper)
	return c.seekKey[:len(lower)+1], c.seekKey[len(lower)+1:]
}

// mergeItems merges two sorted lists. If both have a prefix, top wins.
func mergeItems(top, below []item) []item {
	if len(below) == 0 {
		return top
	}
	if len(top) == 0 {
		return below
	}
	merged := make([]item, 0, len(top)+len(below))
	for len(top) > 0 && len(below) > 0 {
		switch c := bytes.Compare(top[0].prefix, below[0].prefix); {
		case c < 0:
			merged, top = append(merged, top[0]), top[1:]
		case c > 0:
			merged, below = append(merged, below[0]), below[1:]
		default:
			merged, top, below = append(merged, top[0]), top[1:], below[1:]
		}
	}
	return append(append(merged, top...), below...)
}

// Next moves to the next prefix and reports whether there is one.
func (c *Cursor) Next() bool {
	for c.err == nil {
		if !c.started {
			c.started = true
			c.first()
			for _, a := range c.areas {
				a.first()
			}
		} else {
			for _, a := range c.areas {
				if a.valid && bytes.Equal(a.prefix, c.prefix) {
					a.next()
				}
			}
			if c.valid && bytes.Equal(c.stored.prefix, c.prefix) {
				c.advance()
			}
		}
		if !c.pickNextPrefix() {
			return false
		}
		if c.version.Exists() {
			return true
		}
	}
	return false
}

// first finds the first stored version.
func (c *Cursor) first() {
	if c.reverse {
		c.backward(c.iter.Last())
	} else {
		c.findVisibleForward(c.iter.First())
	}
}

// advance moves past the current stored prefix.
func (c *Cursor) advance() {
	if c.reverse {
		c.backward(c.iter.Valid())
	} else {
		c.findVisibleForward(c.iter.NextPrefix())
	}
}

// keyAfterMove returns the iterator's key after a move, or nil at the end.
func (c *Cursor) keyAfterMove(moved bool) []byte {
	switch {
	case c.err != nil:
	case !moved:
		c.err = c.iter.Error()
	case !hasVersion(c.iter.Key()):
		c.err = dberr.New(dberr.DataCorrupted, "stored key %x has no version", c.iter.Key())
	default:
		return c.iter.Key()
	}
	return nil
}

// loadVersion makes the version at k, the iterator's position, the next stored version.
func (c *Cursor) loadVersion(k []byte) {
	var val []byte
	if val, c.err = c.iter.ValueAndErr(); c.err == nil {
		c.err = CheckValue(val)
	}
	if c.reverse {
		c.kept = append(c.kept[:0], val...)
		val = c.kept
	}
	c.stored.version, c.valid = Version{TS: timestampOf(k), Value: val}, true
}

// findVisibleForward finds the next prefix that has a version visible to the view.
func (c *Cursor) findVisibleForward(moved bool) {
	c.valid = false
	for k := c.keyAfterMove(moved); k != nil; k = c.keyAfterMove(c.iter.SeekGE(c.seekKey)) {
		if timestampOf(k) <= c.view.ts {
			c.stored.prefix = append(c.stored.prefix[:0], prefixOf(k)...)
			c.loadVersion(k)
			return
		}
		c.seekKey = AppendVersion(c.seekKey[:0], prefixOf(k), c.view.ts) // This finds a version of this prefix, or the newest of the next.
	}
}

// steps is the number of versions that cost as much to step over as to seek past.
const steps = 8

// backward is like forward in reverse order, where the oldest version of a prefix comes first.
func (c *Cursor) backward(moved bool) {
	c.valid = false
	for k := c.keyAfterMove(moved); k != nil && !c.valid; {
		p := append(c.stored.prefix[:0], prefixOf(k)...)
		c.stored.prefix = p
		same := func() bool { return k != nil && bytes.Equal(prefixOf(k), p) }
		for n := 0; n < steps && same(); n++ {
			if timestampOf(k) <= c.view.ts {
				c.loadVersion(k)
			}
			k = c.keyAfterMove(c.iter.Prev())
		}
		if same() {
			c.seekKey = AppendVersion(c.seekKey[:0], p, c.view.ts)
			if k = c.keyAfterMove(c.iter.SeekGE(c.seekKey)); same() {
				c.loadVersion(k)
			}
			k = c.keyAfterMove(c.iter.SeekLT(c.seekKey[:lenWithoutSuffix(c.seekKey)]))
		}
	}
}

// pickNextPrefix chooses the next prefix from the store, the layers and the areas. If several have it, the
// reader's own write wins, and otherwise the newest.
func (c *Cursor) pickNextPrefix() bool {
	if c.err != nil {
		return false
	}
	if len(c.items) == 0 && len(c.areas) == 0 {
		c.prefix, c.version = c.stored.prefix, c.stored.version
		return c.valid
	}
	var layer *item
	var rest []item
	if n := len(c.items); n > 0 && c.reverse {
		layer, rest = &c.items[n-1], c.items[:n-1]
	} else if n > 0 {
		layer, rest = &c.items[0], c.items[1:]
	}
	var next []byte
	offer := func(p []byte) {
		if d := bytes.Compare(p, next); next == nil || d < 0 != c.reverse && d != 0 {
			next = p
		}
	}
	if c.valid {
		offer(c.stored.prefix)
	}
	if layer != nil {
		offer(layer.prefix)
	}
	for _, a := range c.areas {
		if a.err != nil {
			c.err = a.err
			return false
		}
		if a.valid {
			offer(a.prefix)
		}
	}
	if next == nil {
		return false
	}
	c.buf = append(c.buf[:0], next...)
	c.prefix, c.version = c.buf, Version{}
	found := false
	if c.valid && bytes.Equal(c.stored.prefix, c.prefix) {
		c.version, found = c.stored.version, true
	}
	for _, a := range c.areas {
		if !a.valid || !bytes.Equal(a.prefix, c.prefix) {
			continue
		}
		if !found || a.version.Own || !c.version.Own && a.version.TS > c.version.TS {
			c.version, found = a.version, true
		}
	}
	if layer != nil && bytes.Equal(layer.prefix, c.prefix) {
		top := layer.version
		if !found || top.Own || top.Number > 0 || !c.version.Own && top.TS >= c.version.TS {
			c.version = top
		}
		c.items = rest
	}
	return true
}

// Prefix returns the current prefix, which is valid until Next.
func (c *Cursor) Prefix() []byte { return c.prefix }

// Version returns the current version, which is valid until Next.
func (c *Cursor) Version() Version { return c.version }

// Err returns the error that ended the iteration, if any.
func (c *Cursor) Err() error { return c.err }

// Close frees the cursor and invalidates the values that it has returned.
func (c *Cursor) Close() error {
	err := c.iter.Close()
	for _, a := range c.areas {
		err = errors.Join(err, a.iter.Close())
	}
	*c = Cursor{stored: item{prefix: c.stored.prefix}, buf: c.buf, seekKey: c.seekKey}
	cursors.Put(c)
	return err
}
