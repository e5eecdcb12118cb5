package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var refActions = map[string]catalog.RefAction{
	"": catalog.RefNoAction, "NO ACTION": catalog.RefNoAction, "RESTRICT": catalog.RefRestrict,
	"CASCADE": catalog.RefCascade, "SET NULL": catalog.RefSetNull, "SET DEFAULT": catalog.RefSetDefault,
}

// foreignKey binds a FOREIGN KEY constraint of c, which may not exist yet.
func (b *binder) foreignKey(c *catalog.Collection, k *ast.Constraint, taken func(string) bool) (catalog.ForeignKey, error) {
	r := k.Foreign
	fk := catalog.ForeignKey{
		Name: k.Name, OnDelete: refActions[r.OnDelete], OnUpdate: refActions[r.OnUpdate], MatchFull: r.Match == "FULL", NotValid: k.NotValid,
		Deferrable: k.Deferrable, Deferred: k.InitiallyDeferred,
	}
	switch {
	case r.Match == "PARTIAL":
		return fk, b.unsupportedError(r.Pos(), "MATCH PARTIAL not yet implemented")
	case !c.Engine.Has(catalog.Constraints) || c.Schemaless:
		return fk, b.unsupportedError(k.Pos(), "FOREIGN KEY constraints are not supported on collection \"%s\"", c.Name)
	}
	if fk.Name == "" {
		fk.Name = chooseName(c.Name, strings.Join(k.Columns, "_"), "fkey", taken)
	} else if taken(fk.Name) {
		return fk, b.constraintExists(c, fk.Name)
	}
	parent := c
	if c.ID != 0 || !b.willFind(&r.Table, c) {
		var err error
		if parent, err = b.findObject(&r.Table); err != nil {
			return fk, err
		}
		if fk.Parent = parent.ID; parent.ID == c.ID {
			parent = c // use the copy that includes the statement's additions
		}
	}
	if err := parent.CheckFeature(catalog.FeatureReferences); err != nil {
		return fk, err
	}
	if !parent.Engine.Has(catalog.Constraints) || parent.View != nil || parent.Schemaless {
		return fk, b.errorf(-1, dberr.WrongObjectType, "referenced relation \"%s\" is not a table", parent.Name)
	}
	if err := b.checkKeyLifetimes(c, parent); err != nil {
		return fk, err
	}
	columns, err := b.foreignColumns(c, k.Columns)
	if err != nil {
		return fk, err
	}
	if err := b.resolveReferencedKey(&fk, c, parent, columns, r); err != nil {
		return fk, err
	}
	if fk.SetColumns, err = b.foreignColumns(c, r.SetColumn); err != nil {
		return fk, err
	}
	for _, id := range fk.SetColumns {
		if !slices.Contains(columns, id) {
			return fk, b.errorf(-1, dberr.InvalidColumnReference, "column \"%s\" referenced in ON DELETE SET action must be part of foreign key", c.Column(id).Name)
		}
	}
	return fk, b.checkRefActions(c, &fk)
}

// checkKeyLifetimes returns an error for a foreign key between tables whose rows have different
// lifetimes, such as a temporary and a permanent table.
func (b *binder) checkKeyLifetimes(c, parent *catalog.Collection) error {
	switch temp := catalog.IsTemp(c.Schema); {
	case temp && !catalog.IsTemp(parent.Schema):
		return b.errorf(-1, dberr.InvalidTableDefinition, "constraints on temporary tables may reference only temporary tables")
	case !temp && catalog.IsTemp(parent.Schema):
		return b.errorf(-1, dberr.InvalidTableDefinition, "constraints on permanent tables may reference only permanent tables")
	case parent.OnCommit == catalog.DeleteRows && c.OnCommit != catalog.DeleteRows:
		return b.unsupportedError(-1, "unsupported ON COMMIT and foreign key combination").
			WithDetail("Table \"%s\" references \"%s\", but they do not have the same ON COMMIT setting.", c.Name, parent.Name)
	}
	return nil
}

func (b *binder) foreignColumns(c *catalog.Collection, names []string) (ids []uint32, err error) {
	for _, n := range names {
		col := c.ColumnNamed(n)
		if col == nil {
			return nil, b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" referenced in foreign key constraint does not exist", n)
		}
		ids = append(ids, col.ID)
	}
	return ids, nil
}

// resolveReferencedKey finds the key of the parent table that columns reference, and stores the
// columns in fk in the order of that key.
func (b *binder) resolveReferencedKey(fk *catalog.ForeignKey, c, parent *catalog.Collection, columns []uint32, r *ast.References) error {
	to, err := b.foreignColumns(parent, r.Columns)
	switch {
	case err != nil:
	case len(to) > 0:
		fk.To, err = b.findUniqueKey(parent, to)
	case parent.HiddenKey:
		err = b.errorf(-1, dberr.UndefinedObject, "there is no primary key for referenced table \"%s\"", parent.Name)
	default:
		to = parent.PrimaryKey
	}
	if err != nil {
		return err
	}
	if len(to) != len(columns) {
		return b.errorf(-1, dberr.InvalidForeignKey, "number of referencing and referenced columns for foreign key disagree")
	}
	fk.Columns = make([]uint32, len(to))
	for i, id := range to {
		at := slices.Index(fk.ParentColumns(parent), id)
		fk.Columns[at], fk.Written = columns[i], append(fk.Written, at)
		if err := b.checkKeyTypes(fk.Name, c.Column(columns[i]), parent.Column(id)); err != nil {
			return err
		}
	}
	if slices.IsSorted(fk.Written) {
		fk.Written = nil
	}
	return nil
}

// findUniqueKey finds the unique key that consists of the given columns, and returns them in the order
// of its index. It returns nil if the key is the primary key.
func (b *binder) findUniqueKey(c *catalog.Collection, columns []uint32) ([]uint32, error) {
	sorted := slices.Compact(slices.Sorted(slices.Values(columns)))
	if len(sorted) < len(columns) {
		return nil, b.errorf(-1, dberr.InvalidForeignKey, "foreign key referenced-columns list must not contain duplicates")
	}
	same := func(key []uint32) bool { return slices.Equal(sorted, slices.Sorted(slices.Values(key))) }
	if same(c.PrimaryKey) {
		return nil, nil
	}
	err := b.errorf(-1, dberr.InvalidForeignKey, "there is no unique constraint matching given keys for referenced table \"%s\"", c.Name)
	for _, x := range c.Indexes {
		if key := x.Referable(); same(key) {
			return key, nil
		}
		if x.Deferrable = false; same(x.Referable()) {
			err = b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "cannot use a deferrable unique constraint for referenced table \"%s\"", c.Name)
		}
	}
	return nil, err
}

// checkKeyTypes refuses a foreign key whose column from cannot refer to the column to. The pairs
// of types that it accepts are those that catalog.Collection.AsKey converts.
func (b *binder) checkKeyTypes(constraint string, from, to *catalog.Column) error {
	family := func(k value.Kind) value.Kind {
		switch k {
		case value.Int2, value.Int4:
			return value.Int8
		case value.Varchar, value.Bpchar:
			return value.Text
		}
		return k
	}
	child, parent := family(from.Type.Kind), family(to.Type.Kind)
	switch {
	case child == parent && from.Type.Elem == to.Type.Elem && from.Type.Ref == to.Type.Ref, child == value.Int8 && parent == value.Numeric:
		return nil
	case child != parent && expr.CanCast(from.Type, to.Type, expr.Implicit):
		return b.unsupportedError(-1, "foreign key constraint \"%s\" from type %s to type %s is not supported", constraint, value.FormatType(from.Type), value.FormatType(to.Type)).
			WithHint("Give the columns \"%s\" and \"%s\" the same type.", from.Name, to.Name)
	}
	return b.errorf(-1, dberr.DatatypeMismatch, "foreign key constraint \"%s\" cannot be implemented", constraint).
		WithDetail("Key columns \"%s\" and \"%s\" are of incompatible types: %s and %s.", from.Name, to.Name, value.FormatType(from.Type), value.FormatType(to.Type))
}

// checkRefActions returns an error if a referential action would assign to a generated column.
func (b *binder) checkRefActions(c *catalog.Collection, fk *catalog.ForeignKey) error {
	event := ""
	switch {
	case !slices.ContainsFunc(fk.Columns, func(id uint32) bool { return c.Column(id).Generated != nil }):
		return nil
	case fk.OnUpdate != catalog.RefNoAction && fk.OnUpdate != catalog.RefRestrict:
		event = "UPDATE"
	case fk.OnDelete == catalog.RefSetNull || fk.OnDelete == catalog.RefSetDefault:
		event = "DELETE"
	default:
		return nil
	}
	return b.errorf(-1, dberr.SyntaxError, "invalid ON %s action for foreign key constraint containing generated column", event)
}

// addForeignKeys adds the foreign keys of a new table.
func (b *binder) addForeignKeys(c *tableBuilder) error {
	for i := range c.foreignKeys {
		fk, err := b.foreignKey(c.coll, &c.foreignKeys[i], func(n string) bool { return c.names[n] })
		if err != nil {
			return err
		}
		fk.NotValid = false // a new table has no rows to validate
		c.names[fk.Name] = true
		c.coll.ForeignKeys = append(c.coll.ForeignKeys, fk)
	}
	return nil
}

// alterAddForeignKey returns the change that adds a foreign key to c, which reflects the earlier
// actions of the statement. It returns nil for other kinds of action.
func (b *binder) alterAddForeignKey(c *catalog.Collection, a *ast.AlterAction) (*catalog.Change, error) {
	if a.Kind != ast.AddConstraint || a.Constraint.Kind != ast.ForeignKey {
		return nil, nil
	}
	fk, err := b.foreignKey(c, a.Constraint, c.HasConstraint)
	if err != nil {
		return nil, err
	}
	c.ForeignKeys = append(slices.Clone(c.ForeignKeys), fk) // reserve the name for later actions
	return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: []catalog.Action{{AddForeignKey: &fk}}}}, nil
}

// alterConstraint plans ALTER CONSTRAINT.
func (b *binder) alterConstraint(c *catalog.Collection, k *ast.Constraint) ([]catalog.Action, error) {
	switch {
	case k.NotValid:
		return nil, b.unsupportedError(-1, "FOREIGN KEY constraints cannot be marked NOT VALID")
	case k.NoInherit:
		return nil, b.unsupportedError(-1, "FOREIGN KEY constraints cannot be marked NO INHERIT")
	case !c.HasConstraint(k.Name):
		return nil, b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of relation \"%s\" does not exist", k.Name, c.Name)
	case c.ForeignKeyNamed(k.Name) == nil:
		return nil, b.errorf(-1, dberr.WrongObjectType, "constraint \"%s\" of relation \"%s\" is not a foreign key constraint", k.Name, c.Name)
	}
	return []catalog.Action{{SetDeferral: &catalog.SetDeferral{Name: k.Name, Deferrable: k.Deferrable, Deferred: k.InitiallyDeferred}}}, nil
}

// dropForeignKeys drops the foreign keys for which leads returns true: those that reference an object
// dropped with CASCADE.
func (b *binder) dropForeignKeys(p *physical.Prepared, leads func(catalog.Reference) bool) {
	var lost []string
	for _, c := range b.Snapshot.Collections() {
		var actions []catalog.Action
		for i := range c.ForeignKeys {
			if k := &c.ForeignKeys[i]; leads(catalog.Reference{Child: c, Key: k}) {
				actions = append(actions, catalog.Action{DropForeignKey: k.Name})
				lost = append(lost, "constraint "+k.Name+" on table "+expr.QuoteIdent(c.Name))
			}
		}
		b.addAlterActions(p, c, actions)
	}
	noticeCascades(p, lost)
}

// tablesToTruncate returns the tables that TRUNCATE empties. With CASCADE, it adds the tables that
// reference them. Without CASCADE, such a table is an error unless it is already listed.
func (b *binder) tablesToTruncate(p *physical.Prepared, colls []*catalog.Collection, cascade bool) ([]*catalog.Collection, error) {
	for i := 0; i < len(colls); i++ {
		for _, r := range b.Snapshot.Referring(colls[i].ID) {
			switch {
			case slices.Contains(colls, r.Child):
			case !cascade:
				return nil, b.errorf(-1, dberr.FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table \"%s\" references \"%s\".", r.Child.Name, colls[i].Name).
					WithHint("Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.", r.Child.Name)
			default:
				addNotice(p, dberr.SuccessfulCompletion, "truncate cascades to table \"%s\"", r.Child.Name)
				b.addDependency(r.Child)
				colls = append(colls, r.Child)
			}
		}
	}
	return colls, nil
}
