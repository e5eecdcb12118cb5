package expr

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// These functions implement casts to user-defined types. Their arguments carry the whole type
// definition, so that a process with an older catalog evaluates them the same way.
const (
	guardFunc   FuncID = 20400 // see Guard
	guardedFunc FuncID = 20401
	// AsComposite relabels a row with the field names and types of a template row of NULLs.
	AsComposite FuncID = 20402
)

// unnamedTable has functions that no statement can call by name.
var unnamedTable = []fn.Def{
	{guardFunc, "as_domain(variadic any) anyelement", "n", nil},
	{guardedFunc, "value() anyelement", "", func(c *Ctx) (value.Value, error) { return c.Stack[c.Guarded], nil }},
	{withOperandFunc, "with_operand(variadic any) anyelement", "nv", nil},
	{operandFunc, "operand() anyelement", "v", func(c *Ctx) (value.Value, error) { return c.Operand, nil }},
	{AsComposite, "as_composite(record, record) record", "", asComposite},
	{demandFunc, "demand(bool, text) bool", "n", requireTrue},
	{demandVisibleFunc, "demand_visible(bool, text) bool", "n", demandVisible},
}

func asComposite(row, like value.Value) value.Value {
	n := value.RecordLen(like)
	fields, vals := make([]value.Field, n), make([]value.Value, n)
	for i, c := range fn.DefinedColumns(like) {
		fields[i], vals[i] = value.Field{Name: c.Name, Type: c.Type}, value.RecordField(row, i)
	}
	return value.NewComposite(fields, vals)
}

// recordPath returns the cast between a composite type and record. A caller that knows the fields of a
// record casts them itself and calls AsComposite, which also accepts other names and types.
func recordPath(from, to value.Type) (path, bool) {
	if to.Ref == 0 {
		return path{relabel: true}, true
	}
	conv := func(c *Ctx, row value.Value) (value.Value, error) { return recordAs(c, row, to) }
	return path{conv: conv, stable: true}, from.Ref == 0
}

// recordAs converts a record whose fields have the names and types of the composite type to. That is
// true of the whole row of a table, which has the type record in an array or in the result of a function.
func recordAs(c *Ctx, row value.Value, to value.Type) (value.Value, error) {
	want, err := c.TextEnv().FieldsOf(to)
	if err != nil {
		return null, err
	}
	have, vals := value.UnpackRecord(row)
	if !slices.EqualFunc(have, want, func(a, b value.Field) bool { return a.Name == b.Name && a.Type.Bare() == b.Type.Bare() }) {
		return null, dberr.New(dberr.CannotCoerce, "cannot cast type record to %s", value.FormatType(to))
	}
	for i, f := range want {
		if f.Type.Mod == 0 || vals[i].IsNull() {
			continue
		}
		if vals[i], err = value.ApplyTypmod(vals[i], f.Type, false); err != nil {
			return null, err
		}
	}
	return value.NewComposite(want, vals), nil
}

// ReadDefined parses a literal of a user-defined type or of an array of one. It returns NULL and no
// error if the value may depend on the session.
func ReadDefined(s string, to value.Type, types value.Types) (out value.Value, err error) {
	for i, env := range probeSettings {
		env.Types = types
		v, err := value.Parse(to, s, &env)
		if to.Kind == value.Enum || to.Elem == value.Enum {
			return v, err
		}
		if err != nil || i > 0 && v != out {
			return null, nil
		}
		out = v
	}
	return out, nil
}

// DefinedTypes calls visit with the OID of each user-defined type, or array of such a type, used in
// e. The types of column references are skipped.
func DefinedTypes(e Expr, visit func(oid uint32)) {
	Walk(e, func(x Expr) bool {
		if _, oid := GuardOf(x); oid != 0 {
			visit(oid)
		}
		if _, column := x.(*Column); !column && x.Type().Ref != 0 {
			visit(x.Type().OID())
		}
		return true
	})
}
