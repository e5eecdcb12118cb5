package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
)

// SpillArea holds the writes that one large transaction has moved from memory to the
// store of a shard before it was decided. An area has its own key range outside the collections, so
// ordinary reads do not see it and one range delete removes it. The key of a write is
//
//	shard(4) 0(4) SysSpilled(4) area(4) collection(4) index(4) key 0x00 [version(8) 0x09]
//
// Its value is the row's lock mode (1 byte) followed by the encoded value. The version is the
// write's sequence number (see Sequence). Several statements may have written the same prefix, and
// the newest write that was not rolled back is the current one.
type SpillArea struct {
	Shard, Number uint32
	// Commit is the commit timestamp of the writes. It is 0 while the transaction is undecided, in
	// which case the writes count as the reader's own.
	Commit uint64
	// Last is the highest sequence number that the reader sees.
	Last uint64
	// Limits records rollbacks. A write made after n rollbacks has been undone if its statement
	// number is at least Limits[n]. The slice is replaced, never modified.
	Limits []uint32
}

// areaHeaderLen is the length of an area's key before the collection ID.
const areaHeaderLen = headerLen + 4

// Everything is the value of Last for a reader that sees the whole area.
const Everything = uint64(math.MaxUint64)

// Sequence returns the sequence number of a write. The upper half is the number of earlier
// rollbacks to a savepoint, and the lower half is the statement number.
func Sequence(rollbacks, statement uint32) uint64 { return uint64(rollbacks)<<32 | uint64(statement) }

// Statement returns the statement number within a sequence number.
func Statement(seq uint64) uint32 { return uint32(seq) }

// isLive reports whether a write has not been rolled back.
func (a *SpillArea) isLive(seq uint64) bool {
	g := seq >> 32
	return g >= uint64(len(a.Limits)) || uint32(seq) < a.Limits[g]
}

// appendKey appends the key under which the spill area stores prefix, without the key's suffix.
func (a *SpillArea) appendKey(dst, prefix []byte) []byte {
	dst = AppendSystem(dst, a.Shard, SysSpilled)
	dst = binary.BigEndian.AppendUint32(dst, a.Number)
	return append(dst, prefix[4:]...)
}

// AppendWrite appends the key under which the spill area stores the write of prefix with sequence
// number seq.
func (a *SpillArea) AppendWrite(dst, prefix []byte, seq uint64) []byte {
	dst = append(a.appendKey(dst, prefix), 0)
	return append(binary.BigEndian.AppendUint64(dst, ^seq), suffixLen)
}

// Bounds returns the keys that bound the whole area.
func (a *SpillArea) Bounds() (lower, upper []byte) {
	lower = binary.BigEndian.AppendUint32(AppendSystem(nil, a.Shard, SysSpilled), a.Number)
	upper = binary.BigEndian.AppendUint32(AppendSystem(nil, a.Shard, SysSpilled), a.Number+1)
	return AppendBare(nil, lower), AppendBare(nil, upper)
}

// Contains reports whether the key range [lower, upper) is within the area.
func (a *SpillArea) Contains(lower, upper []byte) bool {
	first, end := a.Bounds()
	return compareKeys(lower, first) >= 0 && compareKeys(lower, upper) <= 0 && compareKeys(upper, end) <= 0
}

// prefixOf converts a key of the spill area back to the prefix that was written.
func (a *SpillArea) prefixOf(dst, key []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, a.Shard)
	return append(dst, prefixOf(key)[areaHeaderLen:]...)
}

// AppendSpilled appends the value of a spilled write: the row's lock mode followed by val.
func AppendSpilled(dst []byte, mode uint8, val []byte) []byte {
	return append(append(dst, mode), val...)
}

// earlyValue decodes the value of a spilled write.
func earlyValue(b []byte) (mode uint8, val []byte, err error) {
	if len(b) < 1 {
		return 0, nil, dberr.New(dberr.DataCorrupted, "a spilled write has an empty value")
	}
	return b[0], b[1:], CheckValue(b[1:])
}

// SpilledWrite describes the spilled writes at one prefix.
type SpilledWrite struct {
	Version Version
	Mode    uint8  // the strongest lock mode
	First   uint64 // the lowest sequence number
}

// SpilledWrite returns an area's newest write at a prefix. If all is true, Mode and First cover every
// write at the prefix, and otherwise only the newest. The version is valid until the next call on
// the view.
func (v *View) SpilledWrite(a *SpillArea, prefix []byte, all bool) (e SpilledWrite, ok bool, err error) {
	if err := v.Pin(); err != nil {
		return e, false, err
	}
	v.key = a.AppendWrite(v.key[:0], prefix, a.Last)
	var kept []byte
	for valid := v.iter.SeekPrefixGE(v.key); valid; valid = v.iter.Next() {
		seq := timestampOf(v.iter.Key())
		if !a.isLive(seq) {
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
			e.Version, ok = a.toVersion(seq, val), true
		}
		if !all {
			return e, true, nil
		}
	}
	return e, ok, v.iter.Error()
}

// toVersion converts a write in the spill area to a Version. If the area is committed, the version
// has the commit timestamp. Otherwise it is the reader's own write.
func (a *SpillArea) toVersion(seq uint64, val []byte) Version {
	if a.Commit != 0 {
		return Version{TS: a.Commit, Value: val}
	}
	return Version{TS: seq, Value: val, Own: true}
}

// Over adds areas to the view, on top of the store. At most one of them may be the reader's own.
func (v *View) Over(areas ...SpillArea) *View {
	v.areas = append(v.areas, areas...)
	return v
}

// newestSpilled returns the newest version that any of the areas has at a prefix.
func (v *View) newestSpilled(prefix []byte) (top Version, found bool, err error) {
	for i := range v.areas {
		e, ok, err := v.SpilledWrite(&v.areas[i], prefix, false)
		switch {
		case err != nil:
			return top, false, err
		case !ok:
		case e.Version.Own:
			return e.Version, true, nil
		case !found || e.Version.TS > top.TS:
			v.kept = append(v.kept[:0], e.Version.Value...) // Copy the value, because the iterator moves on.
			top, found = e.Version, true
			top.Value = v.kept
		}
	}
	return top, found, nil
}

// areaCursor iterates over the prefixes that a spill area has within a span.
type areaCursor struct {
	area    *SpillArea
	iter    *pebble.Iterator
	reverse bool
	valid   bool
	prefix  []byte
	version Version
	key     []byte
	err     error
}

// scanArea opens a cursor over the prefixes in [lower, upper).
func (v *View) scanArea(a *SpillArea, lower, upper []byte, reverse bool) (*areaCursor, error) {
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
		c.findCurrentWrite(c.iter.Last())
	} else {
		c.findCurrentWrite(c.iter.First())
	}
}

func (c *areaCursor) next() {
	if c.reverse {
		c.key = AppendBare(c.key[:0], c.area.appendKey(nil, c.prefix))
		c.findCurrentWrite(c.iter.SeekLT(c.key))
	} else {
		c.findCurrentWrite(c.iter.NextPrefix())
	}
}

// findCurrentWrite advances to the current write of the next prefix that has a visible one.
func (c *areaCursor) findCurrentWrite(ok bool) {
	for ok {
		k := c.iter.Key()
		if !hasVersion(k) {
			c.err = dberr.New(dberr.DataCorrupted, "stored key %x has no version", k)
			break
		}
		n := lenWithoutSuffix(k)
		if c.reverse { // In reverse, the oldest write comes first.
			c.key = append(append(c.key[:0], k[:n]...), 0, 0, 0, 0, 0, 0, 0, 0, suffixLen)
			binary.BigEndian.PutUint64(c.key[n:], ^c.area.Last)
			bare := bytes.Clone(k[:n])
			for ok = c.iter.SeekGE(c.key); ok && bytes.Equal(c.iter.Key()[:lenWithoutSuffix(c.iter.Key())], bare); ok = c.iter.Next() {
				if c.loadWrite() {
					return
				}
			}
			ok = c.err == nil && c.iter.SeekLT(bare)
			continue
		}
		if timestampOf(k) > c.area.Last {
			c.key = append(append(c.key[:0], k[:n]...), 0, 0, 0, 0, 0, 0, 0, 0, suffixLen)
			binary.BigEndian.PutUint64(c.key[n:], ^c.area.Last)
			ok = c.iter.SeekGE(c.key) // This finds a write of this prefix, or the newest of the next.
			continue
		}
		if c.loadWrite() {
			return
		}
		ok = c.err == nil && c.iter.Next()
	}
	c.valid = false
	if c.err == nil {
		c.err = c.iter.Error()
	}
}

// loadWrite makes the write at the iterator's position the current one, if it is visible.
func (c *areaCursor) loadWrite() bool {
	seq := timestampOf(c.iter.Key())
	if seq > c.area.Last || !c.area.isLive(seq) {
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
	c.version, c.valid = c.area.toVersion(seq, val), true
	return true
}

// Touches reports whether an area has any write in [lower, upper).
func (v *View) Touches(a *SpillArea, lower, upper []byte) (bool, error) {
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

// Portion returns the end key of about size bytes of the area, starting at the key lower. last is
// true if the portion reaches the end of the area.
func (a *SpillArea) Portion(db pebble.Reader, lower []byte, size int) (upper []byte, last bool, err error) {
	_, end := a.Bounds()
	return Portion(db, lower, end, size)
}

// Portion returns the end key of the first size bytes, approximately, of the key range [lower,
// end). last is true if that key is end. The versions of a prefix are never divided between
// portions.
func Portion(db pebble.Reader, lower, end []byte, size int) (upper []byte, last bool, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: end})
	if err != nil {
		return nil, false, err
	}
	defer it.Close()
	var bare []byte
	for ok := it.First(); ok; ok = it.Next() {
		k := it.Key()
		if p := k[:lenWithoutSuffix(k)]; !bytes.Equal(p, bare) {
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

// Move converts the area's writes in the key range [lower, upper) into row versions and change
// records, and deletes them from the area. db must contain all of the area's writes.
func (a *SpillArea) Move(db pebble.Reader, b *pebble.Batch, lower, upper []byte) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	defer it.Close()
	c := areaCursor{area: a, iter: it}
	var key []byte
	for c.first(); c.valid; c.next() {
		switch {
		case !IsChange(c.prefix):
			key = AppendVersion(key[:0], c.prefix, a.Commit)
		case c.version.Exists():
			key = AppendCommittedChange(key[:0], c.prefix, c.version.Value, a.Commit)
		default:
			continue
		}
		if err := b.Set(key, c.version.Value, nil); err != nil {
			return err
		}
	}
	if c.err != nil {
		return c.err
	}
	return b.DeleteRange(lower, upper, nil)
}
