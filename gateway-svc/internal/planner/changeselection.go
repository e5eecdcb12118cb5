package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// StreamNamed returns the change stream that a text names, as an identifier would in a statement.
func StreamNamed(c *Context, text string) (*catalog.Stream, error) {
	name := ast.Name{At: -1, Name: text}
	if x, err := sql.ParseExpr(text); err == nil {
		if ref, ok := x.(*ast.ColumnRef); ok && !ref.Star && len(ref.Parts) <= 3 {
			parts := append([]string{"", ""}, ref.Parts...)[len(ref.Parts)-1:]
			name.Catalog, name.Schema, name.Name = parts[0], parts[1], parts[2]
		}
	}
	return newBinder(c, "").findStream(&name)
}

// selectionBinder plans a physical.ChangeSelection.
type selectionBinder struct {
	*binder
	sel *physical.ChangeSelection
	lo  *optimize.Lowerer
}

func newSelectionBinder(b *binder) *selectionBinder {
	sel := &physical.ChangeSelection{Snapshot: b.Snapshot, Evaluator: &physical.Evaluator{}}
	sel.Plan = &physical.Prepared{Command: "SELECT", ReadOnly: true, Root: sel.Evaluator}
	return &selectionBinder{binder: b, sel: sel, lo: b.opt.NewLowerer(sel.Plan)}
}

func (b *selectionBinder) finish() (*physical.ChangeSelection, error) {
	if len(b.sel.Plan.Subplans) > 0 { // The subqueries run for many rows.
		b.sel.Plan.Shape.Reads = physical.Many
	}
	if b.lockedReads {
		return nil, b.unsupportedError(-1, "a row policy that locks rows cannot be applied to changes")
	}
	_, err := b.finishPlan(b.sel.Plan)
	return b.sel, err
}

// SelectChanges plans what the current user sees of a change stream or a topic. It checks the privilege on
// a stream. The caller must check the privileges that the plan requires.
func SelectChanges(c *Context, source catalog.ID) (*physical.ChangeSelection, error) {
	b := newSelectionBinder(newBinder(c, ""))
	if topic := c.Snapshot.Collection(source); topic != nil && topic.IsTopic() && topic.Life == catalog.InUse {
		b.sel.Topic = topic
		b.requirePrivilege(b.newRelationUse(topic), catalog.SelectPrivilege, catalog.MessageKeyColumn, catalog.PayloadColumn)
		return b.finish()
	}
	stream := c.Snapshot.Stream(source)
	if stream == nil {
		return nil, dberr.New(dberr.UndefinedObject, "the change stream or topic with OID %d does not exist", source).
			WithDetail("It has been dropped, or its creation has not been committed.")
	}
	if err := c.Privileges.CheckStreamRead(c.Privileges.Role(c.User), stream); err != nil {
		return nil, err
	}
	b.sel.Start, b.sel.Operations = stream.Start, stream.Operations
	for i := range stream.Tables {
		if err := b.addStreamTable(&stream.Tables[i]); err != nil {
			return nil, err
		}
	}
	return b.finish()
}

func (b *selectionBinder) addStreamTable(st *catalog.StreamTable) error {
	log := b.Snapshot.ChangeLogOf(st.Table)
	if log == nil { // The table was dropped, and its last events have been trimmed.
		return nil
	}
	t := &physical.SelectedTable{Log: log, Table: b.Snapshot.TableByObject(st.Table), Start: st.Start, Shown: st.Columns}
	b.sel.Tables = append(b.sel.Tables, t)
	if t.Table == nil { // The table's grants and policies are gone.
		role := b.Privileges.Role(b.User)
		owns := role.Inherits(cmp.Or(log.LastOwner, catalog.FirstUser)) || role.Inherits(catalog.OwnAllObjects)
		t.Columns, t.RowsHidden = b.Snapshot.LastLayout(st.Table).Columns, !owns
	} else {
		row, use, err := b.describeTable(t)
		if err != nil {
			return err
		}
		for _, col := range row {
			if len(st.Columns) == 0 || slices.Contains(st.Columns, col.Attr) {
				b.requirePrivilege(use, catalog.SelectPrivilege, col.Attr)
			}
		}
	}
	if st.Where == nil || t.RowsHidden {
		return nil
	}
	positions := map[int]int{}
	for i, col := range t.Columns {
		positions[int(col.ID)] = i
	}
	for _, id := range st.WhereColumns {
		if _, ok := positions[int(id)]; !ok {
			return dberr.New(dberr.UndefinedColumn, "the row filter %s of the change stream uses a column that has been dropped", st.Where.SQL)
		}
	}
	if t.Table != nil {
		need := plan.RequiredPrivilege{Table: plan.Table{ID: t.Table.ID, Version: t.Table.Version}, Privileges: catalog.SelectPrivilege, Columns: st.WhereColumns}
		t.WhereHidden = b.Privileges.FirstMissing(b.Snapshot, b.Privileges.Role(b.User), []plan.RequiredPrivilege{need}) != nil
	}
	defer b.discardNeedsAfter(len(b.needs)) // The stream's owner chose the filter.
	var err error
	t.Where, err = b.compileStored(st.Where, positions)
	return err
}

// describeTable fills in the columns and the row policies of a table that exists, and requires the SELECT
// privilege on its primary key. It returns the columns for binding further expressions.
func (b *selectionBinder) describeTable(t *physical.SelectedTable) ([]logical.Column, *logical.RelationUse, error) {
	c := t.Table
	row, use := b.newScan(c).Out, b.newRelationUse(c)
	for _, col := range row {
		t.Columns = append(t.Columns, *c.Column(col.Attr))
	}
	if b.requirePrivilege(use, catalog.SelectPrivilege); !c.HiddenKey {
		b.requirePrivilege(use, catalog.SelectPrivilege, c.PrimaryKey...)
	}
	if t.Log != nil {
		t.HiddenKeyColumns = b.unreadableKeyColumns(c, t.Log)
	}
	policies, err := b.applicablePolicies(c, "")
	if policies == nil {
		return row, use, err
	}
	conds, err := b.policyConds(policies, catalog.SelectPrivilege, usingCondition, row)
	if err != nil {
		return nil, nil, err
	}
	var all []expr.Expr
	var used logical.ColumnSet
	for _, cond := range conds {
		all = append(all, cond.x)
		b.opt.AddUsedColumns(&used, cond.x)
	}
	for _, col := range row {
		if used.Has(col.ID) {
			t.PolicyColumns = append(t.PolicyColumns, col.Attr)
		}
	}
	t.Policy, err = b.compileOver(row, logical.Conjunction(all))
	return row, use, err
}

// unreadableKeyColumns returns the columns of a table's earlier primary keys that the current user may not
// read. Only the table's owner may read one that has been dropped.
func (b *selectionBinder) unreadableKeyColumns(c *catalog.Collection, log *catalog.ChangeLog) (hidden []uint32) {
	role := b.Privileges.Role(b.User)
	for _, layout := range log.Layouts {
		for _, id := range layout.PrimaryKey {
			need := plan.RequiredPrivilege{Table: plan.Table{ID: c.ID, Version: c.Version}}
			if c.Column(id) != nil {
				need.Privileges, need.Columns = catalog.SelectPrivilege, []uint32{id}
			}
			if id != catalog.RowID && !c.IsKey(id) && b.Privileges.FirstMissing(b.Snapshot, role, []plan.RequiredPrivilege{need}) != nil {
				hidden = append(hidden, id)
			}
		}
	}
	return hidden
}

// compileOver compiles an expression over rows with the given columns.
func (b *selectionBinder) compileOver(row []logical.Column, x expr.Expr) (*exec.Compiled, error) {
	layout := make(optimize.Layout, len(row))
	for i := range row {
		layout[i] = row[i].ID
	}
	compiled, _, err := b.lo.Compile(x, layout)
	return compiled, err
}
