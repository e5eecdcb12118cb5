package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// ChooseAccess picks the cheapest access path for a scan and compiles it.
func (lo *Lowerer) ChooseAccess(r *logical.Scan) (a physical.Access, p *AccessPath, err error) {
	p = lo.bestPath(r)
	lo.Plan.Guards = append(lo.Plan.Guards, p.guards...)
	a = physical.Access{Kind: p.kind, Index: p.index, Reverse: p.reverse}
	if p.filter != nil {
		items, err := lo.compileItems(p.filter, &p.filter.cond)
		if err != nil {
			return a, nil, err
		}
		a.Items = &items
	}
	for i := range p.ranges {
		r, err := lo.compileKeyRange(&p.ranges[i], p.cols)
		if err != nil {
			return a, nil, err
		}
		if i == 0 {
			a.Range = r
		} else {
			a.Or = append(a.Or, r)
		}
	}
	for i, t := range p.partition {
		part, err := lo.compilePart(t, lo.columnOf(r, r.Collection.Partition()[i]).def)
		if err != nil {
			return a, nil, err
		}
		a.Partition = append(a.Partition, part)
		if len(p.ranges) == 1 {
			a.PartitionAt = append(a.PartitionAt, slices.Index(p.ranges[0].parts, t))
		}
	}
	if slices.Contains(a.PartitionAt, -1) {
		a.PartitionAt = nil
	}
	return a, p, nil
}

func (lo *Lowerer) keyColumns(r *logical.Scan) []keyColumn {
	var ks []keyColumn
	for _, id := range r.Collection.PrimaryKey {
		ks = append(ks, lo.columnOf(r, id))
	}
	return ks
}

func (lo *Lowerer) columnOf(r *logical.Scan, attr uint32) keyColumn {
	for i := range r.Out {
		if r.Out[i].Attr == attr {
			return keyColumn{r.Out[i].Ref(), physical.PartDef{Name: r.Out[i].Name, Type: r.Out[i].Type}}
		}
	}
	return keyColumn{def: physical.PartDef{Name: "?"}}
}

// indexColumns returns the parts of an index as expressions over the scan's columns.
func (lo *Lowerer) indexColumns(r *logical.Scan, ix *catalog.Index) []keyColumn {
	var ks []keyColumn
	for i := range ix.Parts {
		p := &ix.Parts[i]
		var k keyColumn
		if p.Expr == nil {
			k = lo.columnOf(r, p.Column)
		} else if e, err := lo.decodeStoredExpr(r, p.Expr); err == nil {
			k = keyColumn{of: e, def: physical.PartDef{Name: p.Expr.SQL}}
		}
		k.def.Type = p.Type
		ks = append(ks, k)
	}
	return ks
}

// decodeStoredExpr decodes an expression from the catalog and rewrites it in terms of the scan's
// columns.
func (lo *Lowerer) decodeStoredExpr(r *logical.Scan, s *catalog.Expr) (expr.Expr, error) {
	e, _, err := expr.Decode(s.Bound)
	if err != nil {
		return nil, err
	}
	return expr.MapColumns(e, func(attr int) int {
		for i := range r.Out {
			if int(r.Out[i].Attr) == attr {
				return r.Out[i].ID
			}
		}
		return attr
	}), nil
}

func (lo *Lowerer) compileKeyRange(r *keyRange, cols []keyColumn) (out physical.Range, err error) {
	for i, t := range r.parts {
		p, err := lo.compilePart(t, cols[i].def)
		if err != nil {
			return out, err
		}
		out.Parts = append(out.Parts, p)
	}
	if out.Bounded = r.lower != nil || r.upper != nil || r.notNull != nil; !out.Bounded {
		return out, nil
	}
	out.Next = cols[len(r.parts)].def
	if out.Lower, err = lo.compileBound(r.lower); err != nil {
		return out, err
	}
	out.Upper, err = lo.compileBound(r.upper)
	return out, err
}

func (lo *Lowerer) compileBound(t *term) (*physical.Bound, error) {
	if t == nil {
		return nil, nil
	}
	x, _, err := lo.Compile(t.x, nil)
	if err != nil {
		return nil, err
	}
	return &physical.Bound{X: *x, Inclusive: t.op == expr.GE || t.op == expr.LE}, nil
}

func (lo *Lowerer) compilePart(t *term, def physical.PartDef) (physical.Part, error) {
	p := physical.Part{PartDef: def}
	if t.array != nil {
		c, _, err := lo.Compile(t.array, nil)
		p.Array = c
		return p, err
	}
	if t.probe.Lookup != nil {
		p.Probe = &physical.Probe{Slot: t.probe.Slot, Key: t.probe.key}
		return p, nil
	}
	for _, e := range t.values() {
		c, _, err := lo.Compile(e, nil)
		if err != nil {
			return p, err
		}
		p.Vals = append(p.Vals, *c)
	}
	return p, nil
}
