package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Action plans the referential action SET NULL, SET DEFAULT or ON UPDATE CASCADE for the given
// columns of a foreign key. Without columns, it plans an ON DELETE CASCADE that fires triggers. replica is
// as in Context.
func Action(snap *catalog.Snapshot, r catalog.Reference, action catalog.RefAction, columns []uint32, replica bool) (a *physical.Action, err error) {
	b, c := newBinder(&Context{Snapshot: snap, Replica: replica}, ""), r.Child
	read, input := slices.Clone(c.PrimaryKey), map[uint32]int{}
	for i := range c.Columns {
		if col := &c.Columns[i]; isWritable(col) {
			input[col.ID] = len(read) - len(c.PrimaryKey)
			read = append(read, col.ID)
		}
	}
	a = &physical.Action{Source: plan.SourceOf(c, read)}
	a.Source.Lock = plan.ForNoKeyUpdate
	if a.Rewrite.Maker, err = b.newRowMaker(c, input); err != nil {
		return nil, err
	}
	for _, id := range c.PrimaryKey {
		a.Rewrite.KeyTypes = append(a.Rewrite.KeyTypes, c.KeyType(id))
	}
	if columns == nil {
		b.discardNeedsAfter(0) // A delete evaluates no defaults and no checks.
		a.Triggers, err = b.triggersToFire(c, catalog.DeleteEvent, nil)
		a.Source.Lock, a.RowByRow, a.RequiredPrivileges = plan.ForUpdate, true, b.needs
		return a, err
	}
	if a.Triggers, err = b.triggersToFire(c, catalog.UpdateEvent, withGeneratedColumns(c, columns)); err != nil {
		return nil, err
	}
	for _, id := range r.Key.Columns {
		a.Key = append(a.Key, len(c.PrimaryKey)+input[id])
	}
	u := &plan.Update{Source: plan.Source{Table: a.Source.Table, Columns: a.Source.Columns, Types: a.Source.Types}}
	values, inPlace := map[uint32]expr.Expr{}, true
	for _, id := range columns {
		x, err := b.actionValue(r, action, c.Column(id))
		if err == nil {
			x, err = b.withDomainChecks(c.Column(id), x)
		}
		if err != nil {
			return nil, err
		}
		set, err := exec.Compile(x)
		if err != nil {
			return nil, err
		}
		a.At, a.Set = append(a.At, len(c.PrimaryKey)+input[id]), append(a.Set, set)
		values[id], u.Set = x, append(u.Set, plan.Assign{Column: id, Value: x})
		ok, dynamic := optimize.CanPushDown(x)
		inPlace = inPlace && ok && !dynamic
	}
	if err := b.assignGeneratedColumns(c, u.Source.Columns, values, &u.Set); err != nil {
		return nil, err
	}
	if inPlace && !slices.ContainsFunc(u.Set, func(s plan.Assign) bool { return c.IsKey(s.Column) }) {
		a.InPlace = u
		u.Checks, err = b.rowChecks(c, u.Source.Columns)
	}
	a.RequiredPrivileges, a.RowByRow = b.needs, a.Triggers != nil || b.callsRoutine()
	return a, err
}

// actionValue returns the value that a referential action assigns to a column.
func (b *binder) actionValue(r catalog.Reference, action catalog.RefAction, col *catalog.Column) (expr.Expr, error) {
	switch action {
	case catalog.RefSetNull:
		return &expr.Const{Typ: col.Type}, nil
	case catalog.RefSetDefault:
		return b.defaultOf(col)
	}
	parent, at := b.Snapshot.Collection(r.Key.Parent), slices.Index(r.Key.Columns, col.ID)
	key := &expr.Param{Index: at, Typ: parent.KeyType(r.Key.ParentColumns(parent)[at])}
	return expr.Coerce(key, col.Type, expr.Assignment, -1)
}
