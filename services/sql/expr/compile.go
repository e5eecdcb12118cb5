package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// MaxDepth is how deep expressions may nest. AND and OR count once however many
// arguments they have.
const MaxDepth = 10_000

func tooDeep() error {
	return dberr.New(dberr.StatementTooComplex, "stack depth limit exceeded").
		WithHint("Expressions may nest %d levels deep.", MaxDepth)
}

// Func evaluates a compiled expression over one row of a batch. b may be nil if the expression
// contains no Column.
type Func func(c *Ctx, b *value.Batch, row int) (value.Value, error)

// Compile turns e into a closure. The closure is safe for concurrent use if each goroutine passes
// its own non-nil Ctx.
func Compile(e Expr) (Func, error) {
	return (&compiler{}).compile(e)
}

// CompileAll compiles each of es.
func CompileAll(es []Expr) ([]Func, error) {
	fs := make([]Func, len(es))
	for i, e := range es {
		f, err := Compile(e)
		if err != nil {
			return nil, err
		}
		fs[i] = f
	}
	return fs, nil
}

type compiler struct {
	depth  int
	guards int // number of enclosing domain guards
	// operands counts the WithOperand calls around the expression that is being compiled.
	operands int
}

var (
	null     = value.Value{}
	trueVal  = value.NewBool(true)
	falseVal = value.NewBool(false)
)

func (k *compiler) compile(e Expr) (Func, error) {
	k.depth++
	defer func() { k.depth-- }()
	if k.depth > MaxDepth {
		return nil, tooDeep()
	}
	switch e := e.(type) {
	case *Const:
		v := e.Value
		return func(*Ctx, *value.Batch, int) (value.Value, error) { return v, nil }, nil
	case *Column:
		i := e.Index
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) { return b.Cols[i].At(row), nil }, nil
	case *Param:
		return compileParam(e), nil
	case *OuterRef:
		return outerRef(e), nil
	case *Call:
		return k.compileCall(e)
	case *And:
		return k.compileAndOr(e.Args, false)
	case *Or:
		return k.compileAndOr(e.Args, true)
	case *Not:
		return k.compileNot(e)
	case *IsNull:
		return k.isNull(e)
	case *IsBool:
		return k.isBool(e)
	case *IsDistinct:
		return k.isDistinct(e)
	case *Case:
		return k.caseOf(e)
	case *Cast:
		return k.compileCast(e)
	case *In:
		return k.compileIn(e)
	case *Quantified:
		return k.compileQuantified(e)
	case *Coalesce:
		return k.compileCoalesce(e)
	case *MinMax:
		return k.minMax(e)
	case *ArrayCtor:
		return k.arrayCtor(e)
	case *RowCtor:
		return k.rowCtor(e)
	case *Field:
		return k.compileField(e)
	case *Subscript:
		return k.compileSubscript(e)
	case *Subquery:
		return k.compileSubquery(e)
	}
	return nil, dberr.New(dberr.Internal, "expression %T cannot be compiled", e)
}

func (k *compiler) compileList(es []Expr) ([]Func, error) {
	fs := make([]Func, len(es))
	for i, e := range es {
		f, err := k.compile(e)
		if err != nil {
			return nil, err
		}
		fs[i] = f
	}
	return fs, nil
}

func compileParam(e *Param) Func {
	i := e.Index
	return func(c *Ctx, _ *value.Batch, _ int) (value.Value, error) {
		if i >= len(c.Params) {
			return null, dberr.New(dberr.UndefinedParameter, "there is no parameter $%d", i+1)
		}
		return c.Params[i], nil
	}
}

func outerRef(e *OuterRef) Func {
	depth, i := e.Depth, e.Index
	return func(c *Ctx, _ *value.Batch, _ int) (value.Value, error) {
		at := len(c.Outer) - depth
		if at < 0 || at >= len(c.Outer) || i >= len(c.Outer[at]) {
			return null, dberr.New(dberr.Internal, "no outer row at depth %d with column %d", depth, i)
		}
		return c.Outer[at][i], nil
	}
}

// compileAndOr compiles AND if decide is false, or OR if decide is true. decide is the argument value that
// determines the result.
func (k *compiler) compileAndOr(args []Expr, decide bool) (Func, error) {
	fs, err := k.compileList(args)
	if err != nil {
		return nil, err
	}
	decided, passed := value.NewBool(decide), value.NewBool(!decide)
	if len(fs) == 2 {
		l, r := fs[0], fs[1]
		return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
			x, err := l(c, b, row)
			if err != nil || !x.IsNull() && x.Bool() == decide {
				return x, err
			}
			y, err := r(c, b, row)
			if err != nil || y.IsNull() || y.Bool() == decide {
				return y, err
			}
			return x, nil
		}, nil
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		out := passed
		for _, f := range fs {
			x, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			if x.IsNull() {
				out = null
			} else if x.Bool() == decide {
				return decided, nil
			}
		}
		return out, nil
	}, nil
}

func (k *compiler) compileNot(e *Not) (Func, error) {
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		return value.NewBool(!v.Bool()), nil
	}, nil
}

func (k *compiler) isNull(e *IsNull) (Func, error) {
	negate := e.Negate
	if col, ok := e.X.(*Column); ok && col.Typ.Kind != value.Record {
		i := col.Index
		return func(_ *Ctx, b *value.Batch, row int) (value.Value, error) {
			return value.NewBool(b.Cols[i].IsNull(row) != negate), nil
		}, nil
	}
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil {
			return null, err
		}
		if v.Kind() == value.Record {
			// IS NULL is true for a row if all its fields are NULL. IS NOT NULL is true if no field is
			// NULL.
			for i := range value.RecordLen(v) {
				if value.RecordField(v, i).IsNull() == negate {
					return falseVal, nil
				}
			}
			return trueVal, nil
		}
		return value.NewBool(v.IsNull() != negate), nil
	}, nil
}

func (k *compiler) isBool(e *IsBool) (Func, error) {
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	want, negate := e.Want, e.Negate
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil {
			return null, err
		}
		same := v.IsNull() == want.IsNull() && (v.IsNull() || v.Bool() == want.Bool())
		return value.NewBool(same != negate), nil
	}, nil
}

func (k *compiler) isDistinct(e *IsDistinct) (Func, error) {
	l, err := k.compile(e.L)
	if err != nil {
		return nil, err
	}
	r, err := k.compile(e.R)
	if err != nil {
		return nil, err
	}
	eq, err := k.checkedBinaryFunc(e.Eq, e.L.Type(), e.R.Type())
	if err != nil {
		return nil, err
	}
	negate := e.Negate
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		x, err := l(c, b, row)
		if err != nil {
			return null, err
		}
		y, err := r(c, b, row)
		if err != nil {
			return null, err
		}
		distinct := x.IsNull() != y.IsNull()
		if !distinct && !x.IsNull() {
			same, err := eq(c, x, y)
			if err != nil {
				return null, err
			}
			distinct = !same.IsTrue()
		}
		return value.NewBool(distinct != negate), nil
	}, nil
}

// checkedBinaryFunc is like binaryFunc, but first checks that the function accepts operands of types l and r.
func (k *compiler) checkedBinaryFunc(id FuncID, l, r value.Type) (fn.F2, error) {
	f := Lookup(id)
	if f == nil || len(f.Args) != 2 {
		return nil, dberr.New(dberr.Internal, "no operator function %d", id)
	}
	if !canReadAs(l, f.Args[0]) || !canReadAs(r, f.Args[1]) {
		return nil, dberr.New(dberr.Internal, "operator %s called with %s and %s", f.Name, value.FormatType(l), value.FormatType(r))
	}
	return k.binaryFunc(id)
}

// checkOperandTypes checks that every expression in parts has the representation of type t.
func checkOperandTypes(what string, parts []Expr, t value.Type) error {
	for _, p := range parts {
		if c, ok := p.(*Const); ok && c.Value.IsNull() {
			continue
		}
		if !canReadAs(p.Type(), t) {
			return dberr.New(dberr.Internal, "%s of type %s has an operand of type %s", what, value.FormatType(t), value.FormatType(p.Type()))
		}
	}
	return nil
}

// binaryFunc returns a two-argument overload as a function that also handles strictness.
func (k *compiler) binaryFunc(id FuncID) (fn.F2, error) {
	f := Lookup(id)
	if f == nil || len(f.Args) != 2 {
		return nil, dberr.New(dberr.Internal, "no operator function %d", id)
	}
	switch g := normalizeImpl(f.impl).(type) {
	case compare.Func:
		if g.As == compare.ByMoment {
			return makeStrict2(g.Moment), nil
		}
		test := g.Test()
		return func(_ *Ctx, a, b value.Value) (value.Value, error) {
			if a.IsNull() || b.IsNull() {
				return null, nil
			}
			return value.NewBool(test(a, b)), nil
		}, nil
	case fn.Prepared:
		return makeStrict2(func(_ *Ctx, a, b value.Value) (value.Value, error) {
			ok, err := g.Match(a, b)
			return value.NewBool(ok), err
		}), nil
	case fn.F2:
		if f.Strict {
			return makeStrict2(g), nil
		}
		return g, nil
	}
	call, err := f.sliceCaller(f.Args, f.Ret)
	if err != nil {
		return nil, err
	}
	return func(c *Ctx, a, b value.Value) (value.Value, error) { return call(c, []value.Value{a, b}) }, nil
}

func makeStrict2(f fn.F2) fn.F2 {
	return func(c *Ctx, a, b value.Value) (value.Value, error) {
		if a.IsNull() || b.IsNull() {
			return null, nil
		}
		return f(c, a, b)
	}
}

func (k *compiler) caseOf(e *Case) (Func, error) {
	for _, w := range e.Whens {
		if err := checkOperandTypes("CASE", []Expr{w.Then}, e.Typ); err != nil {
			return nil, err
		}
	}
	if e.Else != nil {
		if err := checkOperandTypes("CASE", []Expr{e.Else}, e.Typ); err != nil {
			return nil, err
		}
	}
	type branch struct{ cond, then Func }
	branches := make([]branch, len(e.Whens))
	for i, w := range e.Whens {
		var err error
		if branches[i].cond, err = k.compile(w.Cond); err != nil {
			return nil, err
		}
		if branches[i].then, err = k.compile(w.Then); err != nil {
			return nil, err
		}
	}
	var other Func
	if e.Else != nil {
		var err error
		if other, err = k.compile(e.Else); err != nil {
			return nil, err
		}
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		for i := range branches {
			v, err := branches[i].cond(c, b, row)
			if err != nil {
				return null, err
			}
			if v.IsTrue() {
				return branches[i].then(c, b, row)
			}
		}
		if other != nil {
			return other(c, b, row)
		}
		return null, nil
	}, nil
}

func (k *compiler) compileCoalesce(e *Coalesce) (Func, error) {
	if err := checkOperandTypes("COALESCE", e.Args, e.Typ); err != nil {
		return nil, err
	}
	fs, err := k.compileList(e.Args)
	if err != nil {
		return nil, err
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		for _, f := range fs {
			v, err := f(c, b, row)
			if err != nil || !v.IsNull() {
				return v, err
			}
		}
		return null, nil
	}, nil
}

func (k *compiler) minMax(e *MinMax) (Func, error) {
	if err := checkOperandTypes("GREATEST", e.Args, e.Typ); err != nil {
		return nil, err
	}
	fs, err := k.compileList(e.Args)
	if err != nil {
		return nil, err
	}
	greatest, order := e.Greatest, compare.Order(e.Typ)
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		best := null
		for _, f := range fs {
			v, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			if v.IsNull() {
				continue
			}
			if best.IsNull() {
				best = v
			} else if o := order(v, best); o > 0 && greatest || o < 0 && !greatest {
				best = v
			}
		}
		return best, nil
	}, nil
}
