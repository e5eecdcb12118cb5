package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/joinorder"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// A block holds the relations below a tree of joins and filters, and the conditions between them,
// independently of the order in which the query lists them. Building a block does not modify the
// logical plan.
type block struct {
	lo    *Lowerer
	items []*item
	conds []*cond
	cols  logical.ColumnSet // the columns of all items
	// If inline is set, simple projections are replaced by their inputs. defined maps the columns of
	// those projections to their expressions, and inlinedCols is the set of these columns.
	// inlineFailed is set if such a column is used where its expression cannot be substituted.
	dissolve, stuck bool
	defined         map[int]expr.Expr
	gone            logical.ColumnSet
}

// item is one relation of a join block. Only inner joins are flattened. The right side of any other
// join is a single item, and so is any operator that is not a join.
type item struct {
	rel  logical.Rel
	cols logical.ColumnSet
	logical.JoinSpec
	lateral bool
	needs   joinorder.Set // the items that must be joined before this one
	conds   []*cond       // the conditions that involve this item and others
	own     []expr.Expr   // the conditions that involve only this item
	est     logical.Estimate
	lookups map[uint64]*logical.Lookup // keyed by the bit set of the conds that supply keys; nil if no index can use them
	drives  []expr.Expr                // keys on which a semijoin's right side is deduplicated so that it can come first; nil if it cannot
}

// cond is a condition of a join block.
type cond struct {
	x     expr.Expr
	items joinorder.Set
	on    *item // the item whose ON clause it belongs to; nil if it applies to all rows
	share float64
	// For an equality, sides holds the two operands, and of holds the items that each operand refers
	// to.
	sides [2]expr.Expr
	of    [2]joinorder.Set
	// class is the 1-based equivalence class of both operands. derived is set if the condition is
	// implied by others.
	class   int
	derived bool
}

// optimized returns r with its joins ordered, and with its subqueries converted to joins where
// possible.
func (lo *Lowerer) optimized(r logical.Rel) logical.Rel {
	if !isBlock(r) {
		return r
	}
	out, ok := lo.opt.memo().blocks[r]
	if !ok {
		out, _ = lo.block(r).join(r, nil)
		lo.opt.memo().blocks[r] = out
	}
	return out
}

func isBlock(r logical.Rel) bool {
	switch r := r.(type) {
	case *logical.Join:
		return !r.Planned && r.Kind != exec.FullJoin
	case *logical.Filter:
		return !r.Planned
	case *logical.Scan:
		return !r.Planned && r.CanReorder() && slices.ContainsFunc(r.Conds, logical.HasSubquery)
	}
	return false
}

func (lo *Lowerer) block(r logical.Rel) *block {
	k := &block{lo: lo, dissolve: true, defined: map[int]expr.Expr{}}
	if k.add(r, joinorder.Max); k.stuck {
		k = &block{lo: lo}
		k.add(r, joinorder.Max)
	}
	k.distribute()
	k.equate()
	for _, it := range k.items {
		it.rel = lo.opt.narrow(it.rel, it.own)
		it.est = lo.estimate(it.rel)
	}
	k.weigh()
	return k
}

// add adds r to the block as if by an inner join. Afterwards the block has at most room items.
func (k *block) add(r logical.Rel, room int) {
	from, opt := len(k.items), k.lo.opt
	var conds []expr.Expr
	switch r := r.(type) {
	case *logical.Scan:
		s := *r
		if s.Planned = true; r.CanReorder() {
			s.Conds, conds = nil, r.Conds
		}
		k.addItem(&s, logical.JoinSpec{}, nil, room)
	case *logical.VirtualScan:
		v := *r
		if !opt.refers(r, k.visible()) {
			v.Conds, conds = nil, r.Conds
		}
		k.addItem(&v, logical.JoinSpec{}, nil, room)
	case *logical.Filter:
		k.add(r.Input, room)
		conds = r.Conds
	case *logical.Join:
		switch {
		case !isBlock(r) || room-from < 2:
			k.addItem(r, logical.JoinSpec{}, nil, room)
		case r.Kind == exec.InnerJoin:
			k.add(r.Left, room-1)
			k.add(r.Right, room)
			conds = r.On
		case r.Kind == exec.RightJoin:
			k.add(r.Right, room-1)
			k.addItem(r.Left, logical.JoinSpec{Kind: exec.LeftJoin}, r.On, room)
		default:
			k.add(r.Left, room-1)
			k.addItem(r.Right, r.JoinSpec, r.On, room)
		}
	default:
		if !k.dissolved(r, room) {
			k.addItem(r, logical.JoinSpec{}, nil, room)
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

// dissolved adds the input of a projection instead of the projection itself, if that is possible
// and useful. It reports whether it did.
func (k *block) dissolved(r logical.Rel, room int) bool {
	if c, ok := r.(*logical.CTERead); ok && c.CTE.IsTransparent() {
		r = logical.InlineCTE(c)
	}
	if v, ok := r.(*logical.Values); ok && len(v.Rows) == 1 {
		r = &logical.Project{Input: logical.OneRow{}, Exprs: v.Rows[0], Out: v.Out}
	}
	p, ok := r.(*logical.Project)
	if !ok || !k.dissolve || slices.ContainsFunc(p.Exprs, func(x expr.Expr) bool { return !logical.IsRepeatable(x) }) {
		return false
	}
	if _, one := p.Input.(logical.OneRow); !one {
		k.add(p.Input, room)
	} else if !k.lo.opt.refers(p, k.visible()) {
		return false
	}
	for i, x := range p.Exprs {
		if c, ok := x.(*expr.Column); !ok || c.Index != p.Out[i].ID {
			k.defined[p.Out[i].ID] = k.resolve(x)
			k.gone.Add(p.Out[i].ID)
		}
	}
	return true
}

// visible returns the columns that the next item or condition may refer to.
func (k *block) visible() logical.ColumnSet { return k.cols.With(k.gone) }

// resolve replaces the columns of inlined projections in x with their expressions.
func (k *block) resolve(x expr.Expr) expr.Expr {
	if len(k.defined) == 0 || k.stuck {
		return x
	}
	x = logical.ReplaceColumns(x, func(id int) expr.Expr {
		def := k.defined[id]
		k.stuck = k.stuck || def != nil && !logical.IsRepeatable(def)
		return def
	})
	k.stuck = k.stuck || k.lo.opt.UsesAny(x, k.gone)
	return x
}

// addItem adds r as a single item. If r refers to other items, addItem tries to turn those
// references into join conditions.
func (k *block) addItem(r logical.Rel, how logical.JoinSpec, on []expr.Expr, room int) {
	opt, self := k.lo.opt, joinorder.Of(len(k.items))
	it := &item{rel: r, JoinSpec: how, lateral: opt.refers(r, k.visible())}
	if it.lateral {
		if in, more, ok := k.lo.uncorrelated(r, k.visible()); ok {
			it.rel, it.lateral, on = in, false, slices.Concat(on, more)
		} else {
			it.needs, k.stuck = k.itemsOf(opt.mentioned(r)), k.stuck || opt.refers(r, k.gone)
		}
	}
	if how.Scalar { // It can fail, so it must not see rows that the earlier items reject.
		it.needs = self - 1
	}
	it.cols = logical.ColumnsOf(it.rel)
	k.items, k.cols = append(k.items, it), k.cols.With(it.cols)
	for _, x := range on {
		// NOT IN joins and single-row joins must be hash joins, so their keys must not turn into
		// constants.
		k.stuck = k.stuck || (how.NotIn || how.Single) && opt.UsesAny(x, k.gone)
		switch x = k.resolve(x); {
		case how.Kind == exec.InnerJoin:
			k.addCond(x, self, room)
		case how.IsFilter() && !opt.UsesAny(x, it.cols) && !expr.IsVolatile(x):
			k.addCond(x, self-1, room)
		default:
			c := k.newCond(x)
			it.needs |= c.items &^ self
			c.on, c.items = it, c.items|self
		}
	}
}

// addCond adds a condition that the query applies to the items in under.
func (k *block) addCond(x expr.Expr, under joinorder.Set, room int) {
	if logical.HasSubquery(x) && !expr.IsVolatile(x) && len(k.items) < room {
		if j := k.lo.semiJoin(x, k.visible(), k.neverNull); j != nil {
			k.addItem(j.Right, j.JoinSpec, j.On, room)
			return
		}
		x = k.lo.scalars(x, k.visible(), func(j *logical.Join) bool {
			ok := !j.Single && len(k.items) < room // a single-row join can fail, and another condition may be what prevents that
			if ok {
				k.addItem(j.Right, logical.JoinSpec{Kind: j.Kind}, j.On, room)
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
	if l, r, ok := Equated(x); ok {
		c.sides = [2]expr.Expr{l, r}
		c.of = [2]joinorder.Set{k.itemsOf(k.lo.needed(nil, l)), k.itemsOf(k.lo.needed(nil, r))}
	}
	k.conds = append(k.conds, c)
	return c
}

func (k *block) itemsOf(cols logical.ColumnSet) (s joinorder.Set) {
	for i, it := range k.items {
		if Overlap(cols, it.cols) {
			s |= joinorder.Of(i)
		}
	}
	return s
}

func (k *block) neverNull(x expr.Expr) bool {
	return slices.ContainsFunc(k.items, func(it *item) bool { return it.Kind == exec.InnerJoin && neverNull(it.rel, x) })
}

// distribute moves each condition that involves only one item to that item.
func (k *block) distribute() {
	k.conds = slices.DeleteFunc(k.conds, func(c *cond) bool {
		if i := c.items.Only(); i >= 0 {
			if it := k.items[i]; it.Kind == exec.InnerJoin || c.on == it && !it.NotIn && !expr.IsVolatile(c.x) {
				it.own = append(it.own, c.x)
				return true
			}
		}
		return k.lo.opt.isProbe(c.x)
	})
}

// restored adds a projection on top of joined that computes the columns of r which came from
// inlined projections.
func (k *block) restored(r, joined logical.Rel) logical.Rel {
	if len(k.defined) == 0 {
		return joined
	}
	p := &logical.Project{Input: joined}
	for _, c := range r.Columns() {
		if p.PassThrough(c); k.defined[c.ID] != nil {
			p.Exprs[len(p.Exprs)-1] = k.defined[c.ID]
		}
	}
	for _, it := range k.items {
		if s, ok := it.rel.(*logical.Scan); ok && s.RowKey >= 0 {
			p.PassThrough(s.Key()[0])
		}
	}
	return p
}
