package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
)

// viewChain describes a write through a view: the chain of views from the one that the statement
// names down to the base table.
type viewChain struct {
	verb  verb
	views []*catalog.Collection // outermost first
	// visible is the base table with the name and the columns of the outermost view. Columns that are
	// not base table columns have ID 0.
	visible *catalog.Collection
	// checked reports for each view whether new rows must satisfy its condition.
	checked []bool
	// uses holds the references to the views, followed by the reference to the base table.
	uses []*logical.RelationUse
}

// verb names a kind of write as error messages do.
type verb string

const (
	inserting verb = "insert into"
	updating  verb = "update"
	deleting  verb = "delete from"
)

var insteadOfHints = map[verb]string{
	inserting: "To enable inserting into the view, provide an INSTEAD OF INSERT trigger.",
	updating:  "To enable updating the view, provide an INSTEAD OF UPDATE trigger.",
	deleting:  "To enable deleting from the view, provide an INSTEAD OF DELETE trigger.",
}

const noColumnsToWrite = "Views that have no updatable columns are not automatically updatable."

// whyNotUpdatable returns the reason why the view that is being defined is not automatically
// updatable, or "" if it is.
func (b *binder) whyNotUpdatable(s *scope, q *ast.Select) string {
	why := "that do not select from a single table or view"
	switch sources := b.defining.view.Sources; {
	case q.Distinct:
		why = "containing DISTINCT"
	case q.GroupBy != nil:
		why = "containing GROUP BY"
	case q.Having != nil:
		why = "containing HAVING"
	case q.Op != ast.NoSetOp:
		why = "containing UNION, INTERSECT, or EXCEPT"
	case q.With != nil:
		why = "containing WITH"
	case q.Limit != nil || q.Offset != nil:
		why = "containing LIMIT or OFFSET"
	case q.Values != nil:
	case s.group.grouped:
		why = "that return aggregate functions"
	case len(s.windows.rels) > 0:
		why = "that return window functions"
	case len(s.sets.calls) > 0:
		why = "that return set-returning functions"
	case len(s.items) == 1 && len(sources) > 0 && sources[0].Alias == aliasOf(s.items[0]):
		if c := b.Snapshot.Collection(sources[0].ID); c.Kind() == "view" || c.Kind() == "table" {
			return ""
		}
	}
	return "Views " + why + " are not automatically updatable."
}

// resolveWriteTarget resolves the target of a write. For a view, it returns a private copy of the base
// table's descriptor, under which b.viewChains records the chain of views. A view with an INSTEAD OF
// trigger for the write ends the chain, and takes the place of the table.
func (b *binder) resolveWriteTarget(n *ast.Name, v verb) (*catalog.Collection, error) {
	c, err := b.findRelation(n)
	if err != nil {
		return nil, err
	}
	if c.IsTopic() && v == inserting {
		b.lockTable(c, lock.RowExclusive)
		return c, nil
	}
	if !c.IsView() || c.IsGraph() || c.HasInsteadOf(verbEvents[v]) {
		return c, b.checkWriteTarget(c)
	}
	t, cascaded := &viewChain{verb: v, uses: []*logical.RelationUse{b.newRelationUse(c)}}, false
	for c.IsView() && !c.HasInsteadOf(verbEvents[v]) {
		why := c.View.Fixed
		if why == "" && v != deleting && cmp.Or(c.View.Base...) == 0 {
			why = noColumnsToWrite
		}
		if why != "" {
			return nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "cannot %s view \"%s\"", v, c.Name).WithDetail("%s", why).WithHint("%s", insteadOfHints[v])
		}
		check := viewdef.Option(c.View, "check_option")
		cascaded = cascaded || check == "cascaded"
		b.lockTable(c, lock.RowExclusive)
		t.views, t.checked = append(t.views, c), append(t.checked, v != deleting && (cascaded || check != ""))
		as := viewdef.RunsAs(b.Snapshot, c)
		if c = b.Snapshot.Collection(c.View.Sources[0].ID); c == nil || c.Life != catalog.InUse {
			return nil, catalog.ErrRewriting
		}
		b.addDependency(c)
		t.uses = append(t.uses, &logical.RelationUse{Relation: c, As: as})
	}
	table := t.buildTables(c)
	if b.viewChains == nil {
		b.viewChains = map[*catalog.Collection]*viewChain{}
	}
	b.viewChains[table] = t
	return table, b.checkWriteTarget(c)
}

// checkWriteTarget is checkWritable for a table, or for a view with an INSTEAD OF trigger.
func (b *binder) checkWriteTarget(c *catalog.Collection) error {
	if !c.IsView() || c.IsGraph() {
		return b.checkWritable(c)
	}
	b.lockTable(c, lock.RowExclusive)
	return nil
}

// buildTables sets t.visible, and returns a copy of the base table c with the column defaults of
// the views applied.
func (t *viewChain) buildTables(c *catalog.Collection) *catalog.Collection {
	table, face := *c, *c
	table.Columns = slices.Clone(c.Columns)
	for i, v := range slices.Backward(t.views) {
		for _, col := range v.Columns {
			if id, _, _ := t.baseColumn(i, col.ID); id != 0 && col.Default != nil {
				table.Column(id).Default = col.Default
			}
		}
	}
	face.Name, face.Schemaless, face.Columns, t.visible = t.views[0].Name, false, nil, &face
	for _, col := range t.views[0].Columns {
		name := col.Name
		if col.ID, _, _ = t.baseColumn(0, col.ID); col.ID != 0 {
			col = *table.Column(col.ID)
		}
		col.Name = name
		face.Columns = append(face.Columns, col)
	}
	return &table
}

// baseColumn returns the base table column that corresponds to a column of the given view. For a
// computed column it returns 0, the view that computes it, and its name there.
func (t *viewChain) baseColumn(view int, column uint32) (id uint32, in *catalog.Collection, as string) {
	for _, v := range t.views[view:] {
		below := v.View.Base[column-1]
		if below == 0 {
			return 0, v, v.Column(column).Name
		}
		column = below
	}
	return column, nil, ""
}

// visibleTarget returns the target table of a write with the name and columns that the statement uses.
func (b *binder) visibleTarget(c *catalog.Collection) *catalog.Collection {
	if t := b.viewChains[c]; t != nil {
		return t.visible
	}
	return c
}

// checkAssignable returns an error if one of the columns of t.visible is not a base table column,
// or if two are the same base table column. t may be nil.
func (t *viewChain) checkAssignable(table *catalog.Collection, cols []*catalog.Column) error {
	for i := 0; t != nil && i < len(cols); i++ {
		id, in, as := t.baseColumn(0, t.views[0].ColumnNamed(cols[i].Name).ID)
		if id == 0 {
			return dberr.New(dberr.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"", t.verb, as, in.Name).
				WithDetail("View columns that are not columns of their base relation are not updatable.")
		}
		if slices.ContainsFunc(cols[:i], func(o *catalog.Column) bool { return o.ID == id }) {
			return dberr.New(dberr.SyntaxError, "multiple assignments to same column \"%s\"", table.Column(id).Name)
		}
	}
	return nil
}

// assignThrough binds the SET clause of a write through a view. DEFAULT means the view's own
// default, or NULL.
func (b *binder) assignThrough(s *scope, c *catalog.Collection, list []ast.Assign, item *scopeItem) ([]assignment, error) {
	t := b.viewChains[c]
	face := *t.visible
	face.Columns = slices.Clone(face.Columns)
	for i := range face.Columns {
		face.Columns[i].Default, face.Columns[i].Sequence = t.views[0].Columns[i].Default, 0
	}
	set, err := b.bindAssignments(s, &face, list, item)
	var cols []*catalog.Column
	for _, a := range set {
		cols = append(cols, a.col)
	}
	return set, cmp.Or(err, t.checkAssignable(c, cols))
}

// returningList returns a statement's RETURNING list. If there is none but rows must be returned for
// WITH CHECK OPTION, it returns an empty, non-nil list. t may be nil.
func (t *viewChain) returningList(list []ast.Target) []ast.Target {
	if list == nil && t != nil && slices.Contains(t.checked, true) {
		return []ast.Target{}
	}
	return list
}

// exposeViewColumns changes it, the scope item for a row of the target table, so that it has the
// columns of the view that the statement names. It returns the WHERE conditions of the views,
// innermost first, with nil for a view that has none.
func (b *binder) exposeViewColumns(c *catalog.Collection, it *scopeItem) (conds []expr.Expr, err error) {
	t := b.viewChains[c]
	if t == nil {
		it.requireSelectOn(b.newRelationUse(c))
		return nil, nil
	}
	it.requireSelectOn(t.uses[len(t.views)])
	it.cols = slices.DeleteFunc(slices.Clone(it.cols), func(col scopeCol) bool { return c.ColumnNamed(col.name) == nil })
	for i, v := range slices.Backward(t.views) {
		var cond expr.Expr
		err := b.inView(v, func(q *ast.Select) (err error) {
			cond, err = b.applyViewToItem(v, q, it)
			return err
		})
		if err != nil {
			return nil, err
		}
		it.requireSelectOn(t.uses[i])
		conds = append(conds, cond)
	}
	return conds, nil
}

func (b *binder) applyViewToItem(v *catalog.Collection, q *ast.Select, it *scopeItem) (cond expr.Expr, err error) {
	from, below := q.From[0].(*ast.Table), *it
	below.name = from.Name.Name
	if err := b.applyAlias(&below, &from.Alias, below.name); err != nil {
		return nil, err
	}
	s := &scope{items: []*scopeItem{&below}, clause: clauseWhere}
	targets, err := b.bindTargets(s, q.Targets)
	if err != nil {
		return nil, err
	}
	it.schema, it.cols, it.doc = v.Schema, nil, nil
	for i, t := range targets {
		if t.x, err = b.defaultToText(t.x, t.offset); err != nil {
			return nil, err
		}
		col := scopeCol{name: t.name, typ: t.x.Type(), table: v.ID, attr: uint32(i + 1)}
		if plain, ok := t.x.(*expr.Column); ok {
			col.id = plain.Index
		} else {
			col.id, col.merged = b.opt.NewColumn(t.name, col.typ).ID, t.x
		}
		it.cols = append(it.cols, col)
	}
	if q.Where == nil {
		return nil, nil
	}
	return b.bindCondition(s, q.Where, "WHERE")
}

// demandVisible returns the check of an existing row that ON CONFLICT DO UPDATE is about to read.
// The check evaluates policy, which may be nil, and then the conditions that exposeViewColumns
// returned, from the bottom up, so that no condition sees a row that an earlier one hides. t may be
// nil.
func (t *viewChain) demandVisible(policy expr.Expr, conds []expr.Expr) expr.Expr {
	check := policy
	for i, cond := range conds {
		if cond == nil {
			continue
		}
		visible := expr.DemandVisible(cond, t.views[len(conds)-1-i].Name)
		if check != nil {
			visible = optimize.OnlyIf(check, visible, optimize.FalseConst)
		}
		check = visible
	}
	return check
}

// addCheckOptions is like exposeViewColumns for the rows that the plan's root has written and returns
// with the layout cols. It adds the checks for the views' WITH CHECK OPTION on top of the root.
func (b *binder) addCheckOptions(lo *optimize.Lowerer, p *physical.Prepared, c *catalog.Collection, m *physical.RowMaker, it *scopeItem, cols optimize.Layout) error {
	conds, err := b.exposeViewColumns(c, it)
	for i, cond := range conds {
		t, at := b.viewChains[c], len(conds)-1-i
		if cond == nil || !t.checked[at] {
			continue
		}
		x, _, err := lo.Compile(cond, cols)
		if err != nil {
			return err
		}
		p.Root = &physical.CheckOption{Input: p.Root, Maker: m, View: t.views[at].Name, Cond: *x}
		p.Shape.Writes = physical.Many // the write must not commit before the check
		if logical.HasSubquery(cond) {
			p.Shape = partsShape // so that the subquery does not see the statement's own writes
		}
	}
	return err
}
