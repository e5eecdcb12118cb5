package schema

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// prepareType validates a change of a column's type. Without a rewrite, it accepts a type that
// includes all values of the old one, or a shorter text type if the rows turn out to fit. Any other
// type requires copying the rows.
func (b *changeBuilder) prepareType(n *catalog.Collection, a *catalog.Action) error {
	x := *a.SetType
	a.SetType = &x
	col, err := publicColumn(n, x.Column)
	if err != nil {
		return err
	}
	if err := checkType(col.Name, x.Type); err != nil {
		return err
	}
	switch {
	case x.Using != nil && !n.Engine.Has(catalog.Reshapes):
		return dberr.New(dberr.FeatureNotSupported, "values of %q cannot be rewritten: its engine is %s", n.Name, n.Engine)
	case x.Using != nil:
		x.Fits, col.Generated = nil, x.Generated
		for i := range x.Indexes {
			if ix := n.Index(x.Indexes[i].ID); ix != nil {
				ix.Parts, ix.Where = x.Indexes[i].Parts, x.Indexes[i].Where
			}
		}
	case isBinaryCompatible(col.Type, x.Type):
		x.Fits = nil
	case x.Fits != nil && isBinaryCompatible(col.Type, x.Type.Bare()):
		x.Fits = &catalog.Check{ID: b.allocateID(), Name: chooseName(col.Name, "fits", n.HasConstraint), Expr: x.Fits.Expr, State: catalog.WriteOnly}
	default:
		return NeedsRewrite(col)
	}
	return nil
}

// NeedsRewrite returns the error for a type change that needs a rewrite but has no Using
// expression.
func NeedsRewrite(col *catalog.Column) error {
	return dberr.New(dberr.FeatureNotSupported, "type of column %q cannot be changed: its stored values would have to be rewritten", col.Name)
}

// isNarrowingCheck reports whether a check is the temporary constraint that enforces a column's new, shorter
// type.
func isNarrowingCheck(actions []catalog.Action, after *catalog.Collection, check catalog.ID) bool {
	return slices.ContainsFunc(actions, func(a catalog.Action) bool {
		x := a.SetType
		return x != nil && x.Fits != nil && x.Fits.ID == check && after.Column(x.Column) != nil
	})
}

// isBinaryCompatible reports whether every stored value of type from is a valid value of type to without
// conversion, both in rows and in keys.
func isBinaryCompatible(from, to value.Type) bool {
	if from == to {
		return true
	}
	if from.Kind == value.Array || to.Kind == value.Array {
		return from.Kind == to.Kind && from.Elem == to.Elem && from.Ref == to.Ref && widensModifier(from.Elem, from, to)
	}
	if from.Kind == to.Kind {
		return from.Ref == to.Ref && widensModifier(from.Kind, from, to)
	}
	text := func(k value.Kind) bool { return k == value.Text || k == value.Varchar }
	return text(from.Kind) && text(to.Kind) && (to.Typmod() < 0 || from.Typmod() >= 0 && to.Typmod() >= from.Typmod())
}

// widensModifier reports whether the type modifier of to accepts every value that the modifier of from
// accepts.
func widensModifier(k value.Kind, from, to value.Type) bool {
	a, b := from.Typmod(), to.Typmod()
	if a == b {
		return true
	}
	switch k {
	case value.Varchar, value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz, value.Varbit:
		return b < 0 || a >= 0 && b >= a
	case value.Numeric: // The modifier is (precision<<16 | scale) + 4. The scale must not change.
		if b < 0 {
			return true
		}
		if a < 0 {
			return false
		}
		pa, sa := (a-4)>>16, (a-4)&0x7ff
		pb, sb := (b-4)>>16, (b-4)&0x7ff
		return sa == sb && pb >= pa
	}
	return false
}
