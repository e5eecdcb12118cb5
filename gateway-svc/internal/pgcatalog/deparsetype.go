package pgcatalog

import (
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func hasDefined(e expr.Expr) (has bool) {
	expr.DefinedTypes(e, func(uint32) { has = true })
	return has
}

// env returns an environment that can resolve enum labels, or nil if there is no catalog.
func (d *deparser) env() *value.Env {
	if o, ok := d.names.(*Objects); ok {
		return &value.Env{ExtraFloatDigits: 1, Types: o.snap}
	}
	return nil
}

// ofUserType renders the expressions that are specific to user-defined types. It returns false for
// all others.
func (d *deparser) ofUserType(e expr.Expr) bool {
	switch e := e.(type) {
	case *expr.Column:
		if d.table.ID != 0 { // an ID of 0 means a domain constraint
			return false
		}
		d.b.WriteString("VALUE")
		return true
	case *expr.Field:
		fields, err := d.env().FieldsOf(e.X.Type())
		if err == nil {
			d.writeEnclosed("(", e.X, ")."+expr.QuoteIdent(fields[e.Index].Name))
		}
		return err == nil
	case *expr.Call:
		if x, oid := expr.GuardOf(e); x != nil && d.names != nil {
			d.writeEnclosed("(", x, ")::"+d.names.RegName(value.Regtype, oid))
			return true
		}
		if expr.IsWithOperand(e) { // Its expansion would evaluate the operand several times.
			d.unknown = true
			return true
		}
		if e.Func == expr.AsComposite {
			d.writeEnclosed("", e.Args[0], "::"+d.typeName(e.Typ))
			return true
		}
	}
	return false
}

func (d *deparser) writeEnclosed(before string, e expr.Expr, after string) {
	d.b.WriteString(before)
	d.writeExpr(e, nil)
	d.b.WriteString(after)
}

// arrayAsList turns the constant array of an ANY into an ARRAY[...] list. A dump turns an IN list
// into such an array, and this keeps the text the same after a restore.
func arrayAsList(e expr.Expr) expr.Expr {
	k, ok := e.(*expr.Const)
	if !ok || k.Value.IsNull() || len(value.ArrayDims(k.Value)) != 1 {
		return e
	}
	list := &expr.ArrayCtor{}
	for _, v := range value.ArrayElems(k.Value, nil) {
		list.Elems = append(list.Elems, &expr.Const{Value: v, Typ: k.Typ.ElemType()})
	}
	return list
}
