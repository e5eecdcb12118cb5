package match

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
)

// maxColumns is the maximum number of columns of GRAPH_TABLE, as for a select list.
const maxColumns = 1664

// BindTable binds GRAPH_TABLE over the graph g. It also returns the COLUMNS clause with its stars
// expanded and all columns named.
func BindTable(b Binder, g *graphdef.Graph, t *ast.GraphTable) (logical.Rel, []ast.Target, error) {
	p := &pattern{Binder: b, graph: g}
	for _, syntax := range t.Paths {
		if err := p.addPath(syntax); err != nil {
			return nil, nil, err
		}
	}
	p.narrowTables()
	if err := p.declareVariables(); err != nil {
		return nil, nil, err
	}
	conds, err := p.bindConditions(t.Where)
	if err != nil {
		return nil, nil, err
	}
	out, columns, err := p.bindColumns(t.Columns)
	if err != nil {
		return nil, nil, err
	}
	// The reads are complete only now, because every expression may have added properties to them.
	if out.Input, err = p.joinPaths(conds); err != nil {
		return nil, nil, err
	}
	return out, columns, nil
}

// declareVariables opens the reads of all elements and makes the variables visible.
func (p *pattern) declareVariables() (err error) {
	for i, pa := range p.paths {
		if pa.joined = pa.canJoin(); pa.Variable == "" {
			continue
		}
		if p.variableNamed(pa.Variable) != nil || slices.ContainsFunc(p.paths[:i], func(o *path) bool { return o.Variable == pa.Variable }) {
			return p.Errorf(pa.Pos(), dberr.DuplicateAlias, "path variable \"%s\" is declared more than once", pa.Variable)
		}
		p.Declare(pa.Variable, pa)
	}
	for _, v := range p.variables {
		for i, e := range v.elements {
			if len(v.elements) > 1 && e.isAfterSelector() {
				return p.Errorf(e.Pos(), dberr.FeatureNotSupported, "variable \"%s\" is declared again, which %s allows only for the first and the last vertex", v.name, e.path.Selector)
			}
			if at := slices.IndexFunc(v.elements[:i], func(o *element) bool { return o.path.joined }); at >= 0 && e.path.joined {
				e.same = v.elements[at]
				continue
			}
			if e.sources, err = openSources(p, v.tables); err == nil && e.path.Mode == ast.Trail {
				err = e.bindKeys()
			}
			if err != nil {
				return err
			}
		}
		if v.name != "" {
			p.Declare(v.name, v)
		}
	}
	return nil
}

// bindConditions binds all conditions of the pattern. It gives those on a single element of a traversal
// to that element, and returns the others.
func (p *pattern) bindConditions(last ast.Expr) (conds []expr.Expr, _ error) {
	for _, w := range append(p.wheres, where{x: last}) {
		if w.x == nil {
			continue
		}
		p.inside = w.group
		x, err := p.BindCondition(w.x)
		if p.inside = nil; err != nil {
			return nil, err
		}
		for _, c := range logical.Conjuncts(nil, x) {
			switch e, err := p.elementFor(c, w); {
			case err != nil:
				return nil, err
			case e != nil:
				e.conds = append(e.conds, c)
			default:
				conds = append(conds, c)
			}
		}
	}
	repeated, err := p.equateRepeated()
	return append(conds, repeated...), err
}

// elementFor returns the element whose read evaluates the condition c, or nil if c filters whole matches.
func (p *pattern) elementFor(c expr.Expr, w where) (*element, error) {
	if w.path == nil || w.path.joined {
		return nil, nil
	}
	var used logical.ColumnSet
	p.Optimizer().AddUsedColumns(&used, c)
	elements := slices.DeleteFunc(slices.Clone(p.elements), func(e *element) bool { return !optimize.Overlap(used, e.columns()) })
	usesExtra := slices.ContainsFunc(p.paths, func(pa *path) bool {
		return slices.ContainsFunc(pa.extra, func(o output) bool { return used.Has(o.column.ID) })
	})
	switch {
	case !usesExtra && len(elements) == 1 && elements[0].path == w.path && elements[0].group == w.group:
		return elements[0], nil
	case !usesExtra && len(elements) == 0 && w.group != nil:
		return w.group.hops[0].edge, nil
	case w.group != nil:
		return nil, p.unsupported(ast.Start(w.x).Pos(), "a condition under a quantifier can refer to only one variable, which must be declared under the same quantifier")
	case w.path.Selector != ast.AllPaths && (usesExtra || slices.ContainsFunc(elements, func(e *element) bool { return e.path == w.path && !e.isEnd() })):
		return nil, p.Errorf(ast.Start(w.x).Pos(), dberr.FeatureNotSupported, "a condition inside a path pattern with %s can refer to only one variable, or to the first and the last vertex", w.path.Selector).
			WithHint("To filter the selected paths, move the condition to the WHERE clause after the pattern.")
	}
	return nil, nil
}

// equateRepeated returns the conditions under which all elements of each variable match the same row.
func (p *pattern) equateRepeated() (conds []expr.Expr, _ error) {
	for _, v := range p.variables {
		for _, e := range v.elements[1:] {
			if e.same != nil {
				continue
			}
			first, err := v.elements[0].identity()
			if err != nil {
				return nil, err
			}
			again, err := e.identity()
			if err == nil {
				conds, err = p.appendEqualities(conds, first, again)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return conds, nil
}

func (p *pattern) appendEqualities(conds, left, right []expr.Expr) ([]expr.Expr, error) {
	for i := range left {
		c, err := p.Equal(left[i], right[i])
		if err != nil {
			return nil, err
		}
		conds = append(conds, c)
	}
	return conds, nil
}

func (p *pattern) bindColumns(list []ast.Target) (out *logical.Project, named []ast.Target, _ error) {
	out = &logical.Project{}
	for _, written := range list {
		targets, err := p.expandStar(written)
		if err != nil {
			return nil, nil, err
		}
		if len(named)+len(targets) > maxColumns {
			return nil, nil, p.Errorf(written.Pos(), dberr.TooManyColumns, "GRAPH_TABLE can have at most %d columns", maxColumns)
		}
		for _, t := range targets {
			x, name, err := p.BindColumn(t)
			if err != nil {
				return nil, nil, err
			}
			out.Exprs, out.Out = append(out.Exprs, x), append(out.Out, p.Optimizer().NewColumn(name, x.Type()))
			named = append(named, ast.Target{At: t.At, X: t.X, Name: name})
		}
	}
	return out, named, nil
}

// expandStar replaces variable.* with the variable's properties.
func (p *pattern) expandStar(t ast.Target) (all []ast.Target, _ error) {
	ref, ok := t.X.(*ast.ColumnRef)
	if !ok || !ref.Star {
		return []ast.Target{t}, nil
	}
	if len(ref.Parts) != 1 || t.Name != "" || p.variableNamed(ref.Parts[0]) == nil {
		return nil, p.Errorf(t.Pos(), dberr.SyntaxError, "\"*\" in COLUMNS must follow an element variable and cannot have a name")
	}
	for _, name := range p.variableNamed(ref.Parts[0]).propertyNames() {
		all = append(all, ast.Target{At: t.At, X: &ast.ColumnRef{At: ref.At, Parts: []string{ref.Parts[0], name}}})
	}
	if all == nil {
		return nil, p.Errorf(t.Pos(), dberr.UndefinedColumn, "variable \"%s\" has no properties", ref.Parts[0])
	}
	return all, nil
}

// joinPaths returns the join of all paths under the conditions.
func (p *pattern) joinPaths(conds []expr.Expr) (out logical.Rel, err error) {
	join := func(r logical.Rel) {
		if out != nil {
			r = &logical.Join{Left: out, Right: r}
		}
		out = r
	}
	for _, pa := range p.paths {
		if !pa.joined {
			t, err := pa.buildTraversal()
			if err != nil {
				return nil, err
			}
			join(t)
			continue
		}
		for _, e := range pa.elements() {
			if e.same == nil {
				join(e.sources[0].rel)
			}
		}
		if conds, err = pa.appendJoinConds(conds); err != nil {
			return nil, err
		}
	}
	return p.Optimizer().Filter(out, conds), nil
}

// appendJoinConds appends the conditions that connect each edge of the path to its two vertices.
func (pa *path) appendJoinConds(conds []expr.Expr) (_ []expr.Expr, err error) {
	for i, s := range pa.segments {
		edge := s.hops[0].edge
		left := leftEnds(edge.Kind)[0]
		for side, end := range []int{left, 1 - left} {
			vertex := pa.stops[i+side].read().sources[0]
			if conds, err = pa.of.appendEqualities(conds, refsTo(edge.read().sources[0].ends[end]), refsTo(vertex.key)); err != nil {
				return nil, err
			}
		}
	}
	return conds, nil
}

func refsTo(columns []logical.Column) (refs []expr.Expr) {
	for i := range columns {
		refs = append(refs, columns[i].Ref())
	}
	return refs
}
