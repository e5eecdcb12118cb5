package index

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Shadowed returns the kind of an index that is searched through a shadow, and nil for any other index.
func Shadowed(x *catalog.Index) kind.Shadowed {
	k, _ := Of(x.Method)
	return kind.ShadowedBy(k, x)
}

// Shadowed returns the index's kind if the index has a shadow instead of entries, and otherwise nil.
func (x *Index) Shadowed() kind.Shadowed { return x.shadowed }

// ShadowParts is like Parts for a Shadowed index, but also lets the kind check the values. ok is
// false if the shadow does not need the row.
func (x *Index) ShadowParts(c *expr.Ctx, r *Row) (vals []value.Value, ok bool, err error) {
	if vals, ok, err = x.Parts(c, r); err != nil || !ok {
		return nil, false, err
	}
	ok, err = x.shadowed.CheckRow(x.Desc, vals)
	return vals, ok && err == nil, err
}

// MayDiffer reports whether a Shadowed index may have other values for two versions of a row, which
// are given as in Row.Set.
func (x *Index) MayDiffer(before, after []value.Value) bool {
	return slices.ContainsFunc(x.inputs, func(at int) bool { return before[at] != after[at] })
}

// inputsOf returns the positions of the columns of c that the parts and the predicate of d use.
func inputsOf(c *catalog.Collection, d *catalog.Index) (inputs []int, err error) {
	used := map[uint32]bool{}
	stored := []*catalog.Expr{d.Where}
	for _, p := range d.Parts {
		used[p.Column], stored = true, append(stored, p.Expr)
	}
	for _, e := range stored {
		if e == nil {
			continue
		}
		x, _, err := expr.Decode(e.Bound)
		if err != nil {
			return nil, err
		}
		expr.Columns(x, func(col *expr.Column) { used[uint32(col.Index)] = true })
	}
	for at := range c.Columns {
		if used[c.Columns[at].ID] {
			inputs = append(inputs, at)
		}
	}
	return inputs, nil
}
