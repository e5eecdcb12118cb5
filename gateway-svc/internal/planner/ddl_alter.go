package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/expr"
)

func lowerWords(s string) string { return strings.ToLower(s) }

// altered finds the table of an ALTER. It is nil, with a notice, where IF EXISTS
// excuses that there is none.
func (b *binder) altered(p *physical.Prepared, n *sql.Name, ifExists bool) (*catalog.Collection, error) {
	p.Changes = []*catalog.Change{}
	c, err := b.ownObject(n)
	if err == nil || !ifExists || dberr.CodeOf(err) != dberr.UndefinedTable && dberr.CodeOf(err) != dberr.InvalidSchemaName {
		return c, err
	}
	notice(p, dberr.SuccessfulCompletion, "relation \"%s\" does not exist, skipping", n.Name)
	return nil, nil
}

// planAlter plans ALTER TABLE.
func (b *binder) planAlter(p *physical.Prepared, q *sql.AlterTable) error {
	p.Command = "ALTER " + string(q.Type)
	if q.Type != "TABLE" && q.Type != "COLLECTION" && q.Type != "SEQUENCE" && !isView(q.Type) {
		return b.unsupported(-1, "ALTER %s is not supported", q.Type)
	}
	c, err := b.altered(p, &q.Name, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	if a := &q.Actions[0]; a.Kind == sql.SetSchema && len(q.Actions) == 1 {
		return b.setSchema(p, c, a.Name)
	}
	if wrong := isA(c, q.Type); wrong != nil && isView(q.Type) {
		return wrong
	}
	next := c.NextColumn
	var actions []catalog.Action
	now := *c                    // as the actions before leave it
	var behind []*catalog.Change // of what the columns have to be there for
	for i := range q.Actions {
		if c.View != nil {
			if a, done, err := b.alterView(&now, &q.Actions[i]); err != nil {
				return err
			} else if done {
				actions = append(actions, a...)
				continue
			}
		}
		if more, err := b.alterKeys(&now, &q.Actions[i]); err != nil {
			return err
		} else if more != nil {
			if x := more.DropIndexes; x != nil && q.Actions[i].Cascade {
				b.dropForeigns(p, func(r catalog.Reference) bool { return slices.Contains(x.Indexes, r.Key.Index) })
			}
			behind = append(behind, more)
			continue
		}
		a, err := b.alterAction(p, &now, &q.Actions[i], &next)
		if err != nil {
			return err
		}
		for k := range a {
			if id := a[k].DropColumn; id != 0 {
				now.Columns = slices.DeleteFunc(slices.Clone(now.Columns), func(o catalog.Column) bool { return o.ID == id })
			}
			col := a[k].AddColumn
			if col == nil {
				continue
			}
			now.Columns = append(append([]catalog.Column(nil), now.Columns...), *col)
			more, err := b.columnKeys(&now, q.Actions[i].Column)
			if err != nil {
				return err
			}
			conform, err := b.oldRowsConform(&now, col)
			if err != nil {
				return err
			}
			behind = slices.Concat(behind, conform, more)
		}
		retype(&now, a)
		actions = append(actions, a...)
	}
	actions, keys, err := b.retyped(p, c, &now, actions)
	if err != nil {
		return err
	}
	b.alter(p, c, actions)
	p.Changes = slices.Concat(p.Changes, keys, behind)
	return nil
}

// alter adds actions to the statement's change of a table: a second one would be over a version
// that the first has replaced.
func (b *binder) alter(p *physical.Prepared, c *catalog.Collection, actions []catalog.Action) {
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

func (b *binder) alterAction(p *physical.Prepared, c *catalog.Collection, a *sql.AlterAction, next *uint32) ([]catalog.Action, error) {
	one := func(x catalog.Action) ([]catalog.Action, error) { return []catalog.Action{x}, nil }
	if c.Engine == catalog.Sequence && a.Kind != sql.OwnerTo {
		return nil, b.errorf(-1, dberr.WrongObjectType, "this ALTER action cannot be performed on relation \"%s\"", c.Name).
			WithDetail("This operation is not supported for sequences.")
	}
	switch a.Kind {
	case sql.AddColumn:
		return b.addColumn(p, c, a, next)
	case sql.AddConstraint:
		return b.addConstraint(c, a.Constraint)
	case sql.DropConstraint:
		if c.ForeignKeyNamed(a.Name) != nil {
			return one(catalog.Action{DropForeignKey: a.Name})
		}
		if c.CheckNamed(a.Name) != nil {
			return one(catalog.Action{DropCheck: a.Name})
		}
		if a.Name == c.PrimaryKeyName && !c.HiddenKey {
			return b.dropPrimaryKey(p, c, a.Cascade), nil
		}
		if a.IfExists {
			notice(p, dberr.SuccessfulCompletion, "constraint \"%s\" of relation \"%s\" does not exist, skipping", a.Name, c.Name)
			return nil, nil
		}
		return nil, b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of relation \"%s\" does not exist", a.Name, c.Name)
	case sql.AlterConstraint:
		return b.alterConstraint(c, a.Constraint)
	case sql.OwnerTo:
		owner, err := b.role(a.Name)
		return []catalog.Action{{SetOwner: owner}}, err
	case sql.SetOptions, sql.ResetOptions, sql.SetStatistics, sql.SetStorage, sql.SetLogged, sql.SetUnlogged, sql.ReplicaIdentity:
		return nil, nil // nothing here depends on them
	case sql.ValidateConstraint:
		switch foreign, check := c.ForeignKeyNamed(a.Name), c.CheckNamed(a.Name); {
		case a.Name == c.PrimaryKeyName && !c.HiddenKey, c.IndexNamed(a.Name) != nil:
			return nil, b.errorf(-1, dberr.WrongObjectType, "constraint \"%s\" of relation \"%s\" is not a foreign key or check constraint", a.Name, c.Name)
		case foreign != nil && foreign.NotValid:
			return one(catalog.Action{ValidateForeignKey: a.Name})
		case foreign != nil:
		case check == nil:
			return nil, b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of relation \"%s\" does not exist", a.Name, c.Name)
		case check.NotValid:
			return one(catalog.Action{ValidateCheck: a.Name})
		}
		return nil, nil
	case sql.DropColumn, sql.SetDefault, sql.DropDefault, sql.SetNotNull, sql.DropNotNull, sql.SetType,
		sql.AddIdentity, sql.SetIdentity, sql.DropIdentity:
	default:
		return nil, b.unsupported(a.Pos(), "this form of ALTER TABLE is not supported")
	}
	col := c.ColumnNamed(a.Name)
	if col == nil {
		if a.Kind == sql.DropColumn && a.IfExists {
			notice(p, dberr.SuccessfulCompletion, "column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, c.Name)
			return nil, nil
		}
		return nil, b.noColumn(c, a.Name, -1)
	}
	if c.Schemaless {
		return nil, b.unsupported(a.Pos(), "column \"%s\" of a schemaless collection cannot be altered", a.Name)
	}
	switch a.Kind {
	case sql.AddIdentity, sql.SetIdentity, sql.DropIdentity:
		return b.alterIdentity(p, c, col, a)
	case sql.DropColumn:
		return b.dropColumn(p, c, col, a)
	case sql.SetDefault:
		d, err := b.defaultExpr(col, a.Expr)
		if err != nil {
			return nil, err
		}
		return one(catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID, Default: d}})
	case sql.DropDefault:
		return one(catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID}})
	case sql.SetNotNull:
		if col.NotNull {
			return nil, nil
		}
		return one(catalog.Action{SetNotNull: col.ID})
	case sql.DropNotNull:
		if !col.NotNull {
			return nil, nil
		}
		return one(catalog.Action{DropNotNull: col.ID})
	}
	return b.setType(p, c, col, a)
}

// dropPrimaryKey takes the key from c, the statement's own copy of a table.
func (b *binder) dropPrimaryKey(p *physical.Prepared, c *catalog.Collection, cascade bool) []catalog.Action {
	if cascade {
		b.dropViewsOnce(p, map[catalog.ID]bool{}, b.Snapshot.GroupingByKey(c.ID))
		b.dropForeigns(p, func(r catalog.Reference) bool { return r.Key.Parent == c.ID && r.Key.Index == 0 })
	}
	c.HiddenKey, c.PrimaryKey = true, []uint32{catalog.RowID}
	return []catalog.Action{{DropPrimaryKey: true}}
}

// dropColumn drops a column, and with it the checks that are about it alone.
func (b *binder) dropColumn(p *physical.Prepared, c *catalog.Collection, col *catalog.Column, a *sql.AlterAction) ([]catalog.Action, error) {
	var out []catalog.Action
	if c.IsKey(col.ID) {
		out = b.dropPrimaryKey(p, c, a.Cascade)
	}
	if a.Cascade {
		gone := map[catalog.ID]bool{c.ID: true}
		b.ownedBy(gone, c.ID, col.ID)
		b.dropDefaults(p, gone)
		b.dropViewsOf(p, c, col)
		b.dropForeigns(p, func(r catalog.Reference) bool { return r.Key.Parent == c.ID && slices.Contains(r.Key.To, col.ID) })
	}
	for i := range c.Checks {
		e, err := decodeStored(&c.Checks[i].Expr)
		if err != nil {
			return nil, err
		}
		uses, others := false, false
		expr.Columns(e, func(x *expr.Column) {
			if uint32(x.Index) == col.ID {
				uses = true
			} else {
				others = true
			}
		})
		if uses && others && !a.Cascade {
			return nil, b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop column %s of table %s because other objects depend on it", col.Name, c.Name).
				WithDetail("constraint %s on table %s depends on column %s of table %s", c.Checks[i].Name, c.Name, col.Name, c.Name).
				WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
		}
		if uses {
			out = append(out, catalog.Action{DropCheck: c.Checks[i].Name})
		}
	}
	return append(out, catalog.Action{DropColumn: col.ID}), nil
}

func (b *binder) addConstraint(c *catalog.Collection, k *sql.Constraint) ([]catalog.Action, error) {
	switch k.Kind {
	case sql.CheckConstraint:
		if k.Name != "" && c.HasConstraint(k.Name) {
			return nil, b.constraintExists(c, k.Name)
		}
		check, err := b.check(c, pendingCheck{k.Name, k.Expr}, c.HasConstraint)
		if err != nil {
			return nil, err
		}
		check.NotValid = k.NotValid
		return []catalog.Action{{AddCheck: &check}}, nil
	case sql.PrimaryKey:
		if k.UsingIndex != "" {
			return nil, b.unsupported(k.Pos(), "this form of PRIMARY KEY is not supported")
		}
		if actions, again := b.keyAgain(c, k); again {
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
			name = objectName(c.Name, "", "pkey")
		}
		return []catalog.Action{{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: ids, Name: name}}}, nil
	}
	return nil, b.refuseConstraint(k)
}

func (b *binder) constraintExists(c *catalog.Collection, name string) error {
	return b.errorf(-1, dberr.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists", name, c.Name)
}
