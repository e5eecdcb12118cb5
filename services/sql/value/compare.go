package value

import (
	"cmp"
	"math"
	"strings"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/sql/value/calendar"
)

// Compare orders two non-NULL values of the same representation, as PostgreSQL's btree operator
// classes do with collation C. Values of kinds that have no order (json, unknown records) are
// compared by their stored form, so that sorting is at least stable. See Orderable.
func Compare(a, b Value) int {
	switch a.kind {
	case Float4, Float8:
		return compareFloat(a.Float(), b.Float())
	case Numeric:
		return CompareNumeric(a, b)
	case Bpchar:
		return strings.Compare(trimBlanks(a.s), trimBlanks(b.s))
	case TimeTZ:
		return compareTimeTZ(a, b)
	case Interval:
		return compareInterval(a, b)
	case JSONB:
		return compareJSON(JSONRoot(a), JSONRoot(b), true)
	case Array:
		return compareArray(a, b)
	case Record:
		return compareRecord(a, b)
	case Vector, HalfVec:
		return compareVector(a, b)
	case Bit, Varbit:
		return compareBits(a, b)
	}
	if a.kind.IsFixed() {
		return compareInt(a.n, b.n)
	}
	return strings.Compare(a.s, b.s)
}

// Equal reports whether Compare(a, b) == 0, and is faster for some kinds.
func Equal(a, b Value) bool {
	switch a.kind {
	case Text, Varchar, Name, Bytea, UUID:
		return a.s == b.s
	}
	return Compare(a, b) == 0
}

// CompareNulls orders values or NULLs for ORDER BY.
func CompareNulls(a, b Value, desc, nullsFirst bool) int {
	switch {
	case a.kind == Null && b.kind == Null:
		return 0
	case a.kind == Null || b.kind == Null:
		if (a.kind == Null) == nullsFirst {
			return -1
		}
		return 1
	case desc:
		return -Compare(a, b)
	}
	return Compare(a, b)
}

// Hash returns a hash that is consistent with Equal. It accepts NULL. Equal integers of different
// widths have the same hash.
func Hash(seed uint64, v Value) uint64 {
	switch v.kind {
	case Null:
		return mixHash(seed, 0x9e3779b97f4a7c15)
	case Float4, Float8:
		return mixHash(seed, orderedFloat(v.Float()))
	case Numeric, TimeTZ, Interval, JSONB, Array, Record, Vector, HalfVec:
		// Equal values have equal keys.
		var buf [128]byte
		return mixHash(seed, xxhash.Sum64(appendKeyBody(buf[:0], v)))
	case Bpchar:
		return mixHash(seed, xxhash.Sum64String(trimBlanks(v.s)))
	}
	if v.kind.IsFixed() {
		return mixHash(seed, uint64(v.n))
	}
	return mixHash(seed, xxhash.Sum64String(v.s))
}

// mixHash is the finalizer of splitmix64 (Steele, Lea, Flood 2014) over both words.
func mixHash(seed, x uint64) uint64 {
	x += seed*0x9e3779b97f4a7c15 + 0x632be59bd9b4e019
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Orderable reports whether values of t have an order, and so can be sorted,
// grouped and used as keys.
func Orderable(t Type) bool {
	switch t.Kind {
	case JSON, PgNodeTree, Void, Any, AnyArray, AnyElement, Trigger, Internal, CString,
		XID, CID, JSONPath:
		return false
	case Array:
		return t.Elem != Array && Orderable(Of(t.Elem))
	}
	return t.Kind.Known()
}

func compareInt(a, b int64) int { return cmp.Compare(a, b) }

// compareFloat uses PostgreSQL's order, in which NaN equals itself and is greater than everything
// else.
func compareFloat(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	case a == b:
		return 0
	case math.IsNaN(a) && math.IsNaN(b):
		return 0
	case math.IsNaN(a):
		return 1
	}
	return -1
}

// trimBlanks drops the trailing blanks that char(n) does not compare.
func trimBlanks(s string) string { return strings.TrimRight(s, " ") }

// compareTimeTZ orders by instant, then by zone.
func compareTimeTZ(a, b Value) int {
	ta, za := TimeTZParts(a)
	tb, zb := TimeTZParts(b)
	if c := compareInt(ta+int64(za)*calendar.UsecPerSec, tb+int64(zb)*calendar.UsecPerSec); c != 0 {
		return c
	}
	return compareInt(int64(za), int64(zb))
}

func compareInterval(a, b Value) int {
	da, ua := intervalSpan(a)
	db, ub := intervalSpan(b)
	if da != db {
		return compareInt(da, db)
	}
	return compareInt(ua, ub)
}

func compareArray(a, b Value) int {
	x, y := viewArray(a), viewArray(b)
	for i := range min(x.n, y.n) {
		if c := CompareNulls(x.at(i), y.at(i), false, false); c != 0 {
			return c
		}
	}
	if x.n != y.n {
		return compareInt(int64(x.n), int64(y.n))
	}
	if x.ndim != y.ndim {
		return compareInt(int64(x.ndim), int64(y.ndim))
	}
	for d := range x.ndim {
		if c := compareInt(int64(x.dim(d).Len), int64(y.dim(d).Len)); c != 0 {
			return c
		}
	}
	for d := range x.ndim {
		if c := compareInt(int64(x.dim(d).Lower), int64(y.dim(d).Lower)); c != 0 {
			return c
		}
	}
	return 0
}

func compareRecord(a, b Value) int {
	x, y := readRecord(a), readRecord(b)
	for x.next() && y.next() {
		if c := CompareNulls(x.val, y.val, false, false); c != 0 {
			return c
		}
	}
	return compareInt(int64(x.n), int64(y.n))
}

func compareVector(a, b Value) int {
	x, y := VectorLen(a), VectorLen(b)
	for i := range min(x, y) {
		if c := compareFloat(float64(VectorAt(a, i)), float64(VectorAt(b, i))); c != 0 {
			return c
		}
	}
	return compareInt(int64(x), int64(y))
}

func compareBits(a, b Value) int {
	if c := strings.Compare(a.s[4:], b.s[4:]); c != 0 {
		return c
	}
	return strings.Compare(a.s[:4], b.s[:4])
}

// compareJSON implements PostgreSQL's jsonb ordering: null, strings, numbers, booleans, arrays,
// objects. Containers are compared by size first. At the root, an empty array sorts before
// everything else, and a scalar sorts before non-empty arrays.
func compareJSON(a, b Node, root bool) int {
	ka, kb := a.Kind(), b.Kind()
	if root {
		if ra, rb := rootRank(a), rootRank(b); ra != rb {
			return compareInt(int64(ra), int64(rb))
		}
	}
	if ka != kb {
		return compareInt(int64(ka), int64(kb))
	}
	switch ka {
	case NodeString:
		return strings.Compare(a.Str(), b.Str())
	case NodeNumber:
		return CompareNumeric(a.Number(), b.Number())
	case NodeBool:
		return strings.Compare(a.b, b.b) // "f" or "t"
	case NodeArray:
		if c := compareInt(int64(a.Len()), int64(b.Len())); c != 0 {
			return c
		}
		for i := range a.Len() {
			if c := compareJSON(a.Elem(i), b.Elem(i), false); c != 0 {
				return c
			}
		}
	case NodeObject:
		if c := compareInt(int64(a.Len()), int64(b.Len())); c != 0 {
			return c
		}
		for i := range a.Len() {
			if c := strings.Compare(a.Key(i), b.Key(i)); c != 0 {
				return c
			}
			if c := compareJSON(a.Val(i), b.Val(i), false); c != 0 {
				return c
			}
		}
	}
	return 0
}

// rootRank returns the sort rank of a root node. Empty arrays, scalars, other arrays and objects
// each have their own rank.
func rootRank(n Node) int {
	switch n.Kind() {
	case NodeArray:
		if n.Len() == 0 {
			return 0
		}
		return 2
	case NodeObject:
		return 3
	}
	return 1
}
