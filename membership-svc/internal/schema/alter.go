package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// alterCollection validates the actions by applying them in order to a copy of the descriptor, so
// that each action sees the earlier ones.
func (b *changeBuilder) alterCollection(x *catalog.AlterCollection) error {
	c, err := b.currentAtOptionalVersion(x.ID, x.Version)
	if err != nil {
		return err
	}
	if len(x.Actions) == 0 {
		return nil
	}
	if len(x.Actions) > 1 && slices.ContainsFunc(x.Actions, func(a catalog.Action) bool { return a.PutPolicy != nil || a.DropPolicy != 0 }) {
		return dberr.New(dberr.InvalidParameterValue, "a policy change cannot be combined with other ALTER actions")
	}
	change := *x
	change.Actions, change.Drops = slices.Clone(x.Actions), nil
	if addedForeignKey(x) != nil {
		return b.addForeignKey(c, &change)
	}
	if needsRewrite(x) {
		return b.beginRewrite(c, &change)
	}
	n := nextVersion(c, func(*catalog.Collection) {})
	stepwise := false
	for i := range change.Actions {
		if err := b.prepareAction(n, &change.Actions[i]); err != nil {
			return err
		}
		// An owner bypasses policies, so the shards must reject plans that were made for the previous
		// owner.
		stepwise = stepwise || !namesOnly(&change.Actions[i]) || change.Actions[i].SetOwner != "" && c.RowSecurity
		if err := b.addDroppedSequences(c, &change, &change.Actions[i]); err != nil {
			return err
		}
	}
	if !stepwise || c.View != nil {
		b.putRecord(catalog.Collections.Put(n))
		return nil
	}
	j := &metagroup.Job{Collection: c.ID, Before: c, Change: catalog.Change{AlterCollection: &change}}
	for i := range change.Actions {
		// While rows are checked, the dropped column and the new column would both be visible.
		if col := change.Actions[i].AddColumn; col != nil && c.ColumnNamed(col.Name) != nil && rowsToCheck(j) != nil {
			return dberr.New(dberr.FeatureNotSupported, "column %q cannot be replaced in a statement that checks rows", col.Name).
				WithHint("Use two statements.")
		}
	}
	return b.startJob(j)
}

// namesOnly reports whether an action itself has no effect on writers.
func namesOnly(a *catalog.Action) bool {
	return a.RenameTo != "" || a.RenameColumn != nil || a.RenameIndex != nil || a.RenameConstraint != nil || a.SetOwner != "" || a.SetOwnedBy != nil ||
		a.AdoptIndex != 0 || a.SetChanges != nil
}

// addDroppedSequences adds to x.Drops the sequences that are dropped as a result of an action.
func (b *changeBuilder) addDroppedSequences(c *catalog.Collection, x *catalog.AlterCollection, a *catalog.Action) error {
	var ids []catalog.ID
	switch {
	case a.DropColumn != 0:
		if _, err := publicColumn(c, a.DropColumn); err != nil { // The same statement adds the column.
			return err
		}
		ids = ownedSequences(b.s, c.ID, a.DropColumn)
		what := "column " + expr.QuoteIdent(c.Column(a.DropColumn).Name) + " of table " + expr.QuoteIdent(c.Name)
		if err := b.checkSequencesUnused(what, ids, nil, a.DropColumn); err != nil {
			return err
		}
	case a.SetIdentity != nil && a.SetIdentity.Identity == catalog.NoIdentity:
		ids = []catalog.ID{a.SetIdentity.Sequence}
	}
	x.Drops = append(x.Drops, ids...)
	return nil
}

// prepareAction validates action a against n and assigns its IDs. It then applies the action to n as far
// as later actions of the same statement need to see it.
func (b *changeBuilder) prepareAction(n *catalog.Collection, a *catalog.Action) error {
	if err := checkExactlyOneField("an action of ALTER", a); err != nil {
		return err
	}
	if err := n.CheckAction(a); err != nil {
		return err
	}
	if err := prepareRetention(n, a); err != nil {
		return err
	}
	if err := prepareKeyspace(a); err != nil {
		return err
	}
	if err := b.prepareView(n, a); err != nil {
		return err
	}
	if err := b.preparePolicies(n, a); err != nil {
		return err
	}
	if err := b.prepareTriggers(n, a); err != nil {
		return err
	}
	switch {
	case a.AddColumn != nil:
		if err := b.prepareAddColumn(n, a); err != nil {
			return err
		}
	case a.DropColumn != 0:
		if err := prepareDropColumn(n, a.DropColumn); err != nil {
			return err
		}
		if err := b.checkColumnNotReferenced(n, a.DropColumn); err != nil {
			return err
		}
	case a.DropPrimaryKey:
		return b.dropPrimaryKey(n)
	case a.DropIndex != 0:
		if n.Index(a.DropIndex) == nil {
			return errSchemaChanged("an index of table %q no longer exists", n.Name)
		}
		if err := b.checkIndexNotReferenced(n, n.Index(a.DropIndex)); err != nil {
			return err
		}
	case a.AdoptIndex != 0:
		if ix := n.Index(a.AdoptIndex); ix == nil || !ix.Enforced() {
			return errSchemaChanged("an index of table %q no longer exists", n.Name)
		}
	case a.DropExpression != 0:
		if _, err := publicColumn(n, a.DropExpression); err != nil {
			return err
		}
	case a.AddCheck != nil:
		k := *a.AddCheck
		a.AddCheck = &k
		if k.Name == "" {
			a.AddCheck.Name = chooseName(n.Name, "check", func(s string) bool { return n.CheckNamed(s) != nil })
		} else if err := checkName("constraint", k.Name); err != nil {
			return err
		}
		if n.HasConstraint(a.AddCheck.Name) {
			return duplicateConstraint(n, a.AddCheck.Name)
		}
		a.AddCheck.ID, a.AddCheck.State = b.allocateID(), ""
	case a.SetNotNull != 0:
		if _, err := publicColumn(n, a.SetNotNull); err != nil {
			return err
		}
	case a.DropNotNull != 0:
		col, err := publicColumn(n, a.DropNotNull)
		if err != nil {
			return err
		}
		if col.Identity != catalog.NoIdentity {
			return dberr.New(dberr.SyntaxError, "column %q of relation %q is an identity column", col.Name, n.Name)
		}
		if n.IsKey(col.ID) {
			return dberr.New(dberr.InvalidTableDefinition, "column %q is in a primary key", col.Name)
		}
	case a.SetDefault != nil:
		col, err := publicColumn(n, a.SetDefault.Column)
		if err != nil {
			return err
		}
		if col.Generated != nil {
			return dberr.New(dberr.SyntaxError, "column %q of relation %q is a generated column", col.Name, n.Name)
		}
		if col.Identity != catalog.NoIdentity {
			e := dberr.New(dberr.SyntaxError, "column %q of relation %q is an identity column", col.Name, n.Name)
			if a.SetDefault.Default == nil {
				e = e.WithHint("Use ALTER TABLE ... ALTER COLUMN ... DROP IDENTITY instead.")
			}
			return e
		}
	case a.SetOwner != "":
		if n.OwnedBy != nil && a.SetOwner != n.Owner {
			return dberr.New(dberr.FeatureNotSupported, "cannot change owner of sequence %q", n.Name).
				WithDetail("Sequence %q is linked to table %q.", n.Name, b.s.Catalog.Collection(n.OwnedBy.Collection).Name)
		}
		for _, id := range ownedSequences(b.s, n.ID, 0) {
			b.Records = append(b.Records, publishEdit(id, func(n *catalog.Collection) { n.Owner = a.SetOwner })(b.s)...)
		}
	case a.SetType != nil:
		if err := b.prepareType(n, a); err != nil {
			return err
		}
	case a.SetIdentity != nil:
		if err := b.prepareIdentity(n, a); err != nil {
			return err
		}
	case a.SetOptions != nil, a.SetOwnedBy != nil:
		if err := b.prepareOptions(n, a); err != nil {
			return err
		}
	case a.DropCheck != "", a.ValidateCheck != "":
		if name := a.DropCheck + a.ValidateCheck; n.CheckNamed(name) == nil {
			return dberr.New(dberr.UndefinedObject, "constraint %q of relation %q does not exist", name, n.Name)
		}
	case a.ValidateForeignKey != "":
		if n.ForeignKeyNamed(a.ValidateForeignKey) == nil {
			return dberr.New(dberr.UndefinedObject, "constraint %q of relation %q does not exist", a.ValidateForeignKey, n.Name)
		}
	case a.RenameColumn != nil:
		if _, err := publicColumn(n, a.RenameColumn.ID); err != nil {
			return err
		}
		if err := freeColumnName(n, a.RenameColumn.To); err != nil {
			return err
		}
	case a.RenameTo != "":
		if err := relationName(b.s, n.Schema, a.RenameTo); err != nil {
			return err
		}
		if err := checkTopicName(b.s, n, n.Schema, a.RenameTo); err != nil {
			return err
		}
	case a.RenameIndex != nil:
		if err := relationName(b.s, n.Schema, a.RenameIndex.To); err != nil {
			return err
		}
		if id := catalog.ID(a.RenameIndex.ID); n.Index(id) == nil && (n.HiddenKey || n.PrimaryKeyID != id) {
			return errSchemaChanged("an index of table %q no longer exists", n.Name)
		}
	case a.RenameConstraint != nil:
		if err := checkName("constraint", a.RenameConstraint.To); err != nil {
			return err
		}
		if n.HasConstraint(a.RenameConstraint.To) {
			return duplicateConstraint(n, a.RenameConstraint.To)
		}
		if constraintName(n, catalog.ID(a.RenameConstraint.ID)) == nil {
			return errSchemaChanged("a constraint of table %q no longer exists", n.Name)
		}
	}
	applyAction(n, a)
	return nil
}

func (b *changeBuilder) prepareAddColumn(n *catalog.Collection, a *catalog.Action) error {
	col := *a.AddColumn
	a.AddColumn = &col
	if !n.Engine.Has(catalog.Widens) {
		return dberr.New(dberr.FeatureNotSupported, "columns cannot be added to %q: its engine is %s", n.Name, n.Engine)
	}
	if err := freeColumnName(n, col.Name); err != nil {
		return err
	}
	if err := checkType(col.Name, col.Type); err != nil {
		return err
	}
	if col.Missing != nil {
		dst := []value.Value{{}}
		if err := value.DecodeTuple(col.Missing, []uint32{1}, []value.Type{col.Type}, dst); err != nil {
			return dberr.Wrap(err, dberr.InvalidParameterValue, "cannot decode the value of column %q for existing rows", col.Name)
		}
	}
	if col.Generated != nil {
		if x, _, err := expr.Decode(col.Generated.Bound); err != nil || x == nil {
			return dberr.New(dberr.InvalidParameterValue, "the generation expression of column %q cannot be read", col.Name)
		}
	}
	if len(n.Columns) >= maxColumns || n.NextColumn > maxAttribute {
		return dberr.New(dberr.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	col.ID, col.State, col.NotNullState = n.NextColumn, catalog.Public, ""
	return nil
}

// maxAttribute is the highest column ID, because clients receive the ID as an int2.
const maxAttribute = 32767

func prepareDropColumn(n *catalog.Collection, id uint32) error {
	col, err := publicColumn(n, id)
	if err != nil {
		return err
	}
	if n.IsKey(id) {
		return dberr.New(dberr.FeatureNotSupported, "column %q cannot be dropped: it is part of the primary key of %q", col.Name, n.Name)
	}
	for _, k := range n.Columns {
		if k.Generated != nil && k.ID != id && usesColumn(k.Generated, id) {
			return dberr.New(dberr.DependentObjectsStillExist, "cannot drop column %s of table %s because other objects depend on it", col.Name, n.Name).
				WithDetail("column %s of table %s depends on column %s of table %s", k.Name, n.Name, col.Name, n.Name).
				WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
		}
	}
	return nil
}

func publicColumn(c *catalog.Collection, id uint32) (*catalog.Column, error) {
	if col := c.Column(id); col != nil && col.State == catalog.Public {
		return col, nil
	}
	return nil, dberr.New(dberr.UndefinedColumn, "column %d of relation %q does not exist", id, c.Name)
}

func freeColumnName(c *catalog.Collection, name string) error {
	if err := checkName("column", name); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Columns, func(o catalog.Column) bool { return o.Name == name }) {
		return dberr.New(dberr.DuplicateColumn, "column %q of relation %q already exists", name, c.Name)
	}
	return nil
}

// applyAction applies the final effect of action a to n. Dropping a column also drops the indexes and
// constraints that use it.
func applyAction(n *catalog.Collection, a *catalog.Action) {
	switch {
	case a.AddColumn != nil:
		n.Columns = append(n.Columns, *a.AddColumn)
		n.NextColumn = max(n.NextColumn, a.AddColumn.ID+1)
	case a.DropColumn != 0:
		n.Columns = slices.DeleteFunc(n.Columns, func(c catalog.Column) bool { return c.ID == a.DropColumn })
		n.ForeignKeys = slices.DeleteFunc(slices.Clone(n.ForeignKeys), func(k catalog.ForeignKey) bool { return slices.Contains(k.Columns, a.DropColumn) })
		n.Indexes = slices.DeleteFunc(n.Indexes, func(ix catalog.Index) bool { return indexUses(&ix, a.DropColumn) })
		n.Checks = slices.DeleteFunc(n.Checks, func(k catalog.Check) bool { return usesColumn(&k.Expr, a.DropColumn) })
	case a.DropIndex != 0:
		n.Indexes = slices.DeleteFunc(n.Indexes, func(ix catalog.Index) bool { return ix.ID == a.DropIndex })
	case a.AdoptIndex != 0:
		n.Index(a.AdoptIndex).Constraint = true
	case a.DropExpression != 0:
		withColumn(n, a.DropExpression, func(c *catalog.Column) { c.Generated = nil })
	case a.AddCheck != nil:
		n.Checks = append(n.Checks, *a.AddCheck)
	case a.ValidateCheck != "":
		if k := n.CheckNamed(a.ValidateCheck); k != nil {
			k.NotValid = false
		}
	case a.ValidateForeignKey != "":
		n.ForeignKeys = slices.Clone(n.ForeignKeys)
		if k := n.ForeignKeyNamed(a.ValidateForeignKey); k != nil {
			k.NotValid = false
		}
	case a.SetDeferral != nil:
		if k := n.ForeignKeyNamed(a.SetDeferral.Name); k != nil {
			k.Deferrable, k.Deferred = a.SetDeferral.Deferrable, a.SetDeferral.Deferred
		}
	case a.DropForeignKey != "":
		n.ForeignKeys = slices.DeleteFunc(slices.Clone(n.ForeignKeys), func(k catalog.ForeignKey) bool { return k.Name == a.DropForeignKey })
	case a.DropCheck != "":
		n.Checks = slices.DeleteFunc(n.Checks, func(k catalog.Check) bool { return k.Name == a.DropCheck })
	case a.SetNotNull != 0:
		withColumn(n, a.SetNotNull, func(c *catalog.Column) { c.NotNull, c.NotNullState = true, "" })
	case a.DropNotNull != 0:
		withColumn(n, a.DropNotNull, func(c *catalog.Column) { c.NotNull, c.NotNullState = false, "" })
	case a.SetDefault != nil:
		withColumn(n, a.SetDefault.Column, func(c *catalog.Column) { c.Default, c.Sequence, c.New = a.SetDefault.Default, 0, nil })
	case a.SetIdentity != nil:
		withColumn(n, a.SetIdentity.Column, func(c *catalog.Column) {
			c.Identity, c.Sequence, c.Default = a.SetIdentity.Identity, a.SetIdentity.Sequence, nil
			if c.Identity == catalog.NoIdentity {
				c.Sequence = 0
			}
		})
	case a.SetView != nil:
		n.View, n.Columns = a.SetView.View, append(n.Columns, a.SetView.Added...)
		n.NextColumn += uint32(len(a.SetView.Added))
	case a.PutPolicy != nil:
		putPolicy(n, a.PutPolicy)
	case a.DropPolicy != 0:
		dropPolicy(n, a.DropPolicy)
	case a.PutTrigger != nil:
		putTrigger(n, a.PutTrigger)
	case a.AlterTrigger != nil:
		alterTrigger(n, a.AlterTrigger)
	case a.DropTrigger != 0:
		dropTrigger(n, a.DropTrigger)
	case a.SetRowSecurity != nil:
		n.RowSecurity = *a.SetRowSecurity
	case a.ForceRowSecurity != nil:
		n.ForceRowSecurity = *a.ForceRowSecurity
	case a.SetChanges != nil:
		n.Changes = *a.SetChanges
	case a.SetEvents != nil:
		n.Events = *a.SetEvents
	case a.SetMaxSeries != 0:
		n.Series = &catalog.SeriesOptions{Slice: n.Series.Slice, MaxSeries: a.SetMaxSeries}
	case a.SetRetention != nil, a.DropRetention:
		n.Retention = a.SetRetention
	case a.SetOptions != nil:
		n.Sequence = a.SetOptions
	case a.SetOwnedBy != nil:
		if n.OwnedBy = a.SetOwnedBy; n.OwnedBy.Collection == 0 {
			n.OwnedBy = nil
		}
	case a.SetType != nil:
		withColumn(n, a.SetType.Column, func(c *catalog.Column) {
			c.Type, c.Domain, c.Collation = a.SetType.Type, a.SetType.Domain, a.SetType.Collation
		})
	case a.RenameColumn != nil:
		withColumn(n, a.RenameColumn.ID, func(c *catalog.Column) { c.Name = a.RenameColumn.To })
	case a.RenameTo != "":
		n.Name = a.RenameTo
	case a.SetOwner != "":
		n.Owner = a.SetOwner
	case a.RenameIndex != nil:
		if ix := n.Index(catalog.ID(a.RenameIndex.ID)); ix != nil {
			ix.Name = a.RenameIndex.To
		} else {
			n.PrimaryKeyName = a.RenameIndex.To
		}
	case a.RenameConstraint != nil:
		if name := constraintName(n, catalog.ID(a.RenameConstraint.ID)); name != nil {
			*name = a.RenameConstraint.To
		}
	}
}

// constraintName returns a pointer to the name of a check or foreign key, or nil if there is no
// such constraint.
func constraintName(n *catalog.Collection, id catalog.ID) *string {
	for i := range n.Checks {
		if n.Checks[i].ID == id {
			return &n.Checks[i].Name
		}
	}
	for i := range n.ForeignKeys {
		if n.ForeignKeys[i].ID == id {
			return &n.ForeignKeys[i].Name
		}
	}
	return nil
}

func withColumn(n *catalog.Collection, id uint32, f func(*catalog.Column)) {
	if c := n.Column(id); c != nil {
		f(c)
	}
}

// usesColumn reports whether a stored expression refers to a column. An expression that cannot be decoded
// is assumed to refer to every column.
func usesColumn(e *catalog.Expr, column uint32) bool {
	x, _, err := expr.Decode(e.AsWritten())
	if err != nil || x == nil {
		return true
	}
	found := false
	expr.Columns(x, func(c *expr.Column) { found = found || c.Index == int(column) })
	return found
}

func indexUses(ix *catalog.Index, column uint32) bool {
	for _, p := range ix.Parts {
		if p.Column == column || p.Expr != nil && usesColumn(p.Expr, column) {
			return true
		}
	}
	return ix.Where != nil && usesColumn(ix.Where, column)
}
