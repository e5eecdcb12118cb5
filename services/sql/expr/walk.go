package expr

import "nodedb.internal/services/sql/value"

// Children appends the direct subexpressions of e to dst, in evaluation order.
func Children(dst []Expr, e Expr) []Expr {
	add := func(es ...Expr) {
		for _, x := range es {
			if x != nil {
				dst = append(dst, x)
			}
		}
	}
	switch e := e.(type) {
	case *Call:
		add(e.Args...)
	case *And:
		add(e.Args...)
	case *Or:
		add(e.Args...)
	case *Not:
		add(e.X)
	case *IsNull:
		add(e.X)
	case *IsBool:
		add(e.X)
	case *IsDistinct:
		add(e.L, e.R)
	case *Case:
		for _, w := range e.Whens {
			add(w.Cond, w.Then)
		}
		add(e.Else)
	case *Cast:
		add(e.X)
	case *In:
		add(e.X)
		add(e.List...)
	case *Quantified:
		add(e.X, e.Array)
	case *Coalesce:
		add(e.Args...)
	case *MinMax:
		add(e.Args...)
	case *ArrayCtor:
		add(e.Elems...)
	case *RowCtor:
		add(e.Fields...)
	case *Field:
		add(e.X)
	case *Subscript:
		add(e.X)
		for _, i := range e.Index {
			add(i.Lower, i.Upper)
		}
	case *Subquery:
		add(e.Left...)
	}
	return dst
}

// Walk calls visit for e. If visit returns true, Walk continues with the subexpressions of e.
func Walk(e Expr, visit func(Expr) bool) {
	if e == nil || !visit(e) {
		return
	}
	var few [4]Expr
	for _, x := range Children(few[:0], e) {
		Walk(x, visit)
	}
}

// Rewrite rebuilds e from the bottom up. It calls f for each node after rewriting the node's
// children. A node whose children are unchanged is not copied.
func Rewrite(e Expr, f func(Expr) (Expr, error)) (Expr, error) {
	if e == nil {
		return nil, nil
	}
	parts := Children(nil, e)
	changed := false
	for i, x := range parts {
		y, err := Rewrite(x, f)
		if err != nil {
			return nil, err
		}
		if y != x {
			changed = true
		}
		parts[i] = y
	}
	if changed {
		e = withChildren(e, parts)
	}
	return f(e)
}

// withChildren returns a copy of e whose children are replaced by parts, in the order of Children.
func withChildren(e Expr, parts []Expr) Expr {
	next := func(old Expr) Expr {
		if old == nil {
			return nil
		}
		x := parts[0]
		parts = parts[1:]
		return x
	}
	list := func(n int) []Expr {
		l := parts[:n:n]
		parts = parts[n:]
		return l
	}
	switch e := e.(type) {
	case *Call:
		c := *e
		c.Args = list(len(e.Args))
		return &c
	case *And:
		return &And{Args: list(len(e.Args))}
	case *Or:
		return &Or{Args: list(len(e.Args))}
	case *Not:
		return &Not{X: next(e.X)}
	case *IsNull:
		c := *e
		c.X = next(e.X)
		return &c
	case *IsBool:
		c := *e
		c.X = next(e.X)
		return &c
	case *IsDistinct:
		c := *e
		c.L, c.R = next(e.L), next(e.R)
		return &c
	case *Case:
		c := *e
		c.Whens = make([]When, len(e.Whens))
		for i, w := range e.Whens {
			c.Whens[i].Cond, c.Whens[i].Then = next(w.Cond), next(w.Then)
		}
		c.Else = next(e.Else)
		return &c
	case *Cast:
		c := *e
		c.X = next(e.X)
		return &c
	case *In:
		c := *e
		c.X = next(e.X)
		c.List = list(len(e.List))
		return &c
	case *Quantified:
		c := *e
		c.X, c.Array = next(e.X), next(e.Array)
		return &c
	case *Coalesce:
		c := *e
		c.Args = list(len(e.Args))
		return &c
	case *MinMax:
		c := *e
		c.Args = list(len(e.Args))
		return &c
	case *ArrayCtor:
		c := *e
		c.Elems = list(len(e.Elems))
		return &c
	case *RowCtor:
		c := *e
		c.Fields = list(len(e.Fields))
		return &c
	case *Field:
		c := *e
		c.X = next(e.X)
		return &c
	case *Subscript:
		c := *e
		c.X = next(e.X)
		c.Index = make([]SubscriptIndex, len(e.Index))
		for i, x := range e.Index {
			c.Index[i] = SubscriptIndex{Lower: next(x.Lower), Upper: next(x.Upper), Slice: x.Slice}
		}
		return &c
	case *Subquery:
		c := *e
		c.Left = list(len(e.Left))
		return &c
	}
	return e
}

// MapColumns returns e with the index of every Column replaced by f(index).
func MapColumns(e Expr, f func(index int) int) Expr {
	out, _ := Rewrite(e, func(x Expr) (Expr, error) {
		if c, ok := x.(*Column); ok {
			if to := f(c.Index); to != c.Index {
				return &Column{Index: to, Typ: c.Typ, Name: c.Name}, nil
			}
		}
		return x, nil
	})
	return out
}

// Columns calls visit for every Column of e.
func Columns(e Expr, visit func(*Column)) {
	Walk(e, func(x Expr) bool {
		if c, ok := x.(*Column); ok {
			visit(c)
		}
		return true
	})
}

// Relations calls visit with the OID of every relation that e refers to through a constant, as a
// stored nextval('s') does.
func Relations(e Expr, visit func(oid uint32)) {
	Walk(e, func(x Expr) bool {
		if c, ok := x.(*Const); ok && c.Typ.Kind == value.Regclass && !c.Value.IsNull() {
			visit(uint32(c.Value.Int()))
		}
		return true
	})
}
