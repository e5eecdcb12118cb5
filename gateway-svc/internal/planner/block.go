package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/joinorder"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// A block is the relations under a tree of joins and filters, and the conditions between them,
// apart from the order in which they were written. Making one changes no rel.
type block struct {
	lo    *lowerer
	items []*item
	conds []*cond
	cols  colset // of all items
	// dissolve tells that plain projections give way to what is below them. defined are their columns,
	// and stuck tells that one is named where its expression cannot be put.
	dissolve, stuck bool
	defined         map[int]expr.Expr
	gone            colset
}

// item is a relation of a block. Only inner joins are taken apart: the right side of any other
// join is one item, and so is whatever is no join.
type item struct {
	rel  rel
	cols colset
	joining
	lateral bool
	needs   joinorder.Set // that have to come before it
	conds   []*cond       // that are about it and other items
	own     []expr.Expr   // that are about it alone
	est     estimate
	lookups map[uint64]*lookup // by the numbers of the conds that give keys; nil where they find nothing
	drives  []expr.Expr        // by which a semijoin is made distinct to come first; nil: it cannot
}

// cond is a condition of a block.
type cond struct {
	x     expr.Expr
	items joinorder.Set
	on    *item // whose ON it is; nil: it holds for all rows
	share float64
	// sides are those of an equality, and of the items that each names.
	sides [2]expr.Expr
	of    [2]joinorder.Set
	// class is the equivalence class of both sides, from 1. A derived condition follows from others.
	class   int
	derived bool
}

// optimized returns r with its joins in order, and its subqueries joined where they can be.
func (lo *lowerer) optimized(r rel) rel {
	if !isBlock(r) {
		return r
	}
	out, ok := lo.b.memo().blocks[r]
	if !ok {
		out, _ = lo.block(r).join(r, nil)
		lo.b.memo().blocks[r] = out
	}
	return out
}

func isBlock(r rel) bool {
	switch r := r.(type) {
	case *joinRel:
		return !r.planned && r.kind != exec.FullJoin
	case *filterRel:
		return !r.planned
	case *scanRel:
		return !r.planned && r.free() && slices.ContainsFunc(r.conds, hasSubquery)
	}
	return false
}

// free reports whether a scan may be read with other conditions than its own.
func (r *scanRel) free() bool { return r.lock == plan.NoLock && r.coll.Engine.Has(catalog.Scans) }

func (lo *lowerer) block(r rel) *block {
	k := &block{lo: lo, dissolve: true, defined: map[int]expr.Expr{}}
	if k.add(r, joinorder.Max); k.stuck {
		k = &block{lo: lo}
		k.add(r, joinorder.Max)
	}
	k.distribute()
	k.equate()
	for _, it := range k.items {
		it.rel = lo.b.narrow(it.rel, it.own)
		it.est = lo.estimate(it.rel)
	}
	k.weigh()
	return k
}

// add adds a rel by an inner join. There will be no more than room items then.
func (k *block) add(r rel, room int) {
	from, b := len(k.items), k.lo.b
	var conds []expr.Expr
	switch r := r.(type) {
	case *scanRel:
		s := *r
		if s.planned = true; r.free() {
			s.conds, conds = nil, r.conds
		}
		k.addItem(&s, joining{}, nil, room)
	case *virtualRel:
		v := *r
		if !b.refers(r, k.visible()) {
			v.conds, conds = nil, r.conds
		}
		k.addItem(&v, joining{}, nil, room)
	case *filterRel:
		k.add(r.in, room)
		conds = r.conds
	case *joinRel:
		switch {
		case !isBlock(r) || room-from < 2:
			k.addItem(r, joining{}, nil, room)
		case r.kind == exec.InnerJoin:
			k.add(r.l, room-1)
			k.add(r.r, room)
			conds = r.on
		case r.kind == exec.RightJoin:
			k.add(r.r, room-1)
			k.addItem(r.l, joining{kind: exec.LeftJoin}, r.on, room)
		default:
			k.add(r.l, room-1)
			k.addItem(r.r, r.joining, r.on, room)
		}
	default:
		if !k.dissolved(r, room) {
			k.addItem(r, joining{}, nil, room)
		}
	}
	under := joinorder.Below(len(k.items))
	if len(k.items) > from {
		under &^= joinorder.Below(from)
	}
	for _, c := range conds {
		k.addCond(c, under, room)
	}
}

// dissolved adds what is below a projection in its place, if that is of any use.
func (k *block) dissolved(r rel, room int) bool {
	if c, ok := r.(*cteRel); ok && c.cte.transparent() {
		r = inlined(c)
	}
	if v, ok := r.(*valuesRel); ok && len(v.rows) == 1 {
		r = &projectRel{in: oneRel{}, exprs: v.rows[0], out: v.out}
	}
	p, ok := r.(*projectRel)
	if !ok || !k.dissolve || slices.ContainsFunc(p.exprs, func(x expr.Expr) bool { return !repeatable(x) }) {
		return false
	}
	if _, one := p.in.(oneRel); !one {
		k.add(p.in, room)
	} else if !k.lo.b.refers(p, k.visible()) {
		return false
	}
	for i, x := range p.exprs {
		if c, ok := x.(*expr.Column); !ok || c.Index != p.out[i].id {
			k.defined[p.out[i].id] = k.resolve(x)
			k.gone.add(p.out[i].id)
		}
	}
	return true
}

// repeatable reports whether an expression may be computed in several places in place of one.
func repeatable(x expr.Expr) bool {
	size := 0
	expr.Walk(x, func(expr.Expr) bool { size++; return size <= maxRepeated })
	return size <= maxRepeated && !hasSubquery(x) && !expr.IsVolatile(x)
}

// maxRepeated is how many nodes such an expression may have.
const maxRepeated = 256

// visible are the columns that what is added next may name.
func (k *block) visible() colset { return k.cols.with(k.gone) }

// resolve puts expressions in the place of the columns of dissolved projections.
func (k *block) resolve(x expr.Expr) expr.Expr {
	if len(k.defined) == 0 || k.stuck {
		return x
	}
	x = replace(x, func(id int) expr.Expr {
		def := k.defined[id]
		k.stuck = k.stuck || def != nil && !repeatable(def)
		return def
	})
	k.stuck = k.stuck || k.lo.b.touches(x, k.gone)
	return x
}

// addItem adds a rel as it is, or with what it says about other items turned into conditions.
func (k *block) addItem(r rel, how joining, on []expr.Expr, room int) {
	b, self := k.lo.b, joinorder.Of(len(k.items))
	it := &item{rel: r, joining: how, lateral: b.refers(r, k.visible())}
	if it.lateral {
		if in, more, ok := k.lo.uncorrelated(r, k.visible()); ok {
			it.rel, it.lateral, on = in, false, slices.Concat(on, more)
		} else {
			it.needs, k.stuck = k.itemsOf(b.mentioned(r)), k.stuck || b.refers(r, k.gone)
		}
	}
	if how.scalar { // it may fail, and so sees no row that the others leave out
		it.needs = self - 1
	}
	it.cols = colsOf(it.rel)
	k.items, k.cols = append(k.items, it), k.cols.with(it.cols)
	for _, x := range on {
		// These are hash joins, whose keys must not turn into constants.
		k.stuck = k.stuck || (how.notIn || how.single) && b.touches(x, k.gone)
		switch x = k.resolve(x); {
		case how.kind == exec.InnerJoin:
			k.addCond(x, self, room)
		case how.filters() && !b.touches(x, it.cols) && !expr.IsVolatile(x):
			k.addCond(x, self-1, room)
		default:
			c := k.newCond(x)
			it.needs |= c.items &^ self
			c.on, c.items = it, c.items|self
		}
	}
}

// addCond adds a condition that stood over some items.
func (k *block) addCond(x expr.Expr, under joinorder.Set, room int) {
	if hasSubquery(x) && !expr.IsVolatile(x) && len(k.items) < room {
		if j := k.lo.semiJoin(x, k.visible(), k.neverNull); j != nil {
			k.addItem(j.r, j.joining, j.on, room)
			return
		}
		x = k.lo.scalars(x, k.visible(), func(j *joinRel) bool {
			ok := !j.single && len(k.items) < room // another condition may be what keeps it from failing
			if ok {
				k.addItem(j.r, joining{kind: j.kind}, j.on, room)
			}
			return ok
		})
	}
	if c := k.newCond(k.resolve(x)); c.items == 0 || expr.IsVolatile(x) {
		c.items |= under
	}
}

func (k *block) newCond(x expr.Expr) *cond {
	c := &cond{x: x, items: k.itemsOf(k.lo.needed(nil, x))}
	if l, r, ok := equated(x); ok {
		c.sides = [2]expr.Expr{l, r}
		c.of = [2]joinorder.Set{k.itemsOf(k.lo.needed(nil, l)), k.itemsOf(k.lo.needed(nil, r))}
	}
	k.conds = append(k.conds, c)
	return c
}

func (k *block) itemsOf(cols colset) (s joinorder.Set) {
	for i, it := range k.items {
		if overlap(cols, it.cols) {
			s |= joinorder.Of(i)
		}
	}
	return s
}

func (k *block) neverNull(x expr.Expr) bool {
	return slices.ContainsFunc(k.items, func(it *item) bool { return it.kind == exec.InnerJoin && neverNull(it.rel, x) })
}

// distribute gives each item the conditions that are about it alone.
func (k *block) distribute() {
	k.conds = slices.DeleteFunc(k.conds, func(c *cond) bool {
		if i := c.items.Only(); i >= 0 {
			if it := k.items[i]; it.kind == exec.InnerJoin || c.on == it && !it.notIn && !expr.IsVolatile(c.x) {
				it.own = append(it.own, c.x)
				return true
			}
		}
		return k.lo.b.isProbe(c.x)
	})
}

// restored puts the columns of dissolved projections back on top of the joined items of r.
func (k *block) restored(r, joined rel) rel {
	if len(k.defined) == 0 {
		return joined
	}
	p := &projectRel{in: joined}
	for _, c := range r.cols() {
		if p.pass(c); k.defined[c.id] != nil {
			p.exprs[len(p.exprs)-1] = k.defined[c.id]
		}
	}
	for _, it := range k.items {
		if s, ok := it.rel.(*scanRel); ok && s.rowKey >= 0 {
			p.pass(s.key()[0])
		}
	}
	return p
}
