package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// What casts to users' types are made of. All that they need is in their arguments, so that they
// mean the same to a process whose catalog is older.
const (
	guardFunc   FuncID = 20400 // see Guard
	guardedFunc FuncID = 20401
	// AsComposite gives a row the names of another, of NULLs, whose types it has.
	AsComposite FuncID = 20402
)

// unnamedTable has functions that no statement can call by name.
var unnamedTable = []fn.Def{
	{guardFunc, "as_domain(variadic any) anyelement", "n", nil},
	{guardedFunc, "value() anyelement", "", func(c *Ctx) (value.Value, error) { return c.Stack[c.Guarded], nil }},
	{withOperandFunc, "with_operand(variadic any) anyelement", "nv", nil},
	{operandFunc, "operand() anyelement", "v", func(c *Ctx) (value.Value, error) { return c.Operand, nil }},
	{AsComposite, "as_composite(record, record) record", "", asComposite},
	{demandFunc, "demand(bool, text) bool", "n", demand},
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

// recordPath casts between a composite type and record. Whoever knows the fields of a row casts
// them, and calls AsComposite.
func recordPath(from, to value.Type) (path, bool) {
	if to.Ref == 0 {
		return path{relabel: true}, true
	}
	return path{conv: func(*Ctx, value.Value) (value.Value, error) {
		return null, dberr.New(dberr.CannotCoerce, "cannot cast type record to %s", value.FormatType(to))
	}}, from.Ref == 0
}

// ReadDefined reads a literal of a user's type, or of arrays of one. It is NULL, without an error,
// if what it says may depend on the session.
func ReadDefined(s string, to value.Type, types value.Types) (out value.Value, err error) {
	for i, env := range settingsApart {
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

// DefinedTypes calls visit with the OID of each user's type in e, or with that of its arrays.
// Those of columns do not count.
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
