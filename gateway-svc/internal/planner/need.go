package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// The binder records required privileges as it resolves names, so that they do not depend on how
// the optimizer transforms the plan.

// newRelationUse returns a RelationUse for a reference to c at the current point of binding. It
// returns nil if c is nil.
func (b *binder) newRelationUse(c *catalog.Collection) *logical.RelationUse {
	if c == nil {
		return nil
	}
	return &logical.RelationUse{Relation: c, As: b.as, Within: b.within}
}

// requireSelectOn makes references to the item's columns require the SELECT privilege on u. If u is
// nil, they require no privilege.
func (it *scopeItem) requireSelectOn(u *logical.RelationUse) {
	for i := range it.cols {
		it.cols[i].use = u
	}
}

// requirePrivilege records that the statement requires a privilege on the given columns of u, or on
// any column if none are given. A privilege of 0 means ownership. u may be nil.
func (b *binder) requirePrivilege(u *logical.RelationUse, privilege catalog.Privileges, columns ...uint32) {
	if u == nil {
		return
	}
	n := b.findOrAddNeed(plan.RequiredPrivilege{As: u.As, Privileges: privilege, Table: plan.Table{ID: u.Relation.ID, Version: u.Relation.Version}})
	n.AnyColumn = privilege&(catalog.SelectPrivilege|catalog.InsertPrivilege|catalog.UpdatePrivilege) != 0
	if u.Relation.RowSecurity && b.Privileges != nil {
		n.Policies, b.security.Privileges = b.Privileges.PolicyDigest(b.Privileges.Role(cmp.Or(u.As, b.User)), u.Relation), b.Privileges
	}
	for _, id := range columns {
		if !slices.Contains(n.Columns, id) {
			n.Columns = append(n.Columns, id)
		}
	}
}

// findOrAddNeed returns the statement's entry for the object, privilege and role of n. It adds n if
// there is no such entry.
func (b *binder) findOrAddNeed(n plan.RequiredPrivilege) *plan.RequiredPrivilege {
	for i := len(b.needs) - 1; i >= 0; i-- {
		if o := &b.needs[i]; o.Table == n.Table && o.Function == n.Function && o.Privileges == n.Privileges && o.As == n.As && o.Schema == n.Schema {
			return o
		}
	}
	if b.needs == nil {
		b.needs = make([]plan.RequiredPrivilege, 0, 2)
	}
	b.needs = append(b.needs, n)
	return &b.needs[len(b.needs)-1]
}

// discardNeedsAfter discards all required privileges except the first n.
func (b *binder) discardNeedsAfter(n int) { b.needs = b.needs[:n] }

// needSchema requires the USAGE privilege on a schema that qualifies a name. It fails at once, so
// that the role does not learn what the schema contains. Names in a view are exempt because they
// were resolved when the view was created, and so is the new table of CREATE TABLE AS.
func (b *binder) needSchema(name string, offset int) error {
	if b.inViews > 0 || b.Internal || name == "" || b.unseen != nil && b.unseen.Schema == name && offset < 0 {
		return nil
	}
	n := b.findOrAddNeed(plan.RequiredPrivilege{Privileges: catalog.UsagePrivilege, Schema: name})
	if b.Privileges != nil && !b.Privileges.MayUse(b.Snapshot, b.Privileges.Role(b.User), name) {
		return b.withPosition(security.Refusal(b.Snapshot, n), offset)
	}
	return nil
}

// needVirtual returns an error if a view reads a system table that the view's owner may not read.
// For the current user, the table itself checks the privilege when it is read.
func (b *binder) needVirtual(v physical.VirtualTable) error {
	if t, ok := v.(interface{ Refuses(*security.Role) error }); ok && b.as != "" && b.defining == nil && b.Privileges != nil {
		return t.Refuses(b.Privileges.Role(b.as))
	}
	return nil
}

// needFunction requires the EXECUTE privilege on a function. It always applies to the role that
// runs the statement, even within a view.
func (b *binder) needFunction(id expr.FuncID) {
	b.findOrAddNeed(plan.RequiredPrivilege{Privileges: catalog.ExecutePrivilege, Function: catalog.ID(id)})
}

// needCalls requires the EXECUTE privilege on the functions that a stored expression calls.
func (b *binder) needCalls(e expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok && c.Invoke != nil {
			b.needFunction(expr.FuncID(c.Invoke.Routine))
			b.markInvoked(catalog.ID(c.Invoke.Routine))
		} else if ok {
			b.needFunction(c.Func)
		}
		return true
	})
}

// mayEvaluate returns an error if the changes apply a function to a table's rows and the current
// user may not execute that function.
func (b *binder) mayEvaluate(changes []*catalog.Change) error {
	if len(changes) == 0 || b.Privileges == nil {
		return nil
	}
	calls := newBinder(b.Context, "")
	for _, c := range changes {
		for _, bound := range evaluatedBy(c) {
			e, _, err := expr.Decode(bound)
			if err != nil {
				return err
			}
			calls.needCalls(e)
		}
	}
	return calls.checkNeeds()
}

// checkNeeds returns an error unless the current user has the privileges that b has recorded.
func (b *binder) checkNeeds() error {
	if n := b.Privileges.FirstMissing(b.Snapshot, b.Privileges.Role(b.User), b.needs); n != nil {
		return security.Refusal(b.Snapshot, n)
	}
	return nil
}

// evaluatedBy returns the encoded expressions that a change evaluates for existing rows.
func evaluatedBy(c *catalog.Change) (all [][]byte) {
	add := func(e *catalog.Expr, f *catalog.Fill) {
		if e != nil {
			all = append(all, e.AsWritten())
		}
		if f != nil {
			all = append(all, f.Bound)
		}
	}
	if x := c.CreateIndex; x != nil {
		add(x.Index.Where, nil)
		for _, p := range x.Index.Parts {
			add(p.Expr, nil)
		}
	}
	for i := 0; c.AlterCollection != nil && i < len(c.AlterCollection.Actions); i++ {
		switch a := &c.AlterCollection.Actions[i]; {
		case a.AddColumn != nil:
			add(a.AddColumn.Generated, a.AddColumn.Fill)
		case a.SetType != nil:
			add(nil, a.SetType.Using)
		case a.AddCheck != nil:
			add(&a.AddCheck.Expr, nil)
		}
	}
	return all
}

// needToWrite requires a privilege on columns of the target of a write, which have the names that
// the statement uses. For a write through views, it requires the privilege on the corresponding
// columns of each view and of the base table.
func (b *binder) needToWrite(c *catalog.Collection, privilege catalog.Privileges, columns []*catalog.Column) {
	t, ids := b.viewChains[c], make([]uint32, len(columns))
	for i, col := range columns {
		if ids[i] = col.ID; t != nil {
			ids[i] = t.views[0].ColumnNamed(col.Name).ID
		}
	}
	if t == nil {
		b.requirePrivilege(b.newRelationUse(c), privilege, ids...)
		return
	}
	for k, u := range t.uses {
		b.requirePrivilege(u, privilege, ids...)
		for i := 0; k < len(t.uses)-1 && i < len(ids); i++ {
			ids[i] = u.Relation.View.Base[ids[i]-1]
		}
	}
}

// needToAssign requires the UPDATE privilege on the columns of a SET clause. A document field
// counts as the doc column.
func (b *binder) needToAssign(c *catalog.Collection, list []ast.Assign) {
	var columns []*catalog.Column
	for i := range list {
		for _, t := range list[i].Columns {
			col := b.visibleTarget(c).ColumnNamed(t.Name)
			if col == nil {
				col = c.ColumnNamed("doc")
			}
			if col.ID == 0 { // a computed column of a view
				continue
			}
			if columns = append(columns, col); len(t.Path) == 0 && col.Name == t.Name { // a partial assignment keeps old data, which errors must not show
				b.markGiven(c, col)
			}
		}
	}
	b.needToWrite(c, catalog.UpdatePrivilege, columns)
}

// needToInsert requires the INSERT privilege on the columns that receive values. An insert of
// documents assigns all columns. UPSERT also requires the UPDATE privilege on all columns except
// the key.
func (b *binder) needToInsert(ins *insertion) {
	c := ins.coll
	var given, replaced []*catalog.Column
	for i := range c.Columns {
		if col := &c.Columns[i]; col.State == catalog.Public && col.Generated == nil {
			if ins.stmt.Documents != nil {
				given = append(given, col)
			}
			if !c.IsKey(col.ID) {
				replaced = append(replaced, col)
			}
		}
	}
	for i := 0; len(ins.input) > 0 && i < len(ins.cols); i++ { // ins.input is empty for DEFAULT VALUES
		if ins.cols[i] != nil {
			given = append(given, ins.cols[i])
		} else {
			given = append(given, c.ColumnNamed("doc"))
		}
	}
	b.markGiven(c, given...)
	if b.needToWrite(c, catalog.InsertPrivilege, given); ins.stmt.Upsert {
		b.needToWrite(c, catalog.UpdatePrivilege, replaced)
	}
}

// markGiven adds columns to Prepared.Given. It skips generated columns, whose values always come from
// other columns.
func (b *binder) markGiven(c *catalog.Collection, columns ...*catalog.Column) {
	for _, col := range columns {
		if col.Generated == nil {
			b.given = append(b.given, catalog.ColumnRef{Collection: c.ID, Column: col.ID})
		}
	}
}

// needArbiters requires the SELECT privilege on the columns of the arbiter constraints of ON
// CONFLICT.
func (b *binder) needArbiters(c *catalog.Collection, n *physical.Insert) {
	var columns []*catalog.Column
	add := func(id uint32) {
		if col := b.visibleTarget(c).Column(id); col != nil && id != 0 {
			columns = append(columns, col)
		}
	}
	addAll := func(s *catalog.Expr) {
		if s == nil {
			return
		}
		if e, err := decodeStored(s); err == nil { // an index that cannot be decoded would not have been chosen
			expr.Columns(e, func(col *expr.Column) { add(uint32(col.Index)) })
		}
	}
	for i := 0; n.KeyArbiter && i < len(c.PrimaryKey); i++ {
		add(c.PrimaryKey[i])
	}
	for _, id := range n.Arbiters {
		addAll(c.Index(id).Where)
		for _, p := range c.Index(id).Parts {
			add(p.Column)
			addAll(p.Expr)
		}
	}
	b.needToWrite(c, catalog.SelectPrivilege, columns)
}

// needToTruncate requires the TRUNCATE privilege on tables. The truncation for ON COMMIT DELETE
// ROWS runs as each table's owner, regardless of the session's current role.
func (b *binder) needToTruncate(tables []*catalog.Collection) {
	for _, c := range tables {
		if b.TempCleanup {
			b.requirePrivilege(&logical.RelationUse{Relation: c, As: viewdef.Owner(b.Snapshot, c)}, 0)
		} else {
			b.requirePrivilege(b.newRelationUse(c), catalog.TruncatePrivilege)
		}
	}
}
