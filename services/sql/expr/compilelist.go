package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/array"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/value"
)

// hashedFrom is the minimum length at which a constant IN list is turned into a hash table.
const hashedFrom = 9

// compileIn compiles X IN (list). If no element matches and the list contains a NULL, the result is NULL.
func (k *compiler) compileIn(e *In) (Func, error) {
	f := Lookup(e.Eq)
	if f == nil || len(f.Args) != 2 || !canReadAs(e.X.Type(), f.Args[0]) {
		return nil, dberr.New(dberr.Internal, "IN by function %d", e.Eq)
	}
	if err := checkOperandTypes("IN", e.List, f.Args[1]); err != nil {
		return nil, err
	}
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	if f := k.inConst(e, x); f != nil {
		return f, nil
	}
	list, err := k.compileList(e.List)
	if err != nil {
		return nil, err
	}
	eq, err := k.binaryFunc(e.Eq)
	if err != nil {
		return nil, err
	}
	found, missing := value.NewBool(!e.Negate), value.NewBool(e.Negate)
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		out := missing
		for _, f := range list {
			y, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			same, err := eq(c, v, y)
			if err != nil {
				return null, err
			}
			if same.IsNull() {
				out = null
			} else if same.Bool() {
				return found, nil
			}
		}
		return out, nil
	}, nil
}

// inConst compiles IN with a list of constants. It returns nil if this fast path does not apply.
func (k *compiler) inConst(e *In, x Func) Func {
	f := Lookup(e.Eq)
	if f == nil {
		return nil
	}
	cmp, ok := f.impl.(compare.Func)
	if !ok || cmp.Op != EQ || cmp.As == compare.ByMoment {
		return nil
	}
	found, missing := value.NewBool(!e.Negate), value.NewBool(e.Negate)
	var list []value.Value
	for _, l := range e.List {
		c, ok := l.(*Const)
		if !ok {
			return nil
		}
		if c.Value.IsNull() {
			missing = null
		} else {
			list = append(list, c.Value)
		}
	}
	var has func(v value.Value) bool
	switch {
	case len(list) < hashedFrom:
		test := cmp.Test()
		has = func(v value.Value) bool {
			for i := range list {
				if test(v, list[i]) {
					return true
				}
			}
			return false
		}
	case cmp.As == compare.ByInt:
		set := make(map[int64]struct{}, len(list))
		for _, v := range list {
			set[v.Int()] = struct{}{}
		}
		has = func(v value.Value) bool { _, ok := set[v.Int()]; return ok }
	case cmp.As == compare.ByString:
		set := make(map[string]struct{}, len(list))
		for _, v := range list {
			set[v.Str()] = struct{}{}
		}
		has = func(v value.Value) bool { _, ok := set[v.Str()]; return ok }
	default:
		// value.Hash is consistent with value.Equal only for values of the same representation.
		// float4 and float8 have the same representation.
		test := cmp.Test()
		set := make(map[uint64][]value.Value, len(list))
		for _, v := range list {
			h := value.Hash(0, v)
			set[h] = append(set[h], v)
		}
		if cmp.As == compare.ByFloat && f.Args[0] != f.Args[1] {
			return nil
		}
		has = func(v value.Value) bool {
			for _, y := range set[value.Hash(0, v)] {
				if test(v, y) {
					return true
				}
			}
			return false
		}
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		if has(v) {
			return found, nil
		}
		return missing, nil
	}
}

// compileQuantified compiles X op ANY|ALL (array).
func (k *compiler) compileQuantified(e *Quantified) (Func, error) {
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	array, err := k.compile(e.Array)
	if err != nil {
		return nil, err
	}
	if e.Array.Type().Kind != value.Array {
		return nil, dberr.New(dberr.WrongObjectType, "op ANY/ALL (array) requires array on right side").At(e.Pos)
	}
	op, err := k.checkedBinaryFunc(e.Op, e.X.Type(), e.Array.Type().ElemType())
	if err != nil {
		return nil, err
	}
	// ANY stops at the first true result and is false for an empty array. ALL stops at the first
	// false result and is true for an empty array.
	decide := !e.All
	if con, ok := e.Array.(*Const); ok && !con.Value.IsNull() {
		list := &In{X: e.X, Eq: e.Op}
		elem := con.Typ.ElemType()
		for _, v := range value.ArrayElems(con.Value, nil) {
			list.List = append(list.List, &Const{Value: v, Typ: elem})
		}
		if Comparison(e.Op) == EQ && !e.All {
			if f := k.inConst(list, x); f != nil && len(list.List) > 0 {
				return f, nil
			}
		}
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil {
			return null, err
		}
		a, err := array(c, b, row)
		if err != nil || a.IsNull() {
			return null, err
		}
		out := value.NewBool(!decide)
		base := len(c.Stack)
		c.Stack = value.ArrayElems(a, c.Stack)
		elems := c.Stack[base:]
		defer func() { c.Stack = c.Stack[:base] }()
		for i := range elems {
			r, err := op(c, v, elems[i])
			if err != nil {
				return null, err
			}
			if r.IsNull() {
				out = null
			} else if r.Bool() == decide {
				return r, nil
			}
		}
		return out, nil
	}, nil
}

func (k *compiler) arrayCtor(e *ArrayCtor) (Func, error) {
	part := e.Typ.ElemType()
	if e.Nested {
		part = e.Typ
	}
	if e.Typ.Kind != value.Array {
		return nil, dberr.New(dberr.Internal, "ARRAY of type %s", value.FormatType(e.Typ))
	}
	if err := checkOperandTypes("ARRAY", e.Elems, part); err != nil {
		return nil, err
	}
	elems, err := k.compileList(e.Elems)
	if err != nil {
		return nil, err
	}
	elem, nested := e.Typ.ElemType(), e.Nested
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		base := len(c.Stack)
		defer func() { c.Stack = c.Stack[:base] }()
		for _, f := range elems {
			v, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			c.Stack = append(c.Stack, v)
		}
		if nested {
			return array.Nest(elem, c.Stack[base:])
		}
		return value.NewArray(elem, c.Stack[base:]), nil
	}, nil
}

func (k *compiler) rowCtor(e *RowCtor) (Func, error) {
	fields, err := k.compileList(e.Fields)
	if err != nil {
		return nil, err
	}
	types := make([]value.Type, len(e.Fields))
	for i, f := range e.Fields {
		types[i] = f.Type()
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		base := len(c.Stack)
		defer func() { c.Stack = c.Stack[:base] }()
		for _, f := range fields {
			v, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			c.Stack = append(c.Stack, v)
		}
		if e.Names != nil {
			return value.NewNamedRecord(e.Names, types, c.Stack[base:]), nil
		}
		return value.NewRecord(types, c.Stack[base:]), nil
	}, nil
}

func (k *compiler) compileField(e *Field) (Func, error) {
	if e.X.Type().Kind != value.Record {
		return nil, dberr.New(dberr.WrongObjectType, "column notation applied to type %s, which is not a composite type", value.FormatType(e.X.Type()))
	}
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	i, want, named := e.Index, e.Typ, e.X.Type().Ref != 0
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		if i >= value.RecordLen(v) {
			return null, dberr.New(dberr.DatatypeMismatch, "record has no field %d", i+1)
		}
		// A function that the statement calls may have altered the type after the statement was planned.
		field := value.RecordField(v, i)
		if got := value.Of(field.Kind()); named && got.Kind != want.Kind && !field.IsNull() && (got.Category() != 'S' || want.Category() != 'S') {
			return null, dberr.New(dberr.DatatypeMismatch, "attribute %d has wrong type", i+1).
				WithDetail("Table has type %s, but query expects %s.", value.FormatType(value.RecordFieldType(v, i)), value.FormatType(want))
		}
		return field, nil
	}, nil
}
