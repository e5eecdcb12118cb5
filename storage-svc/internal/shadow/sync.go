package shadow

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// syncer holds the worker's state for the row that it compares with the store.
type syncer struct {
	prefix  []byte           // of the row
	stamps  []uint64         // the timestamps of its versions, newest first
	open    []kind.RowNumber // its numbers that end after the timestamp from, and that no version has claimed
	claimed []kind.RowNumber
	rest    kind.RowNumber // the first of its other numbers

	seek, encoded []byte
}

// version is a stored version of the row, as far as the worker has read it.
type version struct {
	ts      uint64
	indexed bool
	hash    uint64
	vshard  uint16
	parts   []value.Value // nil until the version is read
}

// syncRow makes the numbers of a row right for all reads at or after from, and changes nothing for
// earlier reads. w.prefix is the row's prefix. If found is true, it is at the row's newest version.
//
// It depends only on the stored versions, not on how they arrived. So it does not matter that a
// large transaction's versions arrive after younger ones, or that a row is compared twice.
//
// The versions are visited from the oldest. A version with the same indexed values as its predecessor
// prolongs the predecessor's number. Any other version claims a number that the row already has for
// those values at that time, or gets a new one. The numbers that remain unclaimed are ended.
func (w *worker) syncRow(it *pebble.Iterator, found bool, key string, from uint64) error {
	w.stamps = w.stamps[:0]
	for ; found; found = it.Next() {
		prefix, ts, ok := mvcc.Parse(it.Key())
		if !ok || !bytes.Equal(prefix, w.prefix) {
			break
		}
		if w.stamps = append(w.stamps, ts); ts <= from {
			break
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	w.takeNumbers(key, from)
	current := noRow
	for i := len(w.stamps) - 1; i >= 0; i-- {
		v, begin, end := version{ts: w.stamps[i]}, max(w.stamps[i], from), uint64(forever)
		if i > 0 {
			end = w.stamps[i-1]
		}
		if err := w.findHash(it, &v); err != nil {
			return err
		}
		if current != noRow && (!v.indexed || v.hash != w.rows.row(current).hash) {
			w.setEnd(current, begin)
			current = noRow
		}
		if !v.indexed {
			continue
		}
		if current == noRow {
			current = w.claim(v.hash, begin, end, begin == from)
		}
		if current == noRow {
			var err error
			if current, err = w.add(it, &v, key, begin); err != nil {
				return err
			}
		}
		w.rows.row(current).last = v.ts
	}
	if current != noRow {
		w.setEnd(current, forever)
	}
	w.relink(from)
	return nil
}

// endRow hides a row from all reads at or after from.
func (w *worker) endRow(key string, from uint64) {
	w.takeNumbers(key, from)
	w.relink(from)
}

// takeNumbers divides the numbers of a row into w.open and w.rest.
func (w *worker) takeNumbers(key string, from uint64) {
	w.open, w.claimed = w.open[:0], w.claimed[:0]
	for w.rest = w.rows.first(key); w.rest != noRow && w.rows.lifetime(w.rest).end.Load() > from; w.rest = w.rows.row(w.rest).older {
		w.open = append(w.open, w.rest)
	}
}

// relink ends the unclaimed numbers of a row, and restores the order of its chain.
func (w *worker) relink(from uint64) {
	for _, n := range w.open {
		w.setEnd(n, max(from, w.rows.lifetime(n).begin.Load()))
	}
	w.claimed = append(w.claimed, w.open...)
	slices.SortFunc(w.claimed, func(a, b kind.RowNumber) int {
		return cmp.Compare(w.rows.lifetime(a).end.Load(), w.rows.lifetime(b).end.Load())
	})
	first := w.rest
	for _, n := range w.claimed {
		r := w.rows.row(n)
		r.older, r.pass, first = first, w.passCount, n
	}
	if first != w.rest {
		w.rows.newest[w.rows.row(first).key] = first // The map shares the key with the row.
	}
}

func (w *worker) setEnd(n kind.RowNumber, end uint64) {
	if w.rows.lifetime(n).end.Load() != end {
		w.rows.setEnd(n, end)
		w.changes++
	}
	if end != forever {
		w.newestEnd = max(w.newestEnd, end)
	}
}

// claim returns an open number with this hash whose lifetime overlaps [begin, end), or noRow. Only
// the first version may claim a number that begins earlier, which then keeps its begin.
func (w *worker) claim(hash, begin, end uint64, isFirst bool) kind.RowNumber {
	for i := len(w.open) - 1; i >= 0; i-- {
		n := w.open[i]
		l := w.rows.lifetime(n)
		was := l.begin.Load()
		if w.rows.row(n).hash == hash && was < end && begin < l.end.Load() && (isFirst || was >= begin) {
			l.begin.Store(min(was, begin))
			w.open, w.claimed = slices.Delete(w.open, i, i+1), append(w.claimed, n)
			return n
		}
	}
	return noRow
}

// add adds a version to the shadow. It returns noRow only with an error.
func (w *worker) add(it *pebble.Iterator, v *version, key string, begin uint64) (kind.RowNumber, error) {
	if v.parts == nil {
		if err := w.read(it, v); err != nil {
			return noRow, err
		}
		if !v.indexed {
			return noRow, dberr.New(dberr.Internal, "the index has a row that it no longer accepts")
		}
	}
	n := w.shadow.Add(v.parts)
	w.rows.add(n, row{key: key, hash: v.hash}, v.vshard, begin)
	w.claimed = append(w.claimed, n)
	w.set.metrics.added.Inc()
	return n, nil
}

// findHash determines whether a version is indexed, and its hash. It does not read a version that it
// has seen before, which makes a pass over unchanged rows cheap.
func (w *worker) findHash(it *pebble.Iterator, v *version) error {
	for i := len(w.open) - 1; i >= 0; i-- {
		if r := w.rows.row(w.open[i]); r.last == v.ts {
			v.indexed, v.hash = true, r.hash
			return nil
		}
	}
	return w.read(it, v)
}

// read computes the indexed values of a version. They are valid until the iterator moves.
func (w *worker) read(it *pebble.Iterator, v *version) error {
	w.seek = mvcc.AppendVersion(w.seek[:0], w.prefix, v.ts)
	if (!it.Valid() || !bytes.Equal(it.Key(), w.seek)) && !it.SeekGE(w.seek) {
		return cmp.Or(it.Error(), error(dberr.New(dberr.Internal, "a row version has vanished from an iterator")))
	}
	val, err := it.ValueAndErr()
	if err == nil {
		err = mvcc.CheckValue(val)
	}
	stored := mvcc.Version{TS: v.ts, Value: val}
	if v.indexed = false; err != nil || !stored.Exists() {
		return err
	}
	if v.parts, v.indexed, err = w.indexer(w.prefix, stored); err != nil || !v.indexed {
		return err
	}
	w.encoded = w.encoded[:0]
	for _, part := range v.parts {
		w.encoded = value.AppendValue(w.encoded, part)
	}
	v.hash, v.vshard = xxhash.Sum64(w.encoded), stored.VShard()
	return nil
}
