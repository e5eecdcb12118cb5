package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// choose makes the best access to a scan's rows.
func (lo *lowerer) choose(r *scanRel) (a physical.Access, p *path, err error) {
	p = lo.bestPath(r)
	lo.p.Guards = append(lo.p.Guards, p.guards...)
	a = physical.Access{Kind: p.kind, Index: p.index, Reverse: p.reverse}
	for i := range p.ranges {
		r, err := lo.keyRange(&p.ranges[i], p.cols)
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
		part, err := lo.part(t, lo.columnOf(r, r.coll.Partition()[i]).def)
		if err != nil {
			return a, nil, err
		}
		a.Partition = append(a.Partition, part)
	}
	return a, p, nil
}

func (lo *lowerer) keyColumns(r *scanRel) []keyColumn {
	var ks []keyColumn
	for _, id := range r.coll.PrimaryKey {
		ks = append(ks, lo.columnOf(r, id))
	}
	return ks
}

func (lo *lowerer) columnOf(r *scanRel, attr uint32) keyColumn {
	for i := range r.out {
		if r.out[i].attr == attr {
			return keyColumn{r.out[i].column(), physical.PartDef{Name: r.out[i].name, Type: r.out[i].typ}}
		}
	}
	return keyColumn{def: physical.PartDef{Name: "?"}}
}

// indexColumns are the parts of an index as expressions over the scan.
func (lo *lowerer) indexColumns(r *scanRel, ix *catalog.Index) []keyColumn {
	var ks []keyColumn
	for i := range ix.Parts {
		p := &ix.Parts[i]
		var k keyColumn
		if p.Expr == nil {
			k = lo.columnOf(r, p.Column)
		} else if e, err := lo.stored(r, p.Expr); err == nil {
			k = keyColumn{of: e, def: physical.PartDef{Name: p.Expr.SQL}}
		}
		k.def.Type = p.Type
		ks = append(ks, k)
	}
	return ks
}

// stored returns a stored expression over the scan's columns.
func (lo *lowerer) stored(r *scanRel, s *catalog.Expr) (expr.Expr, error) {
	e, _, err := expr.Decode(s.Bound)
	if err != nil {
		return nil, err
	}
	return expr.MapColumns(e, func(attr int) int {
		for i := range r.out {
			if int(r.out[i].attr) == attr {
				return r.out[i].id
			}
		}
		return attr
	}), nil
}

func (lo *lowerer) keyRange(r *keyRange, cols []keyColumn) (out physical.Range, err error) {
	for i, t := range r.parts {
		p, err := lo.part(t, cols[i].def)
		if err != nil {
			return out, err
		}
		out.Parts = append(out.Parts, p)
	}
	if out.Bounded = r.lower != nil || r.upper != nil || r.notNull != nil; !out.Bounded {
		return out, nil
	}
	out.Next = cols[len(r.parts)].def
	if out.Lower, err = lo.bound(r.lower); err != nil {
		return out, err
	}
	out.Upper, err = lo.bound(r.upper)
	return out, err
}

func (lo *lowerer) bound(t *term) (*physical.Bound, error) {
	if t == nil {
		return nil, nil
	}
	x, _, err := lo.compiled(t.x, nil)
	if err != nil {
		return nil, err
	}
	return &physical.Bound{X: *x, Inclusive: t.op == expr.GE || t.op == expr.LE}, nil
}

func (lo *lowerer) part(t *term, def physical.PartDef) (physical.Part, error) {
	p := physical.Part{PartDef: def}
	if t.array != nil {
		c, _, err := lo.compiled(t.array, nil)
		p.Array = c
		return p, err
	}
	if t.probe.lookup != nil {
		p.Probe = &physical.Probe{Slot: t.probe.slot, Key: t.probe.key}
		return p, nil
	}
	for _, e := range t.values() {
		c, _, err := lo.compiled(e, nil)
		if err != nil {
			return p, err
		}
		p.Vals = append(p.Vals, *c)
	}
	return p, nil
}
