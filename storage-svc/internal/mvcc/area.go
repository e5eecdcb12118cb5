package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
)

// Area is what one transaction has written out at a shard before it was decided:
// a span of keys of its own, outside of the collections, so that nobody meets them
// who does not look for them, and so that they go by one range delete.
//
//	shard(4) 0(4) SysEarly(4) area(4) collection(4) index(4) key 0x00 [version(8) 0x09]
//
// is the key of one write; its value has the mode of the row's lock (1) before the
// encoded value. The version is the write's sequence: the statement that wrote it,
// below the count of rollbacks to a savepoint before it. Several statements may
// have written one prefix; the youngest that was not taken back counts.
type Area struct {
	Shard, Number uint32
	// Commit is the timestamp that the writes count as; 0 while the transaction is
	// undecided: then they are the reader's own.
	Commit uint64
	// Last is the youngest sequence that the reader sees.
	Last uint64
	// Limits has, by the count of rollbacks, the statement from which on what was
	// written before is taken back. It is not changed, but replaced.
	Limits []uint32
}

// areaHeaderLen is what comes before the collection in a key of an area.
const areaHeaderLen = headerLen + 4

// Everything is the Last of who sees all of an area.
const Everything = uint64(math.MaxUint64)

// Sequence names a statement after a number of rollbacks.
func Sequence(rollbacks, statement uint32) uint64 { return uint64(rollbacks)<<32 | uint64(statement) }

// Statement returns the statement of a sequence.
func Statement(seq uint64) uint32 { return uint32(seq) }

// live tells that a write was not taken back.
func (a *Area) live(seq uint64) bool {
	g := seq >> 32
	return g >= uint64(len(a.Limits)) || uint32(seq) < a.Limits[g]
}

// appendKey appends the key of prefix in the area, without its suffix.
func (a *Area) appendKey(dst, prefix []byte) []byte {
	dst = AppendSystem(dst, a.Shard, SysEarly)
	dst = binary.BigEndian.AppendUint32(dst, a.Number)
	return append(dst, prefix[4:]...)
}

// AppendWrite appends the key of a write of prefix.
func (a *Area) AppendWrite(dst, prefix []byte, seq uint64) []byte {
	dst = append(a.appendKey(dst, prefix), 0)
	return append(binary.BigEndian.AppendUint64(dst, ^seq), suffixLen)
}

// Bounds returns the bounds, as keys, of all of the area.
func (a *Area) Bounds() (lower, upper []byte) {
	lower = binary.BigEndian.AppendUint32(AppendSystem(nil, a.Shard, SysEarly), a.Number)
	upper = binary.BigEndian.AppendUint32(AppendSystem(nil, a.Shard, SysEarly), a.Number+1)
	return AppendBare(nil, lower), AppendBare(nil, upper)
}

// Contains tells whether [lower, upper), which are keys, is a part of the area.
func (a *Area) Contains(lower, upper []byte) bool {
	first, end := a.Bounds()
	return compare(lower, first) >= 0 && compare(lower, upper) <= 0 && compare(upper, end) <= 0
}

// prefixOf returns the prefix that a key of the area stands for.
func (a *Area) prefixOf(dst, key []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, a.Shard)
	return append(dst, prefixOf(key)[areaHeaderLen:]...)
}

// AppendEarly appends the value of a write: the mode of its row's lock, and what
// is written.
func AppendEarly(dst []byte, mode uint8, val []byte) []byte { return append(append(dst, mode), val...) }

// earlyValue takes a stored write apart.
func earlyValue(b []byte) (mode uint8, val []byte, err error) {
	if len(b) < 1 {
		return 0, nil, dberr.New(dberr.DataCorrupted, "an early write is empty")
	}
	return b[0], b[1:], CheckValue(b[1:])
}

// Early is what an area has at a prefix.
type Early struct {
	Version Version
	Mode    uint8  // the strongest lock
	First   uint64 // the oldest sequence
}

// Early returns what an area has at a prefix: with all, of every write, else of
// the youngest. The version is good until the next call of the view.
func (v *View) Early(a *Area, prefix []byte, all bool) (e Early, ok bool, err error) {
	if err := v.Pin(); err != nil {
		return e, false, err
	}
	v.key = a.AppendWrite(v.key[:0], prefix, a.Last)
	var kept []byte
	for valid := v.iter.SeekPrefixGE(v.key); valid; valid = v.iter.Next() {
		seq := timestampOf(v.iter.Key())
		if !a.live(seq) {
			continue
		}
		b, err := v.iter.ValueAndErr()
		if err != nil {
			return e, false, fmt.Errorf("read: %w", err)
		}
		mode, val, err := earlyValue(b)
		if err != nil {
			return e, false, err
		}
		e.Mode, e.First = max(e.Mode, mode), seq
		if !ok {
			if all {
				kept = append(kept, val...)
				val = kept
			}
			e.Version, ok = a.version(seq, val), true
		}
		if !all {
			return e, true, nil
		}
	}
	return e, ok, v.iter.Error()
}

// version is a write of the area as its reader sees it.
func (a *Area) version(seq uint64, val []byte) Version {
	if a.Commit != 0 {
		return Version{TS: a.Commit, Value: val}
	}
	return Version{TS: seq, Value: val, Own: true}
}

// Over lays areas over the view's store: at most one of them is the reader's own.
func (v *View) Over(areas ...Area) *View {
	v.areas = append(v.areas, areas...)
	return v
}

// early returns the youngest version of the areas at a prefix.
func (v *View) early(prefix []byte) (top Version, found bool, err error) {
	for i := range v.areas {
		e, ok, err := v.Early(&v.areas[i], prefix, false)
		switch {
		case err != nil:
			return top, false, err
		case !ok:
		case e.Version.Own:
			return e.Version, true, nil
		case !found || e.Version.TS > top.TS:
			v.kept = append(v.kept[:0], e.Version.Value...) // the iterator moves on
			top, found = e.Version, true
			top.Value = v.kept
		}
	}
	return top, found, nil
}

// areaCursor walks the prefixes of an area in a span.
type areaCursor struct {
	area    *Area
	iter    *pebble.Iterator
	reverse bool
	valid   bool
	prefix  []byte
	version Version
	key     []byte
	err     error
}

// scanArea opens a cursor over the prefixes in [lower, upper).
func (v *View) scanArea(a *Area, lower, upper []byte, reverse bool) (*areaCursor, error) {
	it, err := v.iter.Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{
		LowerBound: AppendBare(nil, a.appendKey(nil, lower)), UpperBound: AppendBare(nil, a.appendKey(nil, upper)),
	}})
	if err != nil {
		return nil, fmt.Errorf("open iterator: %w", err)
	}
	return &areaCursor{area: a, iter: it, reverse: reverse}, nil
}

func (c *areaCursor) first() {
	if c.reverse {
		c.settle(c.iter.Last())
	} else {
		c.settle(c.iter.First())
	}
}

func (c *areaCursor) next() {
	if c.reverse {
		c.key = AppendBare(c.key[:0], c.area.appendKey(nil, c.prefix))
		c.settle(c.iter.SeekLT(c.key))
	} else {
		c.settle(c.iter.NextPrefix())
	}
}

// settle finds the write that counts of the next prefix that has one.
func (c *areaCursor) settle(ok bool) {
	for ok {
		k := c.iter.Key()
		if !versioned(k) {
			c.err = dberr.New(dberr.DataCorrupted, "stored key %x has no version", k)
			break
		}
		n := split(k)
		if c.reverse { // the oldest write comes first
			c.key = append(append(c.key[:0], k[:n]...), 0, 0, 0, 0, 0, 0, 0, 0, suffixLen)
			binary.BigEndian.PutUint64(c.key[n:], ^c.area.Last)
			bare := bytes.Clone(k[:n])
			for ok = c.iter.SeekGE(c.key); ok && bytes.Equal(c.iter.Key()[:split(c.iter.Key())], bare); ok = c.iter.Next() {
				if c.take() {
					return
				}
			}
			ok = c.err == nil && c.iter.SeekLT(bare)
			continue
		}
		if timestampOf(k) > c.area.Last {
			c.key = append(append(c.key[:0], k[:n]...), 0, 0, 0, 0, 0, 0, 0, 0, suffixLen)
			binary.BigEndian.PutUint64(c.key[n:], ^c.area.Last)
			ok = c.iter.SeekGE(c.key) // this prefix's, or the next prefix's youngest
			continue
		}
		if c.take() {
			return
		}
		ok = c.err == nil && c.iter.Next()
	}
	c.valid = false
	if c.err == nil {
		c.err = c.iter.Error()
	}
}

// take makes the write that the iterator stands on the current one, if it counts.
func (c *areaCursor) take() bool {
	seq := timestampOf(c.iter.Key())
	if seq > c.area.Last || !c.area.live(seq) {
		return false
	}
	b, err := c.iter.ValueAndErr()
	if err != nil {
		c.err = err
		return false
	}
	_, val, err := earlyValue(b)
	if err != nil {
		c.err = err
		return false
	}
	c.prefix = c.area.prefixOf(c.prefix[:0], c.iter.Key())
	c.version, c.valid = c.area.version(seq, val), true
	return true
}

// Touches tells whether an area has anything in [lower, upper).
func (v *View) Touches(a *Area, lower, upper []byte) (bool, error) {
	if err := v.Pin(); err != nil {
		return false, err
	}
	c, err := v.scanArea(a, lower, upper, false)
	if err != nil {
		return false, err
	}
	c.first()
	err = c.err
	if closeErr := c.iter.Close(); err == nil {
		err = closeErr
	}
	return c.valid, err
}

// Portion returns the end, as a key, of about size bytes of the area from the key
// lower on, and whether that is all of it.
func (a *Area) Portion(db pebble.Reader, lower []byte, size int) (upper []byte, last bool, err error) {
	_, end := a.Bounds()
	return Portion(db, lower, end, size)
}

// Portion returns the end of about size bytes of [lower, end), which are keys, and
// whether that is end. The versions of a prefix are never parted.
func Portion(db pebble.Reader, lower, end []byte, size int) (upper []byte, last bool, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: end})
	if err != nil {
		return nil, false, err
	}
	defer it.Close()
	var bare []byte
	for ok := it.First(); ok; ok = it.Next() {
		k := it.Key()
		if p := k[:split(k)]; !bytes.Equal(p, bare) {
			if size < 0 {
				return bytes.Clone(p), false, nil
			}
			bare = append(bare[:0], p...)
		}
		val, err := it.ValueAndErr()
		if err != nil {
			return nil, false, err
		}
		size -= len(k) + len(val)
	}
	return end, true, it.Error()
}

// Move makes versions of the writes of [lower, upper) in an area, which are keys,
// and removes them. db has everything that was written to it.
func (a *Area) Move(db pebble.Reader, b *pebble.Batch, lower, upper []byte) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	defer it.Close()
	c := areaCursor{area: a, iter: it}
	var key []byte
	for c.first(); c.valid; c.next() {
		key = AppendVersion(key[:0], c.prefix, a.Commit)
		if err := b.Set(key, c.version.Value, nil); err != nil {
			return err
		}
	}
	if c.err != nil {
		return c.err
	}
	return b.DeleteRange(lower, upper, nil)
}
