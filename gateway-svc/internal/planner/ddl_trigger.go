package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

// planCreateTrigger plans CREATE TRIGGER.
func (b *binder) planCreateTrigger(p *physical.Prepared, q *ast.CreateTrigger) error {
	p.Command = "CREATE TRIGGER"
	c, err := b.findObject(&q.Table)
	if err != nil {
		return err
	}
	if err := cmp.Or(c.CheckTriggerSupport(), b.authorizer().RequireAny(catalog.TriggerPrivilege, c)); err != nil {
		return err
	}
	t, err := trigger.Define(c, q)
	if err != nil {
		return err
	}
	if p.DefinesTask = t.Async != nil; p.DefinesTask { // It runs as the owner, and turns on change capture.
		if err := b.authorizer().Owns(c); err != nil {
			return err
		}
	}
	if q.When != nil {
		if err := b.defineWhen(c, t, q.When); err != nil {
			return err
		}
	}
	if t.Function, err = b.findTriggerFunction(&q.Function); err != nil {
		return err
	}
	switch old := c.TriggerNamed(t.Name); {
	case old == nil:
	case !q.Replace:
		return triggerExists(c, t.Name)
	case old.Constraint:
		return dberr.New(dberr.DuplicateObject, "trigger \"%s\" for relation \"%s\" is a constraint trigger", t.Name, c.Name)
	case (old.Async == nil) != (t.Async == nil):
		return dberr.New(dberr.InvalidObjectDefinition, "cannot change the execution of trigger \"%s\"", t.Name).
			WithHint("Drop the trigger and create it again. An asynchronous trigger then skips the changes that it has not processed.")
	default:
		t.ID, t.Comment, t.Async = old.ID, old.Comment, old.Async
	}
	b.addAlterActions(p, c, []catalog.Action{{PutTrigger: t}})
	return nil
}

func triggerExists(c *catalog.Collection, name string) error {
	return dberr.New(dberr.DuplicateObject, "trigger \"%s\" for relation \"%s\" already exists", name, c.Name)
}

// oldAndNewScope returns the scope in which OLD and NEW are the rows of c. Columns are numbered as in
// catalog.Trigger.When.
func oldAndNewScope(c *catalog.Collection) *scope {
	s := &scope{clause: clauseTriggerWhen}
	for i, name := range [...]string{"new", "old"} {
		base := i * catalog.OldRow
		it := &scopeItem{name: name, byQualifiedName: true, byBareName: true}
		it.whole = &scopeCol{name: "*", id: base + catalog.WholeRow, typ: value.Of(value.Record)}
		for _, col := range c.Columns {
			if col.State == catalog.Public {
				it.cols = append(it.cols, scopeCol{name: col.Name, id: base + int(col.ID), typ: col.Type, attr: col.ID})
			}
		}
		s.items = append(s.items, it)
	}
	return s
}

// defineWhen binds the WHEN condition of a new trigger, and stores it in t.
func (b *binder) defineWhen(c *catalog.Collection, t *catalog.Trigger, e ast.Expr) error {
	x, err := b.bindStorable(oldAndNewScope(c), e, "trigger WHEN condition")
	if err != nil {
		return err
	}
	if x, err = b.coerceToBool(x, "WHEN", startOffset(e)); err != nil {
		return err
	}
	expr.Columns(x, func(ref *expr.Column) {
		if err == nil {
			err = b.withPosition(trigger.CheckReference(c, t, ref.Index), b.refOffset(ref))
		}
		if id := uint32(ref.Index % catalog.OldRow); id != catalog.WholeRow && !slices.Contains(t.WhenColumns, id) {
			t.WhenColumns = append(t.WhenColumns, id)
		}
	})
	t.When = b.toStoredExpr(x, e)
	return err
}

// findTriggerFunction returns the OID of the function that CREATE TRIGGER names.
func (b *binder) findTriggerFunction(n *ast.Name) (catalog.ID, error) {
	builtin := trigger.BuiltinNamed(n.Name)
	if builtin != 0 && extension.Of(n.Name) == nil && (n.Schema == "" || n.Schema == "pg_catalog") {
		return builtin, nil
	}
	written := n.Name
	if n.Schema != "" {
		written = n.Schema + "." + n.Name
	}
	found, err := b.routinesOnPath(n.Schema, n.Name)
	if err != nil {
		return 0, err
	}
	switch at := slices.IndexFunc(found, func(r *catalog.Routine) bool { return len(r.Inputs()) == 0 }); {
	case at >= 0 && found[at].Result.Type.Kind == value.Trigger:
		return found[at].ID, nil
	case at >= 0:
		return 0, dberr.New(dberr.InvalidObjectDefinition, "function %s must return type trigger", written)
	case builtin != 0:
		return builtin, b.checkCallable(&ast.Func{At: -1, Schema: n.Schema, Name: n.Name})
	}
	return 0, dberr.New(dberr.UndefinedFunction, "function %s() does not exist", written)
}

func noTrigger(c *catalog.Collection, name string) error {
	return dberr.New(dberr.UndefinedObject, "trigger \"%s\" for table \"%s\" does not exist", name, c.Name)
}

// findOwnedTrigger finds a trigger whose table the current user owns.
func (b *binder) findOwnedTrigger(table *ast.Name, name string) (*catalog.Collection, *catalog.Trigger, error) {
	c, err := b.findOwnedObject(table)
	if err != nil {
		return nil, nil, err
	}
	if t := c.TriggerNamed(name); t != nil {
		return c, t, nil
	}
	return nil, nil, noTrigger(c, name)
}

// planRenameTrigger plans ALTER TRIGGER ... RENAME.
func (b *binder) planRenameTrigger(p *physical.Prepared, q *ast.RenameTrigger) error {
	p.Command = "ALTER TRIGGER"
	c, t, err := b.findOwnedTrigger(&q.Table, q.Name)
	if err != nil {
		return err
	}
	if q.To != q.Name && c.TriggerNamed(q.To) != nil {
		return triggerExists(c, q.To)
	}
	b.addAlterActions(p, c, []catalog.Action{{AlterTrigger: &catalog.AlterTrigger{ID: t.ID, Name: q.To}}})
	return nil
}

// planRestartTrigger plans ALTER TRIGGER ... RESTART, which makes an asynchronous trigger skip all
// earlier changes.
func (b *binder) planRestartTrigger(p *physical.Prepared, q *ast.RestartTrigger) error {
	p.Command = "ALTER TRIGGER"
	c, t, err := b.findOwnedTrigger(&q.Table, q.Name)
	if err != nil {
		return err
	}
	if t.Async == nil {
		return dberr.New(dberr.WrongObjectType, "trigger \"%s\" for table \"%s\" is not asynchronous", t.Name, c.Name)
	}
	restarted := *t
	restarted.Async, p.DefinesTask = &catalog.AsyncTrigger{}, true
	b.addAlterActions(p, c, []catalog.Action{{PutTrigger: &restarted}})
	return nil
}

// commentOnTrigger plans COMMENT ON TRIGGER.
func (b *binder) commentOnTrigger(p *physical.Prepared, q *ast.Comment) error {
	c, t, err := b.findOwnedTrigger(&q.Name, q.Sub)
	if err == nil {
		b.addAlterActions(p, c, []catalog.Action{{AlterTrigger: &catalog.AlterTrigger{ID: t.ID, Comment: &q.Text}}})
	}
	return err
}

// planDropTrigger plans DROP TRIGGER.
func (b *binder) planDropTrigger(p *physical.Prepared, q *ast.DropTrigger) error {
	p.Command = "DROP TRIGGER"
	c, err := b.findAlterTarget(p, &q.Table, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	switch t := c.TriggerNamed(q.Name); {
	case t != nil:
		p.DefinesTask = t.Async != nil
		b.addAlterActions(p, c, []catalog.Action{{DropTrigger: t.ID}})
	case q.IfExists:
		addNotice(p, dberr.SuccessfulCompletion, "trigger \"%s\" for relation \"%s\" does not exist, skipping", q.Name, c.Name)
	default:
		return noTrigger(c, q.Name)
	}
	return nil
}

var triggerModes = map[ast.AlterKind]catalog.TriggerMode{
	ast.EnableTrigger: catalog.FiresOnOrigin, ast.EnableReplicaTrigger: catalog.FiresOnReplica,
	ast.EnableAlwaysTrigger: catalog.FiresAlways, ast.DisableTrigger: catalog.FiresNever,
}

// setTriggerModes returns the actions for ENABLE TRIGGER and DISABLE TRIGGER.
func setTriggerModes(p *physical.Prepared, c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, err error) {
	for i := range c.Triggers {
		if t := &c.Triggers[i]; a.Name == "" || a.Name == t.Name {
			actions = append(actions, catalog.Action{AlterTrigger: &catalog.AlterTrigger{ID: t.ID, Mode: triggerModes[a.Kind]}})
			p.DefinesTask = p.DefinesTask || t.Async != nil
		}
	}
	if a.Name != "" && actions == nil {
		return nil, noTrigger(c, a.Name)
	}
	if a.Kind == ast.DisableTrigger && a.Text == "ALL" && (c.Referenced || len(c.ForeignKeys) > 0) {
		addWarning(p, dberr.Warning, "the foreign keys of table \"%s\" are still enforced while its triggers are disabled", c.Name)
	}
	return actions, nil
}

// dropTriggers makes the statement drop the triggers for which goes returns true, and returns their
// descriptions for messages. It skips triggers that the statement already drops and triggers of the
// tables in gone.
func (b *binder) dropTriggers(gone map[catalog.ID]bool, goes func(*catalog.Trigger) bool) (lost []string) {
	for _, t := range b.Snapshot.Triggers(goes) {
		if !gone[t.Table.ID] && !slices.Contains(b.droppedTriggers, t) {
			b.droppedTriggers = append(b.droppedTriggers, t)
			lost = append(lost, "trigger "+t.Name+" on "+t.Table.Kind()+" "+b.displayName(t.Table.Schema, t.Table.Name))
		}
	}
	return lost
}

// dropColumnTriggers drops the triggers that name a column of c.
func (b *binder) dropColumnTriggers(p *physical.Prepared, c *catalog.Collection, column uint32) {
	noticeCascades(p, b.dropTriggers(nil, func(t *catalog.Trigger) bool { return c.Trigger(t.ID) != nil && t.UsesColumn(column) }))
}

// insertTriggerDrops inserts the drops of b.droppedTriggers before the plan's other changes.
func (b *binder) insertTriggerDrops(p *physical.Prepared) {
	for _, t := range b.droppedTriggers {
		alterFirst(p, t.Table, catalog.Action{DropTrigger: t.ID})
	}
}
