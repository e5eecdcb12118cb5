package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/joinorder"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// A joinBlock holds the relations below a tree of joins and filters, and the conditions between them,
// independently of the order in which the query lists them. Building a block does not modify the
// logical plan.
type joinBlock struct {
	lo    *Lowerer
	items []*item
	conds []*cond
	cols  logical.ColumnSet // the columns of all items
	// If inline is set, simple projections are replaced by their inputs. defined maps the columns of
	// those projections to their expressions, and inlinedCols is the set of these columns.
	// inlineFailed is set if such a column is used where its expression cannot be substituted.
	inline, inlineFailed bool
	defined              map[int]expr.Expr
	inlinedCols          logical.ColumnSet
}

// item is one relation of a join block. Only inner joins are flattened. The right side of any other
// join is a single item, and so is any operator that is not a join.
type item struct {
	rel  logical.Rel
	cols logical.ColumnSet
	logical.JoinSpec
	lateral      bool
	needs        joinorder.Set // the items that must be joined before this one
	conds        []*cond       // the conditions that involve this item and others
	own          []expr.Expr   // the conditions that involve only this item
	est          logical.Estimate
	lookups      map[uint64]*logical.Lookup // keyed by the bit set of the conds that supply keys; nil if no index can use them
	distinctKeys []expr.Expr                // keys on which a semijoin's right side is deduplicated so that it can come first; nil if it cannot
}

// cond is a condition of a join block.
type cond struct {
	x           expr.Expr
	items       joinorder.Set
	on          *item // the item whose ON clause it belongs to; nil if it applies to all rows
	selectivity float64
	// For an equality, sides holds the two operands, and of holds the items that each operand refers
	// to.
	sides [2]expr.Expr
	of    [2]joinorder.Set
	// class is the 1-based equivalence class of both operands. derived is set if the condition is
	// implied by others.
	class   int
	derived bool
}

// orderJoins returns r with its joins ordered, and with its subqueries converted to joins where
// possible.
func (lo *Lowerer) orderJoins(r logical.Rel) logical.Rel {
	if !isJoinBlock(r) {
		return r
	}
	out, ok := lo.opt.memo().blocks[r]
	if !ok {
		out, _ = lo.newJoinBlock(r).planJoins(r, nil)
		lo.opt.memo().blocks[r] = out
	}
	return out
}

func isJoinBlock(r logical.Rel) bool {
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

func (lo *Lowerer) newJoinBlock(r logical.Rel) *joinBlock {
	k := &joinBlock{lo: lo, inline: true, defined: map[int]expr.Expr{}}
	if k.add(r, joinorder.Max); k.inlineFailed {
		k = &joinBlock{lo: lo}
		k.add(r, joinorder.Max)
	}
	k.distributeConds()
	k.deriveImpliedConds()
	for _, it := range k.items {
		it.rel = lo.opt.withConds(it.rel, it.own)
		it.est = lo.estimate(it.rel)
	}
	k.estimateSelectivities()
	return k
}

// add adds r to the block as if by an inner join. Afterwards the block has at most room items.
func (k *joinBlock) add(r logical.Rel, room int) {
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
		if !opt.refersTo(r, k.visibleColumns()) {
			v.Conds, conds = nil, r.Conds
		}
		k.addItem(&v, logical.JoinSpec{}, nil, room)
	case *logical.Filter:
		k.add(r.Input, room)
		conds = r.Conds
	case *logical.Join:
		switch {
		case !isJoinBlock(r) || room-from < 2:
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
		if !k.inlineProjection(r, room) {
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

// inlineProjection adds the input of a projection instead of the projection itself, if that is possible
// and useful. It reports whether it did.
func (k *joinBlock) inlineProjection(r logical.Rel, room int) bool {
	if c, ok := r.(*logical.CTERead); ok && c.CTE.IsTransparent() {
		r = logical.InlineCTE(c)
	}
	if v, ok := r.(*logical.Values); ok && len(v.Rows) == 1 {
		r = &logical.Project{Input: logical.OneRow{}, Exprs: v.Rows[0], Out: v.Out}
	}
	p, ok := r.(*logical.Project)
	if !ok || !k.inline || slices.ContainsFunc(p.Exprs, func(x expr.Expr) bool { return !logical.IsRepeatable(x) }) {
		return false
	}
	if _, one := p.Input.(logical.OneRow); !one {
		k.add(p.Input, room)
	} else if !k.lo.opt.refersTo(p, k.visibleColumns()) {
		return false
	}
	for i, x := range p.Exprs {
		if c, ok := x.(*expr.Column); !ok || c.Index != p.Out[i].ID {
			k.defined[p.Out[i].ID] = k.substituteInlined(x)
			k.inlinedCols.Add(p.Out[i].ID)
		}
	}
	return true
}

// visibleColumns returns the columns that the next item or condition may refer to.
func (k *joinBlock) visibleColumns() logical.ColumnSet { return k.cols.With(k.inlinedCols) }

// substituteInlined replaces the columns of inlined projections in x with their expressions.
func (k *joinBlock) substituteInlined(x expr.Expr) expr.Expr {
	if len(k.defined) == 0 || k.inlineFailed {
		return x
	}
	x = logical.ReplaceColumns(x, func(id int) expr.Expr {
		def := k.defined[id]
		k.inlineFailed = k.inlineFailed || def != nil && !logical.IsRepeatable(def)
		return def
	})
	k.inlineFailed = k.inlineFailed || k.lo.opt.UsesAny(x, k.inlinedCols)
	return x
}

// addItem adds r as a single item. If r refers to other items, addItem tries to turn those
// references into join conditions.
func (k *joinBlock) addItem(r logical.Rel, how logical.JoinSpec, on []expr.Expr, room int) {
	opt, self := k.lo.opt, joinorder.Of(len(k.items))
	it := &item{rel: r, JoinSpec: how, lateral: opt.refersTo(r, k.visibleColumns())}
	if it.lateral {
		if in, more, ok := k.lo.decorrelate(r, k.visibleColumns()); ok {
			it.rel, it.lateral, on = in, false, slices.Concat(on, more)
		} else {
			it.needs, k.inlineFailed = k.itemsOf(opt.mentionedColumns(r)), k.inlineFailed || opt.refersTo(r, k.inlinedCols)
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
		k.inlineFailed = k.inlineFailed || (how.NotIn || how.Single) && opt.UsesAny(x, k.inlinedCols)
		switch x = k.substituteInlined(x); {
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
func (k *joinBlock) addCond(x expr.Expr, under joinorder.Set, room int) {
	if logical.HasSubquery(x) && !expr.IsVolatile(x) && len(k.items) < room {
		if j := k.lo.semiJoin(x, k.visibleColumns(), k.neverNull); j != nil {
			k.addItem(j.Right, j.JoinSpec, j.On, room)
			return
		}
		x = k.lo.unnestScalars(x, k.visibleColumns(), func(j *logical.Join) bool {
			ok := !j.Single && len(k.items) < room // a single-row join can fail, and another condition may be what prevents that
			if ok {
				k.addItem(j.Right, logical.JoinSpec{Kind: j.Kind}, j.On, room)
			}
			return ok
		})
	}
	if c := k.newCond(k.substituteInlined(x)); c.items == 0 || expr.IsVolatile(x) {
		c.items |= under
	}
}

func (k *joinBlock) newCond(x expr.Expr) *cond {
	c := &cond{x: x, items: k.itemsOf(k.lo.withUsedColumns(nil, x))}
	if l, r, ok := EqualityOperands(x); ok {
		c.sides = [2]expr.Expr{l, r}
		c.of = [2]joinorder.Set{k.itemsOf(k.lo.withUsedColumns(nil, l)), k.itemsOf(k.lo.withUsedColumns(nil, r))}
	}
	k.conds = append(k.conds, c)
	return c
}

func (k *joinBlock) itemsOf(cols logical.ColumnSet) (s joinorder.Set) {
	for i, it := range k.items {
		if Overlap(cols, it.cols) {
			s |= joinorder.Of(i)
		}
	}
	return s
}

func (k *joinBlock) neverNull(x expr.Expr) bool {
	return slices.ContainsFunc(k.items, func(it *item) bool { return it.Kind == exec.InnerJoin && neverNull(it.rel, x) })
}

// distributeConds moves each condition that involves only one item to that item.
func (k *joinBlock) distributeConds() {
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

// restoreProjection adds a projection on top of joined that computes the columns of r which came from
// inlined projections.
func (k *joinBlock) restoreProjection(r, joined logical.Rel) logical.Rel {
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
