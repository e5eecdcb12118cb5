package planner

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// argument is a value on its way to a parameter.
type argument struct {
	x     expr.Expr
	typ   value.Type // the type of x; for the whole row of a table, its row type
	index int        // the position in the call, or -1 for a default
	param *catalog.Param
	// declared is the type of param, or of its elements if the argument is one of a variadic list.
	declared catalog.DeclaredType
}

// matchArguments returns the arguments of a call in the order of the parameters, with defaults for those
// that it omits.
func (b *binder) matchArguments(c *boundCall) (all []argument, err error) {
	params := c.routine.Inputs()
	if c.routine.Kind == catalog.Procedure {
		params = c.routine.Params
	}
	for i := range max(len(params), len(c.args)) {
		a := argument{index: i, param: &params[min(i, len(params)-1)]}
		if a.declared = a.param.DeclaredType; c.match.Order != nil {
			a.index = c.match.Order[i]
		}
		if c.match.PackFrom >= 0 && i >= c.match.PackFrom {
			a.declared.Type = expr.VariadicElem(a.declared.Type)
			a.declared.Domain, _ = catalog.ElemOID(a.declared.Domain)
		}
		if a.index >= 0 {
			a.x, a.typ = c.args[a.index], c.types[a.index]
		} else if a.x, err = b.parameterDefault(a.param); err != nil {
			return nil, err
		} else {
			a.typ = a.x.Type()
		}
		all = append(all, a)
	}
	return all, nil
}

func (b *binder) parameterDefault(p *catalog.Param) (expr.Expr, error) {
	if b.defining != nil || b.routines.storing {
		return decodeStored(p.Default)
	}
	return b.storedDefault(p.Default)
}

// arrangeArguments returns one value for each input parameter of the called routine, and the actual types
// of its polymorphic types.
func (b *binder) arrangeArguments(c *boundCall) (inputs []expr.Expr, types expr.Polymorphism, _ error) {
	args, err := b.matchArguments(c)
	if err != nil {
		return nil, types, err
	}
	var declared, actual []value.Type
	for _, a := range args {
		declared, actual = append(declared, a.declared.Type), append(actual, a.typ)
	}
	if types, err = expr.Unify(declared, actual); err != nil {
		return nil, types, err
	}
	for _, a := range args {
		x, err := b.passArgument(c, a, types)
		if err != nil {
			return nil, types, err
		}
		if a.param.Mode.IsInput() {
			inputs = append(inputs, x)
		}
	}
	if from := len(c.routine.Inputs()) - 1; c.match.PackFrom >= 0 {
		packed := &expr.ArrayCtor{Elems: slices.Clone(inputs[from:]), Typ: inputs[from].Type().ArrayType()}
		if packed.Typ.OID() == 0 {
			return nil, types, b.errorf(c.Pos(), dberr.UndefinedObject, "could not find array type for data type %s", value.FormatType(inputs[from].Type()))
		}
		inputs = append(inputs[:from], packed)
	}
	b.recordRoutineCall(c, args)
	return inputs, types, nil
}

// passArgument converts an argument to the type of its parameter.
func (b *binder) passArgument(c *boundCall, a argument, types expr.Polymorphism) (expr.Expr, error) {
	to, err := types.Resolve(a.declared.Type)
	if err != nil {
		return nil, err
	}
	at := c.Pos()
	if literal, ok := a.x.(*expr.Const); ok && a.index >= 0 {
		at = b.literalOffset(literal, at)
	}
	b.dependOnRowType(to)
	x := a.x
	if x.Type().Bare() != to {
		if x, err = b.coerce(x, to, expr.Implicit, at); err != nil {
			return nil, err
		}
	}
	if !a.param.Mode.IsInput() || a.declared.Domain == 0 && (to.Kind != value.Record || a.typ.Ref != 0) {
		return x, nil
	}
	return b.withDomainChecks(&catalog.Column{Type: to, Domain: a.declared.Domain}, x)
}
