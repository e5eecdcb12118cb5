package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

func isPolymorphic(t value.Type) bool {
	switch t.Kind {
	case value.AnyElement, value.AnyArray, value.AnyNonArray, value.AnyCompatible, value.AnyCompatibleArray, value.AnyCompatibleNonArray, value.Enum:
		return t.Ref == 0
	}
	return false
}

// binding holds the actual types of the polymorphic types in one call. Kind Null means unresolved.
type binding struct {
	elem       value.Type // anyelement, and the element of anyarray
	compatible value.Type
}

// elementOf returns the element type of an array, an int2vector or an oidvector.
func elementOf(t value.Type) (value.Type, bool) {
	switch t.Kind {
	case value.Array:
		return t.ElemType(), true
	case value.Int2Vector:
		return value.Of(value.Int2), true
	case value.OIDVector:
		return value.Of(value.OID), true
	}
	return value.Type{}, false
}

// unifyPolymorphic resolves the polymorphic types in declared from the actual argument types. Arguments
// declared as anyelement or anyarray must all have the same element type. Arguments declared as
// anycompatible or anycompatiblearray must be castable to a common type.
func unifyPolymorphic(declared, actual []value.Type) (binding, error) {
	var b binding
	var common []value.Type
	sawCompatible, nonArray := false, false
	for i, d := range declared {
		a := actual[i]
		switch d.Kind {
		case value.AnyElement, value.AnyNonArray, value.Enum:
			if !isPolymorphic(d) || isUnknown(a) {
				continue
			}
			if b.elem.Kind != value.Null && b.elem != a {
				return b, dberr.New(dberr.DatatypeMismatch, "arguments declared \"anyelement\" are not all alike").
					WithDetail("%s versus %s", value.FormatType(b.elem), value.FormatType(a))
			}
			b.elem = a
			nonArray = nonArray || d.Kind == value.AnyNonArray
			if d.Kind == value.Enum && a.Kind != value.Enum {
				return b, dberr.New(dberr.DatatypeMismatch, "type matched to anyenum is not an enum type: %s", value.FormatType(a))
			}
		case value.AnyArray:
			if isUnknown(a) {
				continue
			}
			if a.Kind == value.AnyArray {
				continue
			}
			e, ok := elementOf(a)
			if !ok {
				return b, dberr.New(dberr.DatatypeMismatch, "argument declared anyarray is not an array but type %s", value.FormatType(a))
			}
			if b.elem.Kind != value.Null && b.elem != e {
				return b, dberr.New(dberr.DatatypeMismatch, "argument declared anyarray is not consistent with argument declared anyelement").
					WithDetail("%s versus %s", value.FormatType(a), value.FormatType(b.elem))
			}
			b.elem = e
		case value.AnyCompatible, value.AnyCompatibleNonArray:
			sawCompatible = true
			if !isUnknown(a) {
				common = append(common, a)
			}
		case value.AnyCompatibleArray:
			sawCompatible = true
			if isUnknown(a) {
				continue
			}
			e, ok := elementOf(a)
			if !ok {
				return b, dberr.New(dberr.DatatypeMismatch, "argument declared anycompatiblearray is not an array but type %s", value.FormatType(a))
			}
			common = append(common, e)
		}
	}
	if _, isArray := elementOf(b.elem); nonArray && isArray {
		return b, dberr.New(dberr.DatatypeMismatch, "type matched to anynonarray is an array type: %s", value.FormatType(b.elem))
	}
	if sawCompatible {
		b.compatible = value.Of(value.Text)
		if len(common) > 0 {
			t, err := CommonType("", common)
			if err != nil {
				return b, dberr.New(dberr.DatatypeMismatch, "arguments of anycompatible family cannot be cast to a common type")
			}
			b.compatible = t
			for _, a := range common {
				if !CanCast(a, t, Implicit) {
					return b, dberr.New(dberr.DatatypeMismatch, "arguments of anycompatible family cannot be cast to a common type")
				}
			}
			if t.Kind == value.Array {
				for _, d := range declared {
					if d.Kind == value.AnyCompatibleNonArray {
						return b, dberr.New(dberr.DatatypeMismatch, "type matched to anycompatiblenonarray is an array type: %s", value.FormatType(t))
					}
					if d.Kind == value.AnyCompatibleArray {
						return b, dberr.New(dberr.DatatypeMismatch, "could not find array type for data type %s", value.FormatType(t))
					}
				}
			}
		}
	}
	return b, nil
}

// resolveType returns the type that t resolves to in this call, or t itself if it is not polymorphic.
func (b *binding) resolveType(t value.Type) (value.Type, error) {
	if !isPolymorphic(t) {
		return t, nil
	}
	switch t.Kind {
	case value.AnyCompatible, value.AnyCompatibleNonArray:
		return b.compatible, nil
	case value.AnyCompatibleArray:
		return b.compatible.ArrayType(), nil
	}
	if b.elem.Kind == value.Null {
		return t, dberr.New(dberr.DatatypeMismatch, "could not determine polymorphic type because input has type unknown")
	}
	if t.Kind == value.AnyArray {
		if b.elem.Kind == value.Array { // There are no arrays of arrays, only more dimensions.
			return b.elem, nil
		}
		return b.elem.ArrayType(), nil
	}
	return b.elem, nil
}
