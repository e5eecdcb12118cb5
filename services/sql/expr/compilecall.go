package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// compileCall compiles a function call. Comparisons of a column with a constant have fast paths, because
// they make up most filters.
func (k *compiler) compileCall(e *Call) (Func, error) {
	switch {
	case e.Func == guardFunc:
		return k.compileGuard(e)
	case e.Func == withOperandFunc:
		return k.withOperand(e)
	case e.Func == operandFunc && k.operands == 0:
		return nil, dberr.New(dberr.Internal, "an operand is used outside of its expression")
	case e.Func == guardedFunc && k.guards == 0:
		return nil, dberr.New(dberr.Internal, "VALUE outside of a domain")
	}
	f := Lookup(e.Func)
	if f == nil {
		return nil, dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", e.Func)
	}
	if f.RetSet {
		return nil, dberr.New(dberr.FeatureNotSupported, "set-valued function called in context that cannot accept a set").At(e.Pos)
	}
	if e.Invoke != nil {
		return k.compileInvoke(e)
	}
	if err := checkArgs(f, e.Args); err != nil {
		return nil, err
	}
	impl := f.impl
	if t, ok := impl.(fn.Typed); ok {
		types := make([]value.Type, len(e.Args))
		for i, a := range e.Args {
			types[i] = a.Type()
		}
		impl = t(types, e.Typ)
	}
	if cmp, ok := impl.(compare.Func); ok {
		return k.compileComparison(e, cmp)
	}
	args, err := k.compileList(e.Args)
	if err != nil {
		return nil, err
	}
	switch g := normalizeImpl(impl).(type) {
	case fn.Prepared:
		return callPrepared(g, e, args[0], args[1]), nil
	case fn.F0:
		return func(c *Ctx, _ *value.Batch, _ int) (value.Value, error) { return g(c) }, nil
	case fn.F1:
		return compileCall1(g, args[0], f.Strict), nil
	case fn.F2:
		if con, ok := e.Args[1].(*Const); ok && f.Strict && !con.Value.IsNull() {
			return call2Const(g, args[0], con.Value), nil
		}
		return compileCall2(g, args[0], args[1], f.Strict), nil
	case fn.F3:
		return compileCall3(g, args, f.Strict), nil
	case fn.FN:
		if e.Spread {
			g = spreadVariadic(g, f.ID == formatFunc)
		}
		return compileCallN(g, args, f.Strict), nil
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "function %s is not available here", f.Name).At(e.Pos)
}

func compileCall1(g fn.F1, x Func, strict bool) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || strict && v.IsNull() {
			return null, err
		}
		return g(c, v)
	}
}

func compileCall2(g fn.F2, l, r Func, strict bool) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		x, err := l(c, b, row)
		if err != nil {
			return null, err
		}
		y, err := r(c, b, row)
		if err != nil || strict && (x.IsNull() || y.IsNull()) {
			return null, err
		}
		return g(c, x, y)
	}
}

func call2Const(g fn.F2, l Func, y value.Value) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		x, err := l(c, b, row)
		if err != nil || x.IsNull() {
			return null, err
		}
		return g(c, x, y)
	}
}

func compileCall3(g fn.F3, args []Func, strict bool) Func {
	p, q, r := args[0], args[1], args[2]
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		x, err := p(c, b, row)
		if err != nil {
			return null, err
		}
		y, err := q(c, b, row)
		if err != nil {
			return null, err
		}
		z, err := r(c, b, row)
		if err != nil || strict && (x.IsNull() || y.IsNull() || z.IsNull()) {
			return null, err
		}
		return g(c, x, y, z)
	}
}

// compileCallN passes the arguments on the Ctx's stack, so that a call allocates
// nothing.
func compileCallN(g fn.FN, args []Func, strict bool) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		base := len(c.Stack)
		isNull := false
		for _, f := range args {
			v, err := f(c, b, row)
			if err != nil {
				c.Stack = c.Stack[:base]
				return null, err
			}
			isNull = isNull || v.IsNull()
			c.Stack = append(c.Stack, v)
		}
		if strict && isNull {
			c.Stack = c.Stack[:base]
			return null, nil
		}
		v, err := g(c, c.Stack[base:len(c.Stack):len(c.Stack)])
		c.Stack = c.Stack[:base]
		return v, err
	}
}

// compileComparison compiles a comparison. It first moves a constant on the left to the right.
func (k *compiler) compileComparison(e *Call, cmp compare.Func) (Func, error) {
	l, r := stripRelabel(e.Args[0]), stripRelabel(e.Args[1])
	if isConst(l) && !isConst(r) && cmp.As != compare.ByMoment {
		l, r = r, l
		cmp.Op = cmp.Op.Swapped()
	}
	if con, ok := r.(*Const); ok && con.Value.IsNull() {
		return func(*Ctx, *value.Batch, int) (value.Value, error) { return null, nil }, nil
	}
	if lc, ok := l.(*Column); ok {
		switch rx := r.(type) {
		case *Const:
			if f := columnConst(lc.Index, cmp, rx.Value); f != nil {
				return f, nil
			}
		case *Column:
			if cmp.As == compare.ByInt {
				return columnColumn(lc.Index, rx.Index, cmp), nil
			}
		case *Param:
			if cmp.As == compare.ByInt || cmp.As == compare.ByString {
				return columnParam(lc.Index, rx, cmp), nil
			}
		}
	}
	x, err := k.compile(l)
	if err != nil {
		return nil, err
	}
	y, err := k.compile(r)
	if err != nil {
		return nil, err
	}
	if cmp.As == compare.ByMoment {
		return compileCall2(cmp.Moment, x, y, true), nil
	}
	test := cmp.Test()
	if con, ok := r.(*Const); ok {
		v := con.Value
		return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
			a, err := x(c, b, row)
			if err != nil || a.IsNull() {
				return null, err
			}
			return value.NewBool(test(a, v)), nil
		}, nil
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		a, err := x(c, b, row)
		if err != nil {
			return null, err
		}
		d, err := y(c, b, row)
		if err != nil || a.IsNull() || d.IsNull() {
			return null, err
		}
		return value.NewBool(test(a, d)), nil
	}, nil
}

// stripRelabel removes casts that do not change the representation (varchar to text, int4 to int8),
// because they do not affect a comparison.
func stripRelabel(e Expr) Expr {
	for {
		c, ok := e.(*Cast)
		if !ok || c.To.Mod != 0 || isUnknown(c.X.Type()) {
			return e
		}
		p, ok := castPath(c.X.Type().Bare(), c.To.Bare())
		if !ok || !p.relabel || c.To.Kind == value.Bpchar {
			return e
		}
		e = c.X
	}
}

func isConst(e Expr) bool {
	switch e.(type) {
	case *Const, *Param:
		return true
	}
	return false
}

// columnConst compiles a comparison of column i with v. It returns nil if there is no fast path.
func columnConst(i int, cmp compare.Func, v value.Value) Func {
	if cmp.As == compare.ByInt {
		return columnInt(i, cmp.Op, v.Int())
	}
	test := cmp.Test()
	switch cmp.As {
	case compare.ByFloat, compare.ByString, compare.ByBpchar, compare.ByValue:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			a := b.Cols[i].At(row)
			if a.IsNull() {
				return null, nil
			}
			return value.NewBool(test(a, v)), nil
		}
	}
	return nil
}

func columnInt(i int, op CompareOp, n int64) Func {
	switch op {
	case EQ:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			if col := &b.Cols[i]; !col.IsNull(row) {
				return value.NewBool(col.Fixed()[row] == n), nil
			}
			return null, nil
		}
	case NE:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			if col := &b.Cols[i]; !col.IsNull(row) {
				return value.NewBool(col.Fixed()[row] != n), nil
			}
			return null, nil
		}
	case LT:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			if col := &b.Cols[i]; !col.IsNull(row) {
				return value.NewBool(col.Fixed()[row] < n), nil
			}
			return null, nil
		}
	case LE:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			if col := &b.Cols[i]; !col.IsNull(row) {
				return value.NewBool(col.Fixed()[row] <= n), nil
			}
			return null, nil
		}
	case GT:
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			if col := &b.Cols[i]; !col.IsNull(row) {
				return value.NewBool(col.Fixed()[row] > n), nil
			}
			return null, nil
		}
	}
	return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
		if col := &b.Cols[i]; !col.IsNull(row) {
			return value.NewBool(col.Fixed()[row] >= n), nil
		}
		return null, nil
	}
}

func columnColumn(i, j int, cmp compare.Func) Func {
	op := cmp.Op
	return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
		x, y := &b.Cols[i], &b.Cols[j]
		if x.IsNull(row) || y.IsNull(row) {
			return null, nil
		}
		return value.NewBool(op.Holds(compare.Ints(x.Fixed()[row], y.Fixed()[row]))), nil
	}
}

func columnParam(i int, p *Param, cmp compare.Func) Func {
	get, test := compileParam(p), cmp.Test()
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := get(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		a := b.Cols[i].At(row)
		if a.IsNull() {
			return null, nil
		}
		return value.NewBool(test(a, v)), nil
	}
}

// spreadVariadic passes the elements of the last argument, an array, as separate arguments. A NULL array
// makes the result NULL, or counts as empty if nullIsNone is set.
func spreadVariadic(g fn.FN, nullIsNone bool) fn.FN {
	return func(c *Ctx, args []value.Value) (value.Value, error) {
		n := len(args) - 1
		if args[n].IsNull() {
			if nullIsNone {
				return g(c, args[:n])
			}
			return null, nil
		}
		all := append([]value.Value(nil), args[:n]...)
		return g(c, value.ArrayElems(args[n], all))
	}
}

// checkArgs verifies that the arguments have the representations that the function expects,
// regardless of where the call was built.
func checkArgs(f *Overload, args []Expr) error {
	last := len(f.Args) - 1
	open := f.Variadic && f.Args[last].Kind == value.Any
	if len(args) != len(f.Args) && !(open && len(args) >= last) {
		return dberr.New(dberr.Internal, "function %s called with %d arguments", f.Name, len(args))
	}
	for i, a := range args {
		if t := f.Args[min(i, last)]; !canReadAs(a.Type(), t) {
			return dberr.New(dberr.Internal, "function %s called with %s for %s", f.Name, value.FormatType(a.Type()), value.FormatType(t))
		}
	}
	return nil
}

// canReadAs reports whether values of type t can be read as values of the declared type.
func canReadAs(t, declared value.Type) bool {
	switch declared.Kind {
	case t.Kind:
		return t.Kind != value.Array || t.Elem == declared.Elem || t.Elem == value.Null
	case value.Any, value.AnyElement, value.AnyCompatible, value.AnyNonArray, value.Enum:
		return true
	case value.AnyArray, value.AnyCompatibleArray:
		return t.Kind == value.Array || t.Kind == value.Null
	}
	if t.Kind == value.Null {
		return true
	}
	if t.Kind.IsFixed() && declared.Kind.IsFixed() {
		return isFloat(t.Kind) == isFloat(declared.Kind)
	}
	return isString(t.Kind) && isString(declared.Kind)
}

func isFloat(k value.Kind) bool { return k == value.Float4 || k == value.Float8 }

// callPrepared compiles a call of a prepared implementation.
func callPrepared(p fn.Prepared, e *Call, x, pattern Func) Func {
	if con, ok := e.Args[1].(*Const); ok && !con.Value.IsNull() {
		if pred, err := p.Prepare(con.Value); err == nil {
			return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
				v, err := x(c, b, row)
				if err != nil || v.IsNull() {
					return null, err
				}
				ok, err := pred(v.Str())
				return value.NewBool(ok), err
			}
		}
	}
	return compileCall2(func(_ *Ctx, a, b value.Value) (value.Value, error) {
		ok, err := p.Match(a, b)
		return value.NewBool(ok), err
	}, x, pattern, true)
}
