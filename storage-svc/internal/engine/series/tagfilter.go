package series

import (
	"hash/maphash"
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// maxTagFilters limits how many conditions of one scan become filters, since each may build a column of hashes.
const maxTagFilters = 3

// tagFilter rules out series cheaply, for a condition such as host = 'a' or host IN ('a', 'b'). It
// compares only hashes, so the series that pass must still be checked against the condition.
type tagFilter struct {
	column uint32
	// wanted has the hashes of the values that the condition allows, in ascending order.
	wanted []uint32
	// hashes has the hash of the tag's value for each element of index.records.
	hashes []uint32
}

var tagSeed = maphash.MakeSeed()

func hashTag(text string) uint32 { return uint32(maphash.String(tagSeed, text)) }

// mayMatch reports whether the record at a position passes all filters.
func mayMatch(filters []tagFilter, at int) bool {
	for i := range filters {
		f := &filters[i]
		if hash := f.hashes[at]; hash != f.wanted[0] {
			if len(f.wanted) == 1 {
				return false
			}
			if _, found := slices.BinarySearch(f.wanted, hash); !found {
				return false
			}
		}
	}
	return true
}

// appendTagFilters appends filters, without their hashes, for the parts of a condition that every selected series must satisfy.
func appendTagFilters(filters []tagFilter, condition expr.Expr, src *plan.Source, env *expr.Ctx) []tagFilter {
	if and, ok := condition.(*expr.And); ok {
		for _, part := range and.Args {
			filters = appendTagFilters(filters, part, src, env)
		}
		return filters
	}
	p := filterParser{env: env, position: -1}
	if len(filters) == maxTagFilters || !p.parse(condition) || len(p.wanted) == 0 || uint(p.position) >= uint(len(src.Columns)) {
		return filters
	}
	slices.Sort(p.wanted)
	return append(filters, tagFilter{column: src.Columns[p.position], wanted: p.wanted})
}

// filterParser recognizes a condition that compares one tag with constants.
type filterParser struct {
	env      *expr.Ctx
	position int // of the tag among the columns of the source; -1 until it is known
	wanted   []uint32
}

func (p *filterParser) parse(condition expr.Expr) bool {
	switch e := condition.(type) {
	case *expr.Or:
		return !slices.ContainsFunc(e.Args, func(part expr.Expr) bool { return !p.parse(part) })
	case *expr.In:
		return !e.Negate && expr.Comparison(e.Eq) == expr.EQ &&
			!slices.ContainsFunc(e.List, func(constant expr.Expr) bool { return !p.addAllowedValue(e.X, constant) })
	case *expr.Call:
		return expr.Comparison(e.Func) == expr.EQ && len(e.Args) == 2 && (p.addAllowedValue(e.Args[0], e.Args[1]) || p.addAllowedValue(e.Args[1], e.Args[0]))
	}
	return false
}

// addAllowedValue adds the value of a constant or a parameter, if it is text and is compared with the filter's tag.
func (p *filterParser) addAllowedValue(tag, constant expr.Expr) bool {
	column, ok := tag.(*expr.Column)
	if !ok || column.Typ.Kind != value.Text || constant.Type().Kind != value.Text || p.position >= 0 && p.position != column.Index {
		return false
	}
	var v value.Value
	switch e := constant.(type) {
	case *expr.Const:
		v = e.Value
	case *expr.Param:
		if uint(e.Index) >= uint(len(p.env.Params)) {
			return false
		}
		v = p.env.Params[e.Index]
	default:
		return false
	}
	p.position, p.wanted = column.Index, append(p.wanted, hashTag(v.Str()))
	return true
}

// hashesOf returns the hash of a tag's value for each record. The index keeps the hashes of the tags
// that scans have filtered by, and extends them here. A missing tag has the hash of the empty string.
func (x *index) hashesOf(column uint32) []uint32 {
	hashes := x.hashes[column]
	added := x.records[len(hashes):]
	if len(added) == 0 {
		return hashes
	}
	hashes = slices.Grow(hashes, len(added))
	for i := range added {
		text, _ := added[i].Tags.Get(column)
		hashes = append(hashes, hashTag(text))
	}
	x.hashes[column] = hashes
	x.accountBytes(4 * len(added))
	return hashes
}
