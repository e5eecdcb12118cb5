package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

func lowerWords(s string) string { return strings.ToLower(s) }

// findAlterTarget finds the table of an ALTER statement. If the table does not exist and ifExists
// is set, it adds a notice and returns nil.
func (b *binder) findAlterTarget(p *physical.Prepared, n *ast.Name, ifExists bool) (*catalog.Collection, error) {
	p.Changes = []*catalog.Change{}
	c, err := b.findOwnedObject(n)
	if err == nil || !ifExists || dberr.CodeOf(err) != dberr.UndefinedTable && dberr.CodeOf(err) != dberr.InvalidSchemaName {
		return c, err
	}
	addNotice(p, dberr.SuccessfulCompletion, "relation \"%s\" does not exist, skipping", n.Name)
	return nil, nil
}

// planAlter plans ALTER TABLE.
func (b *binder) planAlter(p *physical.Prepared, q *ast.AlterTable) error {
	p.Command = "ALTER " + string(q.Type)
	if q.Type != "TABLE" && q.Type != "COLLECTION" && q.Type != "TIMESERIES" && q.Type != ast.Topic && q.Type != "SEQUENCE" && !isView(q.Type) {
		return b.unsupportedError(-1, "ALTER %s is not supported", q.Type)
	}
	c, err := b.findAlterTarget(p, &q.Name, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	if a := &q.Actions[0]; a.Kind == ast.SetSchema && len(q.Actions) == 1 {
		return b.setSchema(p, c, a.Name)
	}
	if wrong := checkKind(c, q.Type); wrong != nil && (isView(q.Type) || q.Type == "TIMESERIES" || q.Type == ast.Topic) {
		return wrong
	}
	next := c.NextColumn
	var actions []catalog.Action
	now := *c                       // the table after the actions planned so far
	var followUps []*catalog.Change // changes that must follow, because they need the new columns
	var added []*ast.ColumnDef
	for _, clause := range sortByPass(c, q.Actions) {
		if c.View != nil {
			if a, done, err := b.alterView(&now, clause); err != nil {
				return err
			} else if done {
				actions = append(actions, a...)
				continue
			}
		}
		a, more, err := b.alterClause(p, &now, clause, &next)
		if err != nil {
			return err
		}
		actions, followUps = append(actions, a...), append(followUps, more...)
		if clause.Kind == ast.AddColumn && len(a) > 0 {
			added = append(added, clause.Column)
		}
	}
	for _, d := range added { // Foreign keys come last, because they may reference any key that the statement adds.
		more, err := b.planColumnKeys(&now, d, ast.ForeignKey)
		if err != nil {
			return err
		}
		followUps = append(followUps, more...)
	}
	actions, keys, err := b.rebindForNewTypes(p, c, &now, actions)
	if err != nil {
		return err
	}
	b.addAlterActions(p, c, actions)
	p.Changes = slices.Concat(p.Changes, keys, followUps)
	return nil
}

// alterClause plans one clause of ALTER TABLE, and updates c to reflect it. followUps holds separate
// changes that must be applied after the actions.
func (b *binder) alterClause(p *physical.Prepared, c *catalog.Collection, a *ast.AlterAction, next *uint32) (actions []catalog.Action, followUps []*catalog.Change, err error) {
	if actions, handled, err := engines.Of(c).Alter(engineBinder{b}, c, a); handled {
		return actions, nil, err
	}
	if a.Kind == ast.AddConstraint && a.Constraint.UsingIndex != "" {
		return b.usingIndex(p, c, a.Constraint)
	}
	if key, err := b.alterKeys(c, a); key != nil || err != nil {
		return nil, []*catalog.Change{key}, err
	}
	if actions, err = b.alterAction(p, c, a, next); err != nil {
		return nil, nil, err
	}
	if applyToCopy(c, actions); len(actions) == 0 || actions[0].AddColumn == nil {
		return actions, nil, nil
	}
	keys, err := b.planColumnKeys(c, a.Column, ast.UniqueConstraint)
	if err != nil {
		return nil, nil, err
	}
	conform, err := b.validateNewColumn(c, actions[0].AddColumn)
	return actions, append(conform, keys...), err
}

// addAlterActions appends actions to the statement's change of a table. A second change for the
// same table would fail, because it would expect the version that the first one has replaced.
func (b *binder) addAlterActions(p *physical.Prepared, c *catalog.Collection, actions []catalog.Action) {
	for i, change := range p.Changes {
		if x := change.AlterCollection; len(actions) > 0 && x != nil && x.ID == c.ID {
			actions, p.Changes = append(x.Actions, actions...), slices.Delete(p.Changes, i, i+1)
			break
		}
	}
	if len(actions) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Version: c.Version, Actions: actions}})
	}
}

func (b *binder) alterAction(p *physical.Prepared, c *catalog.Collection, a *ast.AlterAction, next *uint32) ([]catalog.Action, error) {
	one := func(x catalog.Action) ([]catalog.Action, error) { return []catalog.Action{x}, nil }
	if c.IsSequence() && a.Kind != ast.OwnerTo && a.Kind != ast.SetLogged && a.Kind != ast.SetUnlogged {
		return nil, b.errorf(-1, dberr.WrongObjectType, "this ALTER action cannot be performed on relation \"%s\"", c.Name).
			WithDetail("This operation is not supported for sequences.")
	}
	switch a.Kind {
	case ast.AddColumn:
		return b.addColumn(p, c, a, next)
	case ast.AddConstraint:
		return b.addConstraint(c, a.Constraint)
	case ast.DropConstraint:
		if c.ForeignKeyNamed(a.Name) != nil {
			return one(catalog.Action{DropForeignKey: a.Name})
		}
		if c.CheckNamed(a.Name) != nil {
			return one(catalog.Action{DropCheck: a.Name})
		}
		if a.Name == c.PrimaryKeyName && !c.HiddenKey {
			return b.dropPrimaryKey(p, c, a.Cascade), nil
		}
		if ix := c.IndexNamed(a.Name); ix != nil && ix.Constraint {
			if a.Cascade {
				b.dropForeignKeys(p, func(r catalog.Reference) bool { return r.Key.Index == ix.ID })
			}
			return one(catalog.Action{DropIndex: ix.ID})
		}
		if c.ConstraintTriggerNamed(a.Name) != nil {
			what := a.Name + " on table " + b.displayName(c.Schema, c.Name)
			return nil, b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop constraint %s because trigger %[1]s requires it", what).
				WithHint("You can drop trigger %s instead.", what)
		}
		if a.IfExists {
			addNotice(p, dberr.SuccessfulCompletion, "constraint \"%s\" of relation \"%s\" does not exist, skipping", a.Name, c.Name)
			return nil, nil
		}
		return nil, b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of relation \"%s\" does not exist", a.Name, c.Name)
	case ast.EnableRowSecurity, ast.DisableRowSecurity, ast.ForceRowSecurity, ast.NoForceRowSecurity:
		return one(rowSecurityAction(a.Kind))
	case ast.EnableTrigger, ast.DisableTrigger, ast.EnableReplicaTrigger, ast.EnableAlwaysTrigger:
		return setTriggerModes(p, c, a)
	case ast.AlterConstraint:
		return b.alterConstraint(c, a.Constraint)
	case ast.OwnerTo:
		owner, err := b.resolveRole(a.Name)
		return []catalog.Action{{SetOwner: owner}}, err
	case ast.SetOptions:
		for i := range a.Options {
			if err := checkAlterParameter(&a.Options[i]); err != nil {
				return nil, err
			}
		}
		return setChangesActions(c, a)
	case ast.ResetOptions:
		return setChangesActions(c, a)
	case ast.ReplicaIdentity:
		return nil, checkReplicaIdentity(c, a.Name)
	case ast.SetStatistics, ast.SetStorage, ast.SetLogged, ast.SetUnlogged, ast.Tune:
		return nil, nil // these have no effect in NodeDB
	case ast.ValidateConstraint:
		switch foreign, check := c.ForeignKeyNamed(a.Name), c.CheckNamed(a.Name); {
		case a.Name == c.PrimaryKeyName && !c.HiddenKey, c.IndexNamed(a.Name) != nil:
			return nil, b.errorf(-1, dberr.WrongObjectType, "constraint \"%s\" of relation \"%s\" is not a foreign key or check constraint", a.Name, c.Name)
		case foreign != nil && foreign.NotValid && foreign.ID == 0, check != nil && check.NotValid && check.ID == 0:
			return nil, b.unsupportedError(-1, "constraint \"%s\" cannot be validated by the statement that adds it as NOT VALID", a.Name)
		case foreign != nil && foreign.NotValid:
			return one(catalog.Action{ValidateForeignKey: a.Name})
		case foreign != nil:
		case check == nil:
			return nil, b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of relation \"%s\" does not exist", a.Name, c.Name)
		case check.NotValid:
			return one(catalog.Action{ValidateCheck: a.Name})
		}
		return nil, nil
	case ast.DropColumn, ast.SetDefault, ast.DropDefault, ast.SetNotNull, ast.DropNotNull, ast.SetType,
		ast.AddIdentity, ast.SetIdentity, ast.DropIdentity, ast.DropExpression:
	default:
		return nil, b.unsupportedError(a.Pos(), "this form of ALTER TABLE is not supported")
	}
	col := c.ColumnNamed(a.Name)
	if col == nil {
		if a.Kind == ast.DropColumn && a.IfExists {
			addNotice(p, dberr.SuccessfulCompletion, "column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, c.Name)
			return nil, nil
		}
		return nil, b.noColumn(c, a.Name, -1)
	}
	if c.Schemaless {
		return nil, b.unsupportedError(a.Pos(), "column \"%s\" of a schemaless collection cannot be altered", a.Name)
	}
	switch a.Kind {
	case ast.AddIdentity, ast.SetIdentity, ast.DropIdentity:
		return b.alterIdentity(p, c, col, a)
	case ast.DropColumn:
		return b.dropColumn(p, c, col, a.Cascade), nil
	case ast.DropExpression:
		return b.dropExpression(p, c, col, a.IfExists)
	case ast.SetDefault:
		d, err := b.defaultExpr(col, a.Expr)
		if err != nil {
			return nil, err
		}
		return one(catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID, Default: d}})
	case ast.DropDefault:
		return one(catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID}})
	case ast.SetNotNull:
		if col.NotNull {
			return nil, nil
		}
		return one(catalog.Action{SetNotNull: col.ID})
	case ast.DropNotNull:
		if !col.NotNull {
			return nil, nil
		}
		return one(catalog.Action{DropNotNull: col.ID})
	}
	return b.setType(p, c, col, a)
}

// dropPrimaryKey removes the primary key from c, which is the statement's private copy of the
// table.
func (b *binder) dropPrimaryKey(p *physical.Prepared, c *catalog.Collection, cascade bool) []catalog.Action {
	if cascade {
		b.dropViewsOnce(p, map[catalog.ID]bool{}, b.Snapshot.GroupingByKey(c.ID))
		b.dropForeignKeys(p, func(r catalog.Reference) bool { return r.Key.Parent == c.ID && r.Key.Index == 0 })
	}
	c.HiddenKey, c.PrimaryKey = true, []uint32{catalog.RowID}
	return []catalog.Action{{DropPrimaryKey: true}}
}

// dropColumn drops a column, together with its indexes and constraints.
func (b *binder) dropColumn(p *physical.Prepared, c *catalog.Collection, col *catalog.Column, cascade bool) (out []catalog.Action) {
	if c.IsKey(col.ID) {
		out = b.dropPrimaryKey(p, c, cascade)
	}
	if cascade {
		for i := range c.Columns {
			if k := &c.Columns[i]; slices.Contains(columnsOf(k.Generated), col.ID) {
				noticeCascades(p, []string{"column " + k.Name + " of table " + expr.QuoteIdent(c.Name)})
				out = append(out, b.dropColumn(p, c, k, true)...)
			}
		}
		gone := map[catalog.ID]bool{c.ID: true}
		b.addOwnedSequences(gone, c.ID, col.ID)
		b.dropDefaults(p, gone)
		b.dropViewsOf(p, c, col)
		b.dropColumnTriggers(p, c, col.ID)
		if c.Retention != nil && c.Retention.Column == col.ID {
			noticeCascades(p, []string{"retention policy " + c.Retention.Name + " on table " + expr.QuoteIdent(c.Name)})
			out = append(out, catalog.Action{DropRetention: true})
		}
		noticeCascades(p, b.dropPolicies(nil, func(p *catalog.Policy) bool { return p.Uses(c.ID, col.ID) }))
		b.dropForeignKeys(p, func(r catalog.Reference) bool { return r.Key.Parent == c.ID && slices.Contains(r.Key.To, col.ID) })
	}
	return append(out, catalog.Action{DropColumn: col.ID})
}

func (b *binder) dropExpression(p *physical.Prepared, c *catalog.Collection, col *catalog.Column, ifExists bool) ([]catalog.Action, error) {
	const plain = "column \"%s\" of relation \"%s\" is not a stored generated column"
	switch {
	case col.Generated != nil:
		return []catalog.Action{{DropExpression: col.ID}}, nil
	case !ifExists:
		return nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, plain, col.Name, c.Name)
	}
	addNotice(p, dberr.SuccessfulCompletion, plain+", skipping", col.Name, c.Name)
	return nil, nil
}

func (b *binder) addConstraint(c *catalog.Collection, k *ast.Constraint) ([]catalog.Action, error) {
	switch k.Kind {
	case ast.CheckConstraint:
		if k.Name != "" && c.HasConstraint(k.Name) {
			return nil, b.constraintExists(c, k.Name)
		}
		check, err := b.bindCheck(c, pendingCheck{k.Name, k.Expr}, c.HasConstraint)
		if err != nil {
			return nil, err
		}
		check.NotValid = k.NotValid
		return []catalog.Action{{AddCheck: &check}}, nil
	case ast.PrimaryKey:
		if actions, again := b.repeatedPrimaryKey(c, k); again {
			return actions, nil
		}
		if !c.HiddenKey {
			return nil, b.errorf(-1, dberr.InvalidTableDefinition, "multiple primary keys for table \"%s\" are not allowed", c.Name)
		}
		for _, n := range k.Columns {
			if c.ColumnNamed(n) == nil {
				return nil, b.noColumn(c, n, -1)
			}
		}
		ids, err := b.keyColumns(c, k)
		if err != nil {
			return nil, err
		}
		name := k.Name
		if name == "" {
			name = chooseName(c.Name, "", "pkey", b.keyNameTaken(c))
		}
		return []catalog.Action{{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: ids, Name: name}}}, nil
	}
	return nil, b.refuseConstraint(k)
}

func (b *binder) constraintExists(c *catalog.Collection, name string) error {
	return b.errorf(-1, dberr.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists", name, c.Name)
}
