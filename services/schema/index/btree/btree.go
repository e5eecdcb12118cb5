// Package btree implements the index that keeps rows ordered by their key columns (parts), as
// PostgreSQL's btree does. It finds rows by equality on the leading parts and a range on the next
// part, and returns them in index order, forwards or backwards.
//
// An entry's key consists of the parts, encoded by value.AppendKey, followed by the row's vshard
// and primary key.
package btree

import (
	"bytes"
	_ "embed"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Kind implements kind.Kind for btree indexes.
type Kind struct{}

var _ kind.Covering = Kind{}

// names includes "hash", because a btree serves every query that a hash index serves.
var names = []string{"btree", "hash"}

// Names returns the names of the access method.
func (Kind) Names() []string { return names }

//go:embed pg_catalog.txt
var rows string

// Catalog returns the same pg_catalog rows as PostgreSQL 15 has.
func (Kind) Catalog() string { return rows }

// classes lists the accepted operator classes. All of them use the type's only ordering.
var classes = []string{
	"text_pattern_ops", "varchar_pattern_ops", "text_ops", "varchar_ops", "int4_ops", "int8_ops", "int2_ops", "numeric_ops",
	"timestamp_ops", "timestamptz_ops", "date_ops", "uuid_ops", "bool_ops", "float8_ops", "jsonb_ops",
}

// Define rejects types that have no ordering. It discards Options, because PostgreSQL's storage
// parameters have no effect here.
func (Kind) Define(x *catalog.Index) error {
	x.Options = nil
	for i := range x.Parts {
		p := &x.Parts[i]
		if p.Class != "" && !slices.Contains(classes, p.Class) {
			return dberr.New(dberr.FeatureNotSupported, "operator class \"%s\" is not supported", p.Class)
		}
		switch {
		case !strings.HasSuffix(p.Class, "_pattern_ops"):
			p.Class = "" // Index definitions omit a default class.
		case p.Type.Category() != 'S':
			return dberr.New(dberr.DatatypeMismatch, "operator class \"%s\" does not accept data type %s", p.Class, value.FormatType(p.Type))
		}
		if !value.Orderable(p.Type) {
			return dberr.New(dberr.UndefinedObject, "data type %s has no default operator class for access method \"btree\"", value.FormatType(p.Type)).
				WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
		}
	}
	return nil
}

// Match uses equality conditions on leading parts, followed by a range on the next part.
func (Kind) Match(x *catalog.Index, q *kind.Query) (kind.Access, bool) {
	var a kind.Access
	for a.Equal < len(x.Parts) && q.Conds[a.Equal].Equal {
		a.Equal++
	}
	if a.Equal < len(x.Parts) {
		a.Lower, a.Upper = q.Conds[a.Equal].Lower, q.Conds[a.Equal].Upper
	}
	if q.Order == nil {
		return a, a.Equal > 0 || a.Lower || a.Upper
	}
	var ok bool
	a.Reverse, ok = matchOrder(x.Parts, a.Equal, q.Order)
	return a, ok
}

// matchOrder reports whether the index, with its first equal parts fixed, yields the wanted order or its
// reverse.
func matchOrder(parts []catalog.IndexPart, equal int, keys []kind.Order) (reverse, ok bool) {
	for i, k := range keys {
		if k.Part != equal+i {
			return false, false
		}
		p := &parts[k.Part]
		back := k.Desc != p.Desc
		if i > 0 && back != reverse || !k.NotNull && (k.NullsFirst != p.NullsFirst) != back {
			return false, false
		}
		reverse = back
	}
	return reverse, true
}

// Entry builds the entry's key from the parts.
func (Kind) Entry(dst []byte, x *catalog.Index, r *kind.Row) (key, val []byte) {
	for i, v := range r.Parts {
		dst = value.AppendKey(dst, v, x.Parts[i].Desc, x.Parts[i].NullsFirst)
	}
	return r.AppendPlace(dst), r.Key
}

// DecodeParts is the inverse of Entry.
func (Kind) DecodeParts(dst []value.Value, x *catalog.Index, key []byte) (err error) {
	for i := 0; err == nil && i < len(dst); i++ {
		dst[i], key, err = value.DecodeKey(x.Parts[i].Type, key, x.Parts[i].Desc, x.Parts[i].NullsFirst)
	}
	return err
}

// Span converts a range of values to a span of encoded entry keys.
func (Kind) Span(x *catalog.Index, r *kind.Range) (s plan.Span, none bool) {
	var p []byte
	for i, v := range r.Equal {
		p = value.AppendKey(p, v, x.Parts[i].Desc, x.Parts[i].NullsFirst)
	}
	if r.Bounded {
		return rangeSpan(p, &x.Parts[len(r.Equal)], r.Lower, r.Upper)
	}
	if len(p) > 0 {
		s = plan.Span{Lower: p, Upper: value.PrefixEnd(p)}
	}
	return s, false
}

// rangeSpan returns the span of a range under the key prefix p. The span excludes NULLs.
func rangeSpan(p []byte, part *catalog.IndexPart, low, high kind.Bound) (s plan.Span, none bool) {
	enc := func(v value.Value) []byte {
		return value.AppendKey(slices.Clone(p), v, part.Desc, part.NullsFirst)
	}
	if part.Desc {
		low, high = high, low
	}
	switch {
	case !low.Value.IsNull() && low.Inclusive:
		s.Lower = enc(low.Value)
	case !low.Value.IsNull():
		s.Lower = value.PrefixEnd(enc(low.Value))
	case part.NullsFirst:
		s.Lower = value.PrefixEnd(enc(value.Value{}))
	default:
		s.Lower = p
	}
	switch {
	case !high.Value.IsNull() && high.Inclusive:
		s.Upper = value.PrefixEnd(enc(high.Value))
	case !high.Value.IsNull():
		s.Upper = enc(high.Value)
	case !part.NullsFirst:
		s.Upper = enc(value.Value{})
	case len(p) > 0:
		s.Upper = value.PrefixEnd(p)
	}
	return s, len(s.Upper) > 0 && bytes.Compare(s.Lower, s.Upper) >= 0
}
