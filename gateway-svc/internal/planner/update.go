package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// writeState holds the state that UPDATE and DELETE share while they are bound.
type writeState struct {
	coll *catalog.Collection
	scan *logical.Scan
	item *scopeItem
	s    *scope
	in   logical.Rel // the scan, joined with FROM or USING and filtered by WHERE
	// direct is set if shards may find the target rows by themselves. That is not possible with FROM
	// or USING, or if shards would see rows that other parts of the statement have written.
	direct        bool
	alreadyLocked bool      // the rows of in are already locked
	where         expr.Expr // may be nil
	// check is evaluated over the columns of scan, and raises an error for a new row that the row
	// policies reject. It is nil if no policy applies.
	check    expr.Expr
	triggers *trigger.Set // nil if the write fires none
}

// shardsFindRows reports whether the target rows are a plain scan that shards may lock or write as they
// read it. They may not after a BEFORE STATEMENT trigger, because they would see the rows that it wrote.
func (w *writeState) shardsFindRows() bool {
	return w.direct && w.in == logical.Rel(w.scan) && !w.triggers.HasBeforeStatement()
}

// rowKey returns the columns that identify a target row. The rows of a view have none.
func (w *writeState) rowKey() []logical.Column {
	if w.coll.IsView() {
		return nil
	}
	return w.scan.Key()
}

// bindWriteTarget binds the target table of a write, the tables that it is joined with, and the WHERE
// clause.
func (b *binder) bindWriteTarget(v verb, w *ast.With, t *ast.Table, from []ast.TableExpr, where ast.Expr) (*writeState, error) {
	c, err := b.resolveWriteTarget(&t.Name, v)
	if err != nil {
		return nil, err
	}
	s := b.outermostScope()
	s.clause = clauseFrom
	if err := b.bindWith(s, w); err != nil {
		return nil, err
	}
	out := &writeState{coll: c, s: s, direct: len(from) == 0 && (b.parts == nil || c.Engine.Lacks(catalog.RowLocks))}
	var r logical.Rel
	if !c.IsView() {
		out.scan = b.newScan(c)
		r = out.scan
	} else if r, out.scan, err = b.readViewTarget(c); err != nil {
		return nil, err
	}
	out.item = itemOf(t.Name.Name, c.Schema, out.scan.Out)
	out.item.table = t.Name.Name
	if c.HiddenKey {
		k := b.opt.NewColumn("", int8Type)
		out.scan.RowKey = k.ID
	}
	if c.Schemaless {
		if i := indexCol(out.item, "doc"); i >= 0 {
			out.item.doc = &out.item.cols[i]
		}
	}
	row := *out.item
	shown, err := b.exposeViewColumns(c, out.item)
	if err != nil {
		return nil, err
	}
	if err := b.applyAlias(out.item, &t.Alias, t.Name.Name); err != nil {
		return nil, err
	}
	for i, cond := range shown {
		conds, err := b.guardByBarriers(c, row, i, cond)
		if err != nil {
			return nil, err
		}
		r = b.opt.Filter(r, conds)
	}
	if len(from) > 0 {
		fs := &scope{clause: clauseFrom, ctes: s.ctes}
		other, err := b.bindFrom(fs, from)
		if err != nil {
			return nil, err
		}
		if err := b.checkDistinctNames([]*scopeItem{out.item}, fs.items, t.Pos()); err != nil {
			return nil, err
		}
		s.items = append([]*scopeItem{out.item}, fs.items...)
		r = &logical.Join{Left: r, Right: other}
	} else {
		s.items = []*scopeItem{out.item}
	}
	if where != nil {
		s.clause = clauseWhere
		x, err := b.bindCondition(s, where, "WHERE")
		if err != nil {
			return nil, err
		}
		out.where = x
		conds, err := b.guardByBarriers(c, row, len(shown), x)
		if err != nil {
			return nil, err
		}
		r = b.opt.Filter(r, conds)
	}
	out.in = r
	return out, nil
}

// planUpdate plans UPDATE.
func (b *binder) planUpdate(p *physical.Prepared, q *ast.Update) error {
	w, err := b.bindWriteTarget(updating, q.With, &q.Table, q.From, q.Where)
	if err != nil {
		return err
	}
	if !w.coll.IsView() && !optimize.IsLockable(w.coll) {
		return b.unsupportedError(-1, "UPDATE of %s collections is not supported; use UPSERT", w.coll.Engine.Noun())
	}
	w.s.clause = clauseUpdate
	set, err := b.bindAssignments(w.s, w.coll, q.Set, w.item)
	if err != nil {
		return err
	}
	p.Command, p.Counted = "UPDATE", true
	b.needToAssign(w.coll, q.Set)
	if err := b.secureWrite(w, catalog.UpdatePrivilege, set, q.Returning); err != nil {
		return err
	}
	if set, err = b.prepareUpdateTriggers(w, set, b.assignedColumns(w.coll, q.Set)); err != nil {
		return err
	}
	lo := b.opt.NewLowerer(p)
	returning := b.viewChains[w.coll].returningList(q.Returning)
	done, err := b.planBulkUpdate(p, lo, w, set, returning)
	if err != nil || done {
		return err
	}
	return b.planRewrite(p, lo, w, set, returning)
}

// planBulkUpdate plans an update that shards execute by themselves. It returns false if they cannot.
func (b *binder) planBulkUpdate(p *physical.Prepared, lo *optimize.Lowerer, w *writeState, set []assignment, returning []ast.Target) (bool, error) {
	if !w.shardsFindRows() || w.triggers.NeedsRows() || w.coll.Engine.Lacks(catalog.Updates) || w.check != nil && optimize.IsGatewayOnly(w.check) {
		return false, nil
	}
	for _, a := range set {
		if w.coll.IsKey(a.col.ID) || logical.HasSubquery(a.x) {
			return false, nil
		}
	}
	for _, c := range w.scan.Conds {
		if logical.HasSubquery(c) {
			return false, nil
		}
	}
	need := logical.ColumnSet{}
	m, err := b.newRowMaker(w.coll, nil)
	if err != nil {
		return false, err
	}
	// Read all columns, because checks, generated columns and RETURNING may use any of them.
	for _, c := range w.scan.Out {
		need.Add(c.ID)
	}
	l, err := lo.LowerScan(w.scan, need)
	if err != nil {
		return false, err
	}
	o := l.Open
	if o == nil || len(o.GatewayConds) > 0 {
		return false, nil
	}
	n := &physical.BulkUpdate{Coll: w.coll, Access: o.Read.Access, Dynamic: o.Read.Dynamic}
	n.Update.Source = o.Read.Source
	values := map[uint32]expr.Expr{}
	for _, a := range set {
		x, err := lo.LowerExpr(a.x, o.Columns)
		if err != nil {
			return false, err
		}
		ok, dynamic := optimize.CanPushDown(x)
		if !ok {
			lo.Reads = 0
			return false, nil
		}
		n.Dynamic = n.Dynamic || dynamic
		values[a.col.ID] = x
		n.Update.Set = append(n.Update.Set, plan.Assign{Column: a.col.ID, Value: x})
	}
	if err := b.assignGeneratedColumns(w.coll, n.Update.Source.Columns, values, &n.Update.Set); err != nil {
		return false, err
	}
	if w.check != nil {
		x, err := lo.LowerExpr(w.check, o.Columns)
		if err != nil {
			return false, err
		}
		checkSet(n.Update.Set, n.Update.Source.Columns, x)
		n.Dynamic = true
	}
	if n.Update.Checks, err = b.rowChecks(w.coll, n.Update.Source.Columns); err != nil {
		return false, err
	}
	if !checksArePushable(n.Update.Checks) {
		lo.Reads = 0
		return false, nil
	}
	n.Dynamic = n.Dynamic || slices.ContainsFunc(n.Update.Checks, isDynamic)
	p.Root = withStatementTriggers(n, w.triggers)
	p.Shape = physical.Shape{Writes: physical.One}
	lo.Reads = 0
	if returning == nil {
		return true, nil
	}
	n.Update.Returning = m.AllColumns()
	n.Out = m.Types
	return true, b.bindReturning(p, returning, w.coll, m, w.item.name, w.s.ctes, nil, lo)
}

// lockTargetRows returns the target rows, with the rows that they are joined with, and locks the target
// rows. If shards can evaluate all conditions by themselves, they lock each row as they read it.
func (b *binder) lockTargetRows(lo *optimize.Lowerer, w *writeState, mode plan.LockMode) (logical.Rel, error) {
	if w.alreadyLocked || w.coll.IsView() {
		return w.in, nil
	}
	reads := lo.Reads
	defer func() { lo.Reads = reads }()
	if w.shardsFindRows() {
		l, err := lo.LowerScan(w.scan, nil)
		if err != nil {
			return nil, err
		}
		if l.Open == nil || len(l.Open.GatewayConds) == 0 {
			w.scan.Lock = mode
			return w.in, nil
		}
	}
	r, ok := b.opt.LockScan(w.in, w.scan, mode, plan.Wait)
	if !ok {
		return nil, b.unsupportedError(-1, "this join of the table that is written is not supported")
	}
	return r, nil
}

// planRewrite plans an update whose new rows the gateway computes. The plan reads and locks the rows,
// and then writes their new versions.
func (b *binder) planRewrite(p *physical.Prepared, lo *optimize.Lowerer, w *writeState, set []assignment, returning []ast.Target) error {
	partial, err := b.checkEngineUpdate(w.coll, set)
	if err != nil {
		return err
	}
	key := w.rowKey()
	var extra []logical.Column // the columns of FROM that RETURNING may refer to
	if returning != nil {
		extra = b.fromColumns(w.s.items[1:])
	}
	mode := plan.ForNoKeyUpdate // shards upgrade the lock if a unique key changes
	if slices.ContainsFunc(set, func(a assignment) bool { return w.coll.IsKey(a.col.ID) }) {
		mode = plan.ForUpdate
	}
	in, err := b.lockTargetRows(lo, w, mode)
	if err != nil {
		return err
	}
	top := &logical.Project{Input: in}
	add := func(c logical.Column, x expr.Expr) logical.Column {
		out := b.opt.NewColumn(c.Name, c.Type)
		top.Exprs, top.Out = append(top.Exprs, x), append(top.Out, out)
		return out
	}
	for _, c := range key {
		add(c, c.Ref())
	}
	input := map[uint32]int{}
	for i := range w.scan.Out {
		c := w.scan.Out[i]
		var x expr.Expr = c.Ref()
		if partial && w.check == nil && !w.coll.IsKey(c.Attr) { // a partial update does not need the old values
			x = &expr.Const{Typ: c.Type}
		}
		for _, a := range set {
			if a.col.ID == c.Attr {
				x = a.x
			}
		}
		input[c.Attr] = len(top.Out) - len(key)
		add(c, x)
	}
	m, err := b.newRowMaker(w.coll, input)
	if err != nil {
		return err
	}
	n := &physical.Rewrite{Maker: m, KeyTypes: logical.TypesOf(key), Returning: returning != nil, Extra: logical.TypesOf(extra)}
	n.RowByRow, n.Triggers = b.goesRowByRow(w.coll, w.triggers), w.triggers
	for i := 0; n.RowByRow && i < len(w.scan.Out); i++ {
		add(w.scan.Out[i], w.scan.Out[i].Ref())
	}
	for _, c := range extra {
		add(c, c.Ref())
	}
	if n.Input, err = lo.LowerRoot(top); err != nil {
		return err
	}
	p.Shape = physical.Shape{Reads: requestCount(lo.Reads), Writes: physical.Many, Locks: true, Moves: true}
	if p.Root = engines.Of(w.coll).PlanUpdate(n, &p.Shape, partial); !w.alreadyLocked { // MERGE fires its statement triggers itself.
		p.Root = withStatementTriggers(p.Root, w.triggers)
	}
	if m.Policy, err = compileRowCheck(lo, m, w.check, w.scan.Out); err != nil || returning == nil {
		return err
	}
	n.Out = append(append([]value.Type(nil), m.Types...), n.Extra...)
	return b.bindReturning(p, returning, w.coll, m, w.item.name, w.s.ctes, &returningSources{items: w.s.items[1:], cols: extra}, lo)
}
