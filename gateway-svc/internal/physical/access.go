package physical

import (
	"bytes"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// AccessKind says how a read or bulk write finds its rows.
type AccessKind uint8

const (
	AllRows    AccessKind = iota
	ByKey                 // rows with given primary keys
	ByKeyRange            // a span of the primary key
	ByIndex               // a span of a secondary index
)

// Access describes how to find rows of a collection. Its expressions have no input row: they
// consist of parameters, constants, outer references and subqueries.
type Access struct {
	Kind AccessKind
	// Index is the index that the spans belong to. For ByKeyRange, it is the primary key described
	// as an index.
	Index *catalog.Index
	Range
	Or      []Range // additional ranges
	Reverse bool
	// Items replaces the ranges if Index is an inverted index.
	Items *ItemCond
	// Partition holds the values of the partition columns, if the query constrains all of them. Only
	// the vshards of those values are read.
	Partition []Part
	// PartitionAt holds the position in Parts of each partition column, if the access has one range and
	// that range fixes them all. Each span then lies in one vshard.
	PartitionAt []int
}

// Range selects a set of primary keys or index entries.
type Range struct {
	// Parts holds the values of the leading key columns. For ByKey, it covers all key columns.
	Parts []Part
	// Bounded is set if Next, the column after Parts, must be non-NULL and between Lower and Upper.
	Bounded      bool
	Next         PartDef
	Lower, Upper *Bound
}

// PartDef is a column of a key or an index.
type PartDef struct {
	Name string // for EXPLAIN
	Type value.Type
}

// Part is a key column that must equal one of Vals, an element of Array, or a value of Probe.
type Part struct {
	PartDef
	Vals  []exec.Compiled
	Array *exec.Compiled
	Probe *Probe
}

// Probe refers to one key of a LookupJoin. In a range that has a probe, every other part is either
// another key of the same join or a single value.
type Probe struct{ Slot, Key int }

func probeOf(parts []Part) *Probe {
	for i := range parts {
		if parts[i].Probe != nil {
			return parts[i].Probe
		}
	}
	return nil
}

// Bound is the lower or upper bound of a range.
type Bound struct {
	X         exec.Compiled
	Inclusive bool
}

// KeyOf encodes a primary key and computes its vshard. If the partition key is the whole primary
// key, one encoding serves for both.
func KeyOf(c *catalog.Collection, vals []value.Value) plan.Key {
	return keyIn(make([]byte, 0, keyBufferSize), c, vals)
}

// keyBufferSize is a buffer size that is large enough for most keys.
const keyBufferSize = 24

func keyIn(room []byte, c *catalog.Collection, vals []value.Value) plan.Key {
	key := c.AppendKey(room, vals)
	if c.HiddenKey || len(c.PartitionBy) > 0 {
		return plan.Key{VShard: c.VShardOf(vals), Key: key}
	}
	return plan.Key{VShard: catalog.VShard(c.PlacementID(), key), Key: key}
}

// maxKeys is the maximum number of keys that the value lists of one access may produce.
const maxKeys = 100_000

// convertToKeyType converts v to the type of a key column without changing its value. below and
// above report that v is outside the range of that type.
func convertToKeyType(v value.Value, t value.Type) (out value.Value, below, above bool) {
	if v.Kind() == t.Kind {
		return v, false, false
	}
	switch t.Kind {
	case value.Int2:
		return value.NewInt(value.Int2, v.Int()), v.Int() < -1<<15, v.Int() >= 1<<15
	case value.Int4:
		return value.NewInt(value.Int4, v.Int()), v.Int() < -1<<31, v.Int() >= 1<<31
	}
	return v.As(t.Kind), false, false
}

// convertValue converts v to the column's type. It returns false if no value of the column can equal v.
func (p *PartDef) convertValue(v value.Value) (value.Value, bool) {
	if v.IsNull() {
		return v, false
	}
	v, below, above := convertToKeyType(v, p.Type)
	return v, !below && !above
}

// appendValues evaluates the values that the part may equal and appends them to dst. It omits NULLs and
// values outside the range of the column's type.
func (p *Part) appendValues(x *Execution, dst []value.Value) ([]value.Value, error) {
	add := func(v value.Value) {
		if v, ok := p.convertValue(v); ok {
			dst = append(dst, v)
		}
	}
	for i := range p.Vals {
		v, err := p.Vals[i].Eval(x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		add(v)
	}
	if p.Array != nil {
		v, err := p.Array.Eval(x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		if !v.IsNull() {
			for i := range value.ArrayLen(v) {
				add(value.ArrayElem(v, i))
			}
		}
	}
	return dst, nil
}

// OneKey reports whether a ByKey access selects at most one key.
func (a *Access) OneKey() bool {
	for _, p := range a.Parts {
		if len(p.Vals) > 1 || p.Array != nil || p.Probe != nil {
			return false
		}
	}
	return true
}

// Keys returns the primary keys that the access selects, sorted and without duplicates.
func (a *Access) Keys(x *Execution, c *catalog.Collection) ([]plan.Key, error) {
	if len(a.Parts) == 1 && len(a.Parts[0].Vals) == 1 && a.Parts[0].Array == nil {
		v, err := a.Parts[0].Vals[0].Eval(x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		v, ok := a.Parts[0].convertValue(v)
		if !ok {
			return nil, nil
		}
		one := &struct { // allocated together
			key  [1]plan.Key
			room [keyBufferSize]byte
		}{}
		one.key[0] = keyIn(one.room[:0], c, []value.Value{v})
		return one.key[:], nil
	}
	var keys []plan.Key
	err := a.EachKey(x, func(row []value.Value) { keys = append(keys, KeyOf(c, row)) })
	return SortKeys(keys), err
}

// EachKey calls f with the column values of each primary key that an access ByKey names. It reuses
// the slice.
func (a *Access) EachKey(x *Execution, f func([]value.Value)) error {
	ok, err := eachCombination(x, a.Parts, f)
	if err == nil && !ok {
		err = tooManyKeys()
	}
	return err
}

// eachCombination calls f with each combination of the values of parts. It returns false if there
// are too many combinations.
func eachCombination(x *Execution, parts []Part, f func([]value.Value)) (ok bool, err error) {
	lists, row, n := make([][]value.Value, len(parts)), make([]value.Value, len(parts)), 1
	for i := range parts {
		if parts[i].Probe != nil {
			lists[i] = row[i : i+1]
		} else if lists[i], err = parts[i].appendValues(x, nil); err != nil {
			return false, err
		}
		if n *= len(lists[i]); n > maxKeys {
			return false, nil
		}
	}
	each, probe := func() { f(row) }, probeOf(parts)
	if probe == nil {
		forEachCombination(lists, row, 0, each)
		return true, nil
	}
	for _, key := range x.slots[probe.Slot].([][]value.Value) {
		ok = true
		for i := 0; ok && i < len(parts); i++ {
			if p := &parts[i]; p.Probe != nil {
				row[i], ok = p.convertValue(key[p.Probe.Key])
			}
		}
		if ok {
			forEachCombination(lists, row, 0, each)
		}
	}
	return true, nil
}

// forEachCombination calls f for each element of the Cartesian product of lists, which it stores in row.
func forEachCombination(lists [][]value.Value, row []value.Value, i int, f func()) {
	if i == len(lists) {
		f()
		return
	}
	for _, v := range lists[i] {
		row[i] = v
		forEachCombination(lists, row, i+1, f)
	}
}

// SortKeys sorts keys and removes duplicates.
func SortKeys(keys []plan.Key) []plan.Key {
	if len(keys) < 2 {
		return keys
	}
	slices.SortFunc(keys, func(a, b plan.Key) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(keys, func(a, b plan.Key) bool { return bytes.Equal(a.Key, b.Key) })
}

// vshards returns the vshards that Partition selects, where nil means all of them. none reports
// that no row can match.
func (a *Access) vshards(x *Execution, c *catalog.Collection) (shards []uint16, none bool, err error) {
	if a.Partition == nil {
		return nil, false, nil
	}
	var seen [catalog.VShards / 64]uint64
	ok, err := eachCombination(x, a.Partition, func(row []value.Value) {
		v := catalog.VShard(c.PlacementID(), c.AppendKey(nil, row))
		if seen[v>>6]&(1<<(v&63)) == 0 {
			seen[v>>6] |= 1 << (v & 63)
			shards = append(shards, v)
		}
	})
	slices.Sort(shards)
	return shards, ok && len(shards) == 0, err
}

// maxSpanBytes is the maximum total size of the spans in one request.
const maxSpanBytes = 1 << 20

// spans returns the key ranges to read, sorted and disjoint. The result is empty if no row can
// match. If there are too many ranges, it returns a single unbounded span and false. That is
// correct because value lists also remain in the filter. If c is not nil, the spans get their homes
// in that collection.
func (a *Access) spans(x *Execution, c *catalog.Collection) (all []plan.Span, ok bool, err error) {
	if len(a.Parts) == 0 && !a.Bounded {
		return []plan.Span{{}}, true, nil
	}
	k, ok := index.As[kind.Ranged](a.Index)
	if !ok {
		return nil, false, dberr.New(dberr.Internal, "index %q cannot be read by ranges", a.Index.Name)
	}
	size := 0
	add := func(r *kind.Range) {
		if size > maxSpanBytes && len(all) > 1 {
			return
		}
		if s, none := k.Span(a.Index, r); !none {
			if c != nil && a.PartitionAt != nil {
				s.Home = 1 + a.vshardOfRange(c, r)
			}
			all, size = append(all, s), size+len(s.Lower)+len(s.Upper)
		}
	}
	ok, err = a.Range.forEachRange(x, add)
	for i := 0; ok && i < len(a.Or); i++ {
		ok, err = a.Or[i].forEachRange(x, add)
	}
	if !ok || size > maxSpanBytes && len(all) > 1 {
		return []plan.Span{{}}, false, err
	}
	return MergeSpans(all), true, nil
}

func (a *Access) vshardOfRange(c *catalog.Collection, r *kind.Range) uint16 {
	key := make([]byte, 0, 64)
	for _, at := range a.PartitionAt {
		key = value.AppendKey(key, r.Equal[at], false, false)
	}
	return catalog.VShard(c.PlacementID(), key)
}

// forEachRange calls f with the index range for each combination of the values of r.Parts. It returns false
// if there are too many combinations.
func (r *Range) forEachRange(x *Execution, f func(*kind.Range)) (ok bool, err error) {
	out := kind.Range{Bounded: r.Bounded}
	var noLower, noUpper bool
	if out.Lower, noLower, err = r.Lower.evalAs(x, r.Next.Type, false); err != nil {
		return false, err
	}
	if out.Upper, noUpper, err = r.Upper.evalAs(x, r.Next.Type, true); err != nil || noLower || noUpper {
		return err == nil, err
	}
	return eachCombination(x, r.Parts, func(row []value.Value) {
		out.Equal = row
		f(&out)
	})
}

// MergeSpans sorts spans and merges those that overlap.
func MergeSpans(spans []plan.Span) []plan.Span {
	slices.SortFunc(spans, func(a, b plan.Span) int { return bytes.Compare(a.Lower, b.Lower) })
	out := spans[:min(1, len(spans))]
	for _, s := range spans[len(out):] {
		switch last := &out[len(out)-1]; {
		case len(last.Upper) == 0:
		case bytes.Compare(s.Lower, last.Upper) >= 0:
			out = append(out, s)
		case len(s.Upper) == 0 || bytes.Compare(s.Upper, last.Upper) > 0:
			last.Upper = s.Upper
		}
	}
	return out
}

// indexID returns the index ID to use in shard operations, where 0 means the primary key.
func (a *Access) indexID() catalog.ID {
	if a.Kind == ByIndex {
		return a.Index.ID
	}
	return 0
}

// evalAs evaluates the bound and converts it to type t. The result is unbounded if every value of t
// satisfies the bound. none reports that no value does.
func (b *Bound) evalAs(x *Execution, t value.Type, upper bool) (out kind.Bound, none bool, err error) {
	if b == nil {
		return out, false, nil
	}
	v, err := b.X.Eval(x.C, nil, 0)
	if err != nil || v.IsNull() {
		return out, err == nil, err
	}
	v, open, none := convertToKeyType(v, t)
	if upper {
		open, none = none, open
	}
	if !open && !none {
		out = kind.Bound{Value: v, Inclusive: b.Inclusive}
	}
	return out, none, nil
}
