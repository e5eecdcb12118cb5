package expr

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Fold replaces immutable calls and casts of constants with their values. A subexpression that
// fails is left unchanged, so that the error is raised only if it is evaluated.
func Fold(e Expr) (Expr, error) {
	e, _, err := foldConstants(nil, e)
	return e, err
}

// FoldAndMeasure is Fold that also returns how many bytes of constants it has added.
func FoldAndMeasure(e Expr) (_ Expr, added int, _ error) { return foldConstants(nil, e) }

// maxFolded is how many bytes of constants Fold adds to one expression. It leaves the remaining
// parts to the execution, which has a memory limit.
const maxFolded = 16 << 20

// FoldStable is like Fold, but for a single execution. It also replaces parameters, stable
// functions such as now() and current_user, and session-dependent casts. Every expression sent to
// storage is folded this way first.
func FoldStable(c *Ctx, e Expr) (Expr, error) {
	e, _, err := foldConstants(c, e)
	return e, err
}

func foldConstants(c *Ctx, e Expr) (_ Expr, added int, err error) {
	e, err = Rewrite(e, func(x Expr) (Expr, error) {
		if p, ok := x.(*Param); ok {
			if c != nil && p.Index < len(c.Params) {
				return &Const{Value: c.Params[p.Index], Typ: p.Typ}, nil
			}
			return x, nil
		}
		if y := simplifyBranches(x); y != x {
			return y, nil
		}
		if !isFoldable(c, x) || c == nil && added > maxFolded {
			return x, nil
		}
		v, err := evalConst(c, x)
		if err != nil {
			return x, nil
		}
		if added = max(0, added+v.Size()-sizeOfOperands(x)); c != nil {
			err = c.Long(added)
		}
		return &Const{Value: v, Typ: x.Type()}, err
	})
	return e, added, err
}

// sizeOfOperands returns the bytes of the constants that are direct operands of e.
func sizeOfOperands(e Expr) (size int) {
	var few [4]Expr
	for _, x := range Children(few[:0], e) {
		if k, ok := x.(*Const); ok {
			size += k.Value.Size()
		}
	}
	return size
}

// evalConst evaluates an expression without columns.
func evalConst(c *Ctx, e Expr) (value.Value, error) {
	f, err := Compile(e)
	if err != nil {
		return null, err
	}
	if c == nil {
		c = &Ctx{Memory: &planTimeMemory{}}
	}
	v, err := f(c, nil, 0)
	return v, err
}

// planTimeMemory is the Memory used for constant folding at plan time. It rejects large values, which are
// then computed during execution, under its memory limit.
//
// It also rejects long work, because folding cannot be canceled. A function that runs for long calls
// Ctx.Long again and again, so the sum of its large requests grows with its running time.
type planTimeMemory struct{ requested int }

func (m *planTimeMemory) Use(n int, what string) error {
	if n >= 1<<16 {
		m.requested += n
	}
	if n > 1<<20 || m.requested > maxFolded {
		return dberr.New(dberr.OutOfMemory, "%s is too large to compute during planning", what)
	}
	return nil
}

// isFoldable reports whether x can be replaced by its value. If c is nil, the value must hold for
// every execution. Otherwise it must hold only for this one.
func isFoldable(c *Ctx, x Expr) bool {
	switch x := x.(type) {
	case *Const, *Column, *Param, *OuterRef, *Subquery, *And, *Or:
		return false
	case *Call:
		if of, _ := GuardOf(x); of != nil {
			_, constant := of.(*Const)
			return constant && c != nil // a stored expression must keep naming the domain
		}
		f := Lookup(x.Func)
		if f == nil || x.Invoke != nil || f.RetSet || f.ID == guardedFunc || f.Kind != KindFunction || f.Volatility == Volatile || f.Volatility == Stable && c == nil {
			return false
		}
	case *Cast:
		if c == nil && castIsStable(x) {
			return false
		}
	}
	for _, p := range Children(nil, x) {
		if _, ok := p.(*Const); !ok {
			return false
		}
	}
	return true
}

func castIsStable(x *Cast) bool {
	from := x.X.Type()
	if isUnknown(from) {
		return readsEnv(x.To)
	}
	p, ok := castPath(from.Bare(), x.To.Bare())
	return ok && p.stable
}

// simplifyBranches removes constant arguments from AND and OR, unreachable branches from CASE, and the
// arguments that follow a constant in COALESCE.
func simplifyBranches(x Expr) Expr {
	switch x := x.(type) {
	case *And:
		return simplifyLogic(x, x.Args, false)
	case *Or:
		return simplifyLogic(x, x.Args, true)
	case *Case:
		return simplifyCase(x)
	case *Coalesce:
		for i, a := range x.Args {
			c, ok := a.(*Const)
			if !ok {
				return x
			}
			if !c.Value.IsNull() {
				return c
			}
			if i == len(x.Args)-1 {
				return &Const{Typ: x.Typ}
			}
		}
	}
	return x
}

func simplifyLogic(x Expr, args []Expr, decide bool) Expr {
	var kept []Expr
	changed := false
	for _, a := range args {
		if c, ok := a.(*Const); ok && !c.Value.IsNull() {
			if c.Value.Bool() == decide {
				if len(kept) == 0 {
					return c
				}
				// Earlier arguments could raise an error, but SQL does not require evaluating them.
				return c
			}
			changed = true
			continue
		}
		kept = append(kept, a)
	}
	if !changed {
		return x
	}
	switch len(kept) {
	case 0:
		return &Const{Value: value.NewBool(!decide), Typ: value.Of(value.Bool)}
	case 1:
		return kept[0]
	}
	if decide {
		return &Or{Args: kept}
	}
	return &And{Args: kept}
}

func simplifyCase(x *Case) Expr {
	var whens []When
	for i, w := range x.Whens {
		c, ok := w.Cond.(*Const)
		if !ok {
			whens = append(whens, w)
			continue
		}
		if c.Value.IsTrue() {
			if len(whens) == 0 {
				return w.Then
			}
			return &Case{Whens: whens, Else: w.Then, Typ: x.Typ}
		}
		if i == len(x.Whens)-1 && len(whens) == 0 {
			if x.Else == nil {
				return &Const{Typ: x.Typ}
			}
			return x.Else
		}
	}
	if len(whens) == len(x.Whens) {
		return x
	}
	if len(whens) == 0 {
		if x.Else == nil {
			return &Const{Typ: x.Typ}
		}
		return x.Else
	}
	return &Case{Whens: slices.Clip(whens), Else: x.Else, Typ: x.Typ}
}

// VolatilityOf returns the highest volatility among the functions in e. Parameters count as
// immutable. Subqueries and outer references count as stable. So do immutable user-defined functions,
// because they cannot be evaluated without a session.
func VolatilityOf(e Expr) Volatility { return volatilityOf(e, Stable) }

// DeclaredVolatility is like VolatilityOf, but takes user-defined functions as they are declared.
func DeclaredVolatility(e Expr) Volatility { return volatilityOf(e, Immutable) }

func volatilityOf(e Expr, ofInvoke Volatility) Volatility {
	out := Immutable
	weaken := func(v Volatility) {
		if v == Volatile || v == Stable && out == Immutable {
			out = v
		}
	}
	Walk(e, func(x Expr) bool {
		switch x := x.(type) {
		case *Call:
			if f := Lookup(x.Func); f != nil && !joinsFixedText(x) {
				weaken(f.Volatility)
			}
			if x.Invoke != nil {
				weaken(ofInvoke)
			}
		case *Cast:
			if castIsStable(x) {
				weaken(Stable)
			}
		case *Quantified:
			if f := Lookup(x.Op); f != nil {
				weaken(f.Volatility)
			}
		case *Subquery, *OuterRef:
			weaken(Stable)
		}
		return out != Volatile
	})
	return out
}

// These functions implement || between text and any other type, in both operand orders.
const (
	textAnyCatID FuncID = 2003
	anyTextCatID FuncID = 2004
)

// joinsFixedText reports whether x concatenates text with an operand whose text form depends only
// on its value. PostgreSQL inlines this function, so only the volatility of the cast matters.
func joinsFixedText(x *Call) bool {
	var t value.Type
	switch x.Func {
	case textAnyCatID:
		t = x.Args[1].Type()
	case anyTextCatID:
		t = x.Args[0].Type()
	default:
		return false
	}
	if isFloat(t.Kind) {
		return true // stored rows are written with all digits
	}
	p, ok := castPath(t.Bare(), value.Of(value.Text))
	return ok && !p.stable
}

// IsVolatile reports whether e contains a volatile function.
func IsVolatile(e Expr) bool { return VolatilityOf(e) == Volatile }
