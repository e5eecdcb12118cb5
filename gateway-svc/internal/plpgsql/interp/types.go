package interp

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Type is the type of a variable or a value. It is immutable.
type Type struct {
	value.Type
	// Domain is the OID of the declared domain, or 0. Type is then its base type.
	Domain uint32
	// Fields describes a row. It is nil for other types, and for a record whose fields are not known.
	Fields []value.Field
}

var (
	boolType   = &Type{Type: value.Of(value.Bool)}
	int4Type   = &Type{Type: value.Of(value.Int4)}
	int8Type   = &Type{Type: value.Of(value.Int8)}
	textType   = &Type{Type: value.Of(value.Text)}
	nameType   = &Type{Type: value.Of(value.Name)}
	recordType = &Type{Type: value.Of(value.Record)}
)

// RowType returns the type of an anonymous row with the given fields.
func RowType(fields []value.Field) *Type {
	if fields == nil {
		fields = []value.Field{}
	}
	return &Type{Type: value.Of(value.Record), Fields: fields}
}

// IsRow reports whether t is a composite type or record.
func (t *Type) IsRow() bool { return t.Kind == value.Record }

func (t *Type) isAnyRecord() bool { return t.Kind == value.Record && t.Fields == nil }

// FieldIndex returns the position of a field, or -1.
func (t *Type) FieldIndex(name string) int {
	return slices.IndexFunc(t.Fields, func(f value.Field) bool { return f.Name == name })
}

// castKey identifies a conversion.
type castKey struct {
	environment int
	from, to    value.Type
	domain      uint32
}

// typeKey identifies a result of Host.TypeOf.
type typeKey struct {
	environment int
	t           value.Type
	oid         uint32
}

// maxCached limits each of a Machine's caches, which grow when a routine keeps changing the catalog.
const maxCached = 4096

// TypeOf is Host.TypeOf with a cache, so that equal types usually have the same address.
func (m *Machine) TypeOf(t value.Type, oid uint32) *Type {
	k := typeKey{m.host.Environment(), t, oid}
	known := m.types[k]
	if known == nil {
		if m.types == nil || len(m.types) == maxCached {
			m.types = map[typeKey]*Type{}
		}
		known = m.host.TypeOf(t, oid)
		m.types[k] = known
	}
	return known
}

func (m *Machine) fieldType(f *value.Field) *Type { return m.TypeOf(f.Type, f.OID) }

// convert converts a value as an assignment does.
func (f *frame) convert(v value.Value, from value.Type, to *Type) (_ value.Value, err error) {
	if from.Kind == value.Record && to.Kind == value.Record && (from.Ref != to.Ref || to.Ref == 0) {
		if to.Fields != nil && !v.IsNull() {
			fields, values := value.UnpackRecord(v)
			if v, err = f.buildRow(fields, values, to); err != nil {
				return v, err
			}
		}
		from = to.Type
	}
	if to.Domain == 0 && (from == to.Type || v.IsNull() || to.Mod == 0 && from.Bare() == to.Type) {
		return v, nil
	}
	return f.cast(v, from, to)
}

func (f *frame) cast(v value.Value, from value.Type, to *Type) (_ value.Value, err error) {
	m := f.m
	k := castKey{m.host.Environment(), from, to.Type, to.Domain}
	cast := m.casts[k]
	if cast == nil {
		if cast, err = m.host.Cast(from, to); err != nil {
			return v, err
		}
		if m.casts == nil || len(m.casts) == maxCached {
			m.casts = map[castKey]expr.Func{}
		}
		m.casts[k] = cast
	}
	f.operand[0], m.C.Params = v, f.operand[:]
	v, err = cast(m.C, nil, 0)
	m.C.Params = f.Values
	return v, err
}

// buildRow converts values to the fields of a row type, by position. Missing values become NULL, and
// extra values are ignored.
func (f *frame) buildRow(fields []value.Field, values []value.Value, to *Type) (_ value.Value, err error) {
	out := make([]value.Value, len(to.Fields))
	for i := range to.Fields {
		want := &to.Fields[i]
		from := want.Type
		if i < len(values) {
			out[i], from = values[i], fields[i].Type
		}
		if from != want.Type || want.OID != 0 && want.OID != want.Type.OID() {
			if out[i], err = f.convert(out[i], from, f.m.fieldType(want)); err != nil {
				return value.Value{}, err
			}
		}
	}
	return value.NewComposite(to.Fields, out), nil
}

// checkStructure fails with the given message unless two rows have fields of the same types.
func checkStructure(got, want []value.Field, message string) error {
	for i := range min(len(got), len(want)) {
		if g, w := got[i].Type.Bare(), want[i].Type.Bare(); g != w && !(g.Kind == value.Record && w.Kind == value.Record && (g.Ref == 0 || w.Ref == 0)) {
			return dberr.New(dberr.DatatypeMismatch, "%s", message).WithDetail("Returned type %s does not match expected type %s in column %d.",
				value.FormatType(got[i].Type), value.FormatType(want[i].Type), i+1)
		}
	}
	if len(got) != len(want) {
		return dberr.New(dberr.DatatypeMismatch, "%s", message).
			WithDetail("Number of returned columns (%d) does not match expected column count (%d).", len(got), len(want))
	}
	return nil
}

// textOf returns the text form of a value.
func (f *frame) textOf(v value.Value) string {
	f.m.host.Environment() // The settings that affect the text may have changed.
	return f.m.C.Text(v)
}
