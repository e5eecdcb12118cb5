package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// These limits are the same as PostgreSQL's.
const (
	maxGroupingSets = 4096
	maxCube         = 12
	maxGroupingArgs = 31
)

// groupingOp is a call of GROUPING, with the column that holds its result.
type groupingOp struct {
	call *ast.Grouping
	args []expr.Expr
	out  logical.Column
}

// expansion expands a GROUP BY clause into grouping sets. Each set is a set of indexes into by.
type expansion struct {
	b       *binder
	s       *scope
	targets []target
	by      []expr.Expr
	named   map[int]int // maps an index into by to the target that it refers to
}

// groupingSets binds GROUP BY. The returned sets are nil for a plain GROUP BY.
func (b *binder) groupingSets(s *scope, q *ast.Select, targets []target) ([]expr.Expr, []exec.GroupingSet, error) {
	if !slices.ContainsFunc(q.GroupBy, func(it ast.GroupItem) bool { return it.Kind > ast.GroupEmpty }) {
		by, err := b.groupBy(s, q.GroupBy, targets)
		return by, nil, err
	}
	e := &expansion{b: b, s: s, targets: targets, named: map[int]int{}}
	all := []logical.ColumnSet{nil}
	for i := range q.GroupBy {
		sets, err := e.expandItem(&q.GroupBy[i])
		if err != nil {
			return nil, nil, err
		}
		if len(all)*len(sets) > maxGroupingSets {
			return nil, nil, errTooManySets
		}
		all = crossGroupingSets(all, sets)
	}
	var out []exec.GroupingSet
	for i, set := range all {
		if q.GroupDistinct && slices.ContainsFunc(all[:i], func(o logical.ColumnSet) bool { return slices.Equal(o, set) }) {
			continue
		}
		var without exec.GroupingSet
		for at := range e.by {
			if !set.Has(at) {
				without = append(without, at)
			}
		}
		out = append(out, without)
	}
	return e.by, out, nil
}

var errTooManySets = dberr.New(dberr.StatementTooComplex, "too many grouping sets present (maximum %d)", maxGroupingSets)

// crossGroupingSets returns the union of each set in as with each set in bs.
func crossGroupingSets(as, bs []logical.ColumnSet) (out []logical.ColumnSet) {
	for _, a := range as {
		for _, b := range bs {
			out = append(out, a.With(b))
		}
	}
	return out
}

// expandItem returns the grouping sets that a GROUP BY item expands to.
func (e *expansion) expandItem(it *ast.GroupItem) (sets []logical.ColumnSet, err error) {
	if it.Kind == ast.GroupSets {
		for i := range it.Sets {
			more, err := e.expandItem(&it.Sets[i])
			if err != nil {
				return nil, err
			}
			if sets = append(sets, more...); len(sets) > maxGroupingSets {
				return nil, errTooManySets
			}
		}
		return sets, nil
	}
	switch {
	case it.Kind == ast.GroupCube && len(it.Exprs) > maxCube:
		return nil, e.b.errorf(it.Pos(), dberr.TooManyColumns, "CUBE is limited to %d elements", maxCube)
	case len(it.Exprs) >= maxGroupingSets:
		return nil, errTooManySets
	}
	sets = []logical.ColumnSet{nil}
	for _, x := range it.Exprs {
		var set logical.ColumnSet
		if err := e.addElement(&set, x); err != nil {
			return nil, err
		}
		switch it.Kind {
		case ast.GroupRollup:
			sets = slices.Insert(sets, 0, sets[0].With(set))
		case ast.GroupCube:
			sets = crossGroupingSets(sets, []logical.ColumnSet{set, nil})
		default:
			sets[0] = set
		}
	}
	return sets, nil
}

// addElement adds an expression, or a parenthesized list of expressions, to a grouping set.
func (e *expansion) addElement(set *logical.ColumnSet, x ast.Expr) error {
	if list, ok := x.(*ast.RowCtor); ok && !list.Explicit {
		for _, f := range list.Fields {
			if err := e.addElement(set, f); err != nil {
				return err
			}
		}
		return nil
	}
	e.s.clause = clauseGroupBy
	by, err := e.b.groupItem(e.s, x, e.targets)
	if err != nil {
		return err
	}
	if e.by, err = e.b.addGroupingExpr(e.s, e.by, by, startOffset(x)); err == nil {
		at := indexExpr(e.by, by)
		if at < 0 { // logical.SameExpr does not match the expression even with itself
			at = len(e.by) - 1
		}
		set.Add(at)
		if t := slices.IndexFunc(e.targets, func(t target) bool { return t.x == by }); t >= 0 {
			if other, ok := e.named[at]; ok && other != t {
				return e.b.unsupportedError(startOffset(x), "grouping sets over two columns with the same expression are not supported")
			}
			e.named[at] = t
		}
	}
	return err
}

func indexExpr(list []expr.Expr, x expr.Expr) int {
	return slices.IndexFunc(list, func(o expr.Expr) bool { return logical.SameExpr(o, x) })
}

// groupingCall binds GROUPING(...), which belongs to a query level by the same rules as an
// aggregate.
func (b *binder) groupingCall(s *scope, e *ast.Grouping) (expr.Expr, error) {
	if len(e.Args) > maxGroupingArgs {
		return nil, b.errorf(e.Pos(), dberr.TooManyArguments, "GROUPING must have fewer than %d arguments", maxGroupingArgs+1)
	}
	args, err := b.rowFields(s, &ast.RowCtor{Fields: e.Args})
	if err != nil {
		return nil, err
	}
	at, _ := b.aggregateLevel(s, args)
	switch {
	case at.group == nil || at.clause != clauseSelect && at.clause != clauseHaving && at.clause != clauseOrderBy:
		return nil, b.errorf(e.Pos(), dberr.GroupingError, "grouping operations are not allowed in %s", clauseNames[at.clause])
	case at.inAgg:
		return nil, b.errorf(e.Pos(), dberr.GroupingError, "aggregate function calls cannot be nested")
	}
	g := at.group
	i := slices.IndexFunc(g.ops, func(o groupingOp) bool { return slices.EqualFunc(o.args, args, logical.SameExpr) })
	if i < 0 {
		i, g.grouped = len(g.ops), true
		g.ops = append(g.ops, groupingOp{e, args, b.opt.NewColumn("grouping", int4Type)})
	}
	return g.ops[i].out.Ref(), nil
}

// applyGroupingSets makes r group by each of the query's grouping sets, and adds the results of
// GROUPING calls. written is the number of leading grouping values that the GROUP BY clause lists.
func (g *groupRewriter) applyGroupingSets(r *logical.Group, written int) (logical.Rel, error) {
	zero, number := &expr.Const{Value: value.NewInt(value.Int4, 0), Typ: int4Type}, logical.Column{}
	if r.Sets = g.sets; g.sets != nil {
		number = g.b.opt.NewColumn("set", int4Type)
		r.Out, r.By = slices.Insert(r.Out, len(r.By), number), append(r.By, zero)
	}
	if len(g.s.group.ops) == 0 {
		return r, nil
	}
	p := logical.KeepColumns(r, slices.Clone(r.Out)).(*logical.Project)
	for _, op := range g.s.group.ops {
		masks := make([]value.Value, len(g.sets))
		for i, a := range op.args {
			at := indexExpr(g.by[:written], a)
			if at < 0 {
				return nil, g.b.errorf(startOffset(op.call.Args[i]), dberr.GroupingError, "arguments to GROUPING must be grouping expressions of the associated query level")
			}
			for n, without := range g.sets {
				mask := masks[n].Int() << 1
				if slices.Contains(without, at) {
					mask++
				}
				masks[n] = value.NewInt(value.Int4, mask)
			}
		}
		var x expr.Expr = zero
		if g.sets != nil {
			all := &expr.Const{Value: value.NewArray(int4Type, masks), Typ: value.ArrayOf(value.Int4)}
			x = &expr.Subscript{X: all, Index: []expr.SubscriptIndex{{Upper: number.Ref()}}, Typ: int4Type}
		}
		p.Exprs, p.Out = append(p.Exprs, x), append(p.Out, op.out)
	}
	return p, nil
}

// inEverySet reports whether every grouping set contains the grouping value at index at.
func inEverySet(sets []exec.GroupingSet, at int) bool {
	return !slices.ContainsFunc(sets, func(without exec.GroupingSet) bool { return slices.Contains(without, at) })
}
