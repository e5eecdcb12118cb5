package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// written is what UPDATE and DELETE have in common while they are bound.
type written struct {
	coll *catalog.Collection
	scan *scanRel
	item *scopeItem
	s    *scope
	in   rel // the scan, joined with FROM or USING, filtered
	// solo: shards may find the rows by themselves. They would meet what other parts have written.
	solo  bool
	held  bool      // the rows of in are locked
	where expr.Expr // may be nil
	// check, over the columns of scan, fails at a new row that policies refuse; nil: none do.
	check expr.Expr
}

// writeTarget binds the table that is written, what it is joined with, and WHERE.
func (b *binder) writeTarget(v verb, w *ast.With, t *ast.Table, from []ast.TableExpr, where ast.Expr) (*written, error) {
	c, err := b.writtenTo(&t.Name, v)
	if err != nil {
		return nil, err
	}
	s := b.outermost()
	s.clause = clauseFrom
	if err := b.with(s, w); err != nil {
		return nil, err
	}
	out := &written{coll: c, s: s, solo: len(from) == 0 && (b.parts == nil || c.Engine.Has(catalog.Entries))}
	out.scan = b.scan(c)
	out.item = itemOf(t.Name.Name, c.Schema, out.scan.out)
	out.item.table = t.Name.Name
	if c.HiddenKey {
		k := b.newCol("", int8Type)
		out.scan.rowKey = k.id
	}
	if c.Schemaless {
		if i := indexCol(out.item, "doc"); i >= 0 {
			out.item.doc = &out.item.cols[i]
		}
	}
	row := *out.item
	shown, err := b.seenThrough(c, out.item)
	if err != nil {
		return nil, err
	}
	if err := b.alias(out.item, &t.Alias, t.Name.Name); err != nil {
		return nil, err
	}
	var r rel = out.scan
	for i, cond := range shown {
		conds, err := b.barred(c, row, i, cond)
		if err != nil {
			return nil, err
		}
		r = b.filter(r, conds)
	}
	if len(from) > 0 {
		fs := &scope{clause: clauseFrom, ctes: s.ctes}
		other, err := b.from(fs, from)
		if err != nil {
			return nil, err
		}
		if err := b.distinctNames([]*scopeItem{out.item}, fs.items, t.Pos()); err != nil {
			return nil, err
		}
		s.items = append([]*scopeItem{out.item}, fs.items...)
		r = &joinRel{l: r, r: other}
	} else {
		s.items = []*scopeItem{out.item}
	}
	if where != nil {
		s.clause = clauseWhere
		x, err := b.condition(s, where, "WHERE")
		if err != nil {
			return nil, err
		}
		out.where = x
		conds, err := b.barred(c, row, len(shown), x)
		if err != nil {
			return nil, err
		}
		r = b.filter(r, conds)
	}
	out.in = r
	return out, nil
}

// planUpdate plans UPDATE.
func (b *binder) planUpdate(p *physical.Prepared, q *ast.Update) error {
	w, err := b.writeTarget(updating, q.With, &q.Table, q.From, q.Where)
	if err != nil {
		return err
	}
	if !changeable(w.coll) {
		return b.unsupported(-1, "UPDATE of %s collections is not supported; use UPSERT", w.coll.Engine.Noun())
	}
	w.s.clause = clauseUpdate
	set, err := b.assignments(w.s, w.coll, q.Set, w.item)
	if err != nil {
		return err
	}
	p.Command, p.Counted = "UPDATE", true
	b.needToAssign(w.coll, q.Set)
	if err := b.secureWrite(w, catalog.UpdateRight, set, q.Returning); err != nil {
		return err
	}
	lo := &lowerer{b: b, p: p}
	returning := b.through[w.coll].returned(q.Returning)
	done, err := b.bulkUpdate(p, lo, w, set, returning)
	if err != nil || done {
		return err
	}
	return b.rewrite(p, lo, w, set, returning)
}

// bulkUpdate plans an update that shards carry out alone; false if they cannot.
func (b *binder) bulkUpdate(p *physical.Prepared, lo *lowerer, w *written, set []assignment, returning []ast.Target) (bool, error) {
	if !w.solo || w.coll.Engine.Lacks(catalog.Updates) || w.in != rel(w.scan) || w.check != nil && gatewaysOwn(w.check) {
		return false, nil
	}
	for _, a := range set {
		if w.coll.IsKey(a.col.ID) || hasSubquery(a.x) {
			return false, nil
		}
	}
	for _, c := range w.scan.conds {
		if hasSubquery(c) {
			return false, nil
		}
	}
	need := colset{}
	m, err := b.maker(w.coll, nil)
	if err != nil {
		return false, err
	}
	// All columns: checks and generated columns see them, and what is returned.
	for _, c := range w.scan.out {
		need.add(c.id)
	}
	l, err := lo.scan(w.scan, need)
	if err != nil {
		return false, err
	}
	o := l.open
	if o == nil || len(o.above) > 0 {
		return false, nil
	}
	n := &physical.BulkUpdate{Coll: w.coll, Access: o.read.Access, Dynamic: o.read.Dynamic}
	n.Update.Source = o.read.Source
	values := map[uint32]expr.Expr{}
	for _, a := range set {
		x, err := lo.expr(a.x, o.cols)
		if err != nil {
			return false, err
		}
		ok, dynamic := pushable(x)
		if !ok {
			lo.reads = 0
			return false, nil
		}
		n.Dynamic = n.Dynamic || dynamic
		values[a.col.ID] = x
		n.Update.Set = append(n.Update.Set, plan.Assign{Column: a.col.ID, Value: x})
	}
	if err := b.generatedSet(w.coll, n.Update.Source.Columns, values, &n.Update.Set); err != nil {
		return false, err
	}
	if w.check != nil {
		x, err := lo.expr(w.check, o.cols)
		if err != nil {
			return false, err
		}
		checkSet(n.Update.Set, n.Update.Source.Columns, x)
		n.Dynamic = true
	}
	if n.Update.Checks, err = b.rowChecks(w.coll, n.Update.Source.Columns); err != nil {
		return false, err
	}
	n.Dynamic = n.Dynamic || slices.ContainsFunc(n.Update.Checks, isDynamic)
	p.Root = n
	p.Shape = physical.Shape{Writes: physical.One}
	lo.reads = 0
	if returning == nil {
		return true, nil
	}
	n.Update.Returning = m.AllColumns()
	n.Out = m.Types
	return true, b.returning(p, returning, w.coll, m, w.item.name, w.s.ctes, nil, lo)
}

// locked is the target's rows with what they are joined with, locked: where the
// shards can judge a row by themselves they lock it as they read it.
func (b *binder) locked(lo *lowerer, w *written, mode plan.LockMode) (rel, error) {
	if w.held {
		return w.in, nil
	}
	reads := lo.reads
	defer func() { lo.reads = reads }()
	if w.solo && w.in == rel(w.scan) {
		l, err := lo.scan(w.scan, nil)
		if err != nil {
			return nil, err
		}
		if l.open == nil || len(l.open.above) == 0 {
			w.scan.lock = mode
			return w.in, nil
		}
	}
	r, ok := b.lock(w.in, w.scan, mode, plan.Wait)
	if !ok {
		return nil, b.unsupported(-1, "this join of the table that is written is not supported")
	}
	return r, nil
}

// rewrite plans an update whose new rows the gateway computes: it reads and
// locks the rows, and puts new ones in their place.
func (b *binder) rewrite(p *physical.Prepared, lo *lowerer, w *written, set []assignment, returning []ast.Target) error {
	onlyExpiry, err := b.keyspaceUpdate(w, set)
	if err != nil {
		return err
	}
	key := w.scan.key()
	var extra []relCol // what RETURNING may name of FROM
	if returning != nil {
		extra = b.fromColumns(w.s.items[1:])
	}
	mode := plan.ForNoKeyUpdate // shards make it stronger where a unique key changes
	if slices.ContainsFunc(set, func(a assignment) bool { return w.coll.IsKey(a.col.ID) }) {
		mode = plan.ForUpdate
	}
	in, err := b.locked(lo, w, mode)
	if err != nil {
		return err
	}
	top := &projectRel{in: in}
	add := func(c relCol, x expr.Expr) relCol {
		out := b.newCol(c.name, c.typ)
		top.exprs, top.out = append(top.exprs, x), append(top.out, out)
		return out
	}
	for _, c := range key {
		add(c, c.column())
	}
	input := map[uint32]int{}
	for i := range w.scan.out {
		c := w.scan.out[i]
		var x expr.Expr = c.column()
		if onlyExpiry && w.check == nil && c.attr != catalog.KeyColumn { // they need not be read
			x = &expr.Const{Typ: c.typ}
		}
		for _, a := range set {
			if a.col.ID == c.attr {
				x = a.x
			}
		}
		input[c.attr] = len(top.out) - len(key)
		add(c, x)
	}
	for _, c := range extra {
		add(c, c.column())
	}
	n := &physical.Rewrite{KeyTypes: typesOf(key), Returning: returning != nil, Extra: typesOf(extra), OnlyExpiry: onlyExpiry}
	m, err := b.maker(w.coll, input)
	if err != nil {
		return err
	}
	n.Maker = m
	if n.Input, err = lo.root(top); err != nil {
		return err
	}
	p.Root = n
	p.Shape = physical.Shape{Reads: count(lo.reads), Writes: physical.Many, Locks: true, Moves: !w.coll.Engine.Has(catalog.Objects)}
	if m.Policy, err = lo.overRows(m, w.check, w.scan.out); err != nil || returning == nil {
		return err
	}
	n.Out = append(append([]value.Type(nil), m.Types...), n.Extra...)
	return b.returning(p, returning, w.coll, m, w.item.name, w.s.ctes, &from{items: w.s.items[1:], cols: extra}, lo)
}
