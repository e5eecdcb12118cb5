package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// needsRewrite reports whether an ALTER must copy the collection to a new one. That is the case if the
// primary key changes, a new column needs a value per row, or values are converted to another type.
func needsRewrite(x *catalog.AlterCollection) bool {
	return slices.ContainsFunc(x.Actions, func(a catalog.Action) bool {
		c := a.AddColumn
		return a.AddPrimaryKey != nil || a.DropPrimaryKey || a.SetType != nil && a.SetType.Using != nil ||
			c != nil && (c.New != nil || c.Sequence != 0 || c.Fill != nil || c.Generated != nil)
	})
}

// beginRewrite begins an ALTER that copies the table. The rows are copied to a new collection, which has
// its own ID and all actions applied, and which then takes over the name.
func (b *changeBuilder) beginRewrite(c *catalog.Collection, x *catalog.AlterCollection) error {
	n := nextVersion(c, func(*catalog.Collection) {})
	for i := range x.Actions {
		a := &x.Actions[i]
		if err := b.prepareAction(n, a); err != nil {
			return err
		}
		if namesOnly(a) || a.ValidateForeignKey != "" || a.SetType != nil && a.SetType.Fits != nil {
			return dberr.New(dberr.FeatureNotSupported, "these actions cannot be combined: one of them rewrites table %q", c.Name).
				WithHint("Use two statements.")
		}
		if err := b.addDroppedSequences(c, x, a); err != nil {
			return err
		}
	}
	target := b.newReplacement(n)
	for _, r := range b.Records {
		// The sequences of new identity columns belong to the copy, because the original may lack the
		// column.
		if s, ok := r.Value.(*catalog.Collection); ok && s.OwnedBy != nil && b.s.Catalog.Collection(s.ID) == nil {
			s.OwnedBy.Collection = target.ID
		}
	}
	for i := range x.Actions {
		var err error
		switch a := &x.Actions[i]; {
		case a.AddPrimaryKey != nil:
			err = b.addPrimaryKey(c, target, a.AddPrimaryKey)
		case a.AddColumn != nil:
			err = b.addFilled(target, a.AddColumn)
		}
		if err != nil {
			return err
		}
	}
	b.putRecord(catalog.Collections.Put(target))
	return b.startJob(&metagroup.Job{
		Collection: c.ID, Target: target.ID, Before: c, Change: catalog.Change{AlterCollection: x},
	})
}

func (b *changeBuilder) addPrimaryKey(old, target *catalog.Collection, key *catalog.AddPrimaryKey) error {
	switch {
	case !target.HiddenKey:
		return dberr.New(dberr.InvalidTableDefinition, "multiple primary keys for table %q are not allowed", target.Name)
	case !target.Engine.Has(catalog.Reshapes) || target.Schemaless:
		return dberr.New(dberr.FeatureNotSupported, "a primary key cannot be added to collection %q", target.Name)
	case len(key.Columns) == 0:
		return dberr.New(dberr.InvalidTableDefinition, "primary key of table %q has no columns", target.Name)
	case key.Name != "" && target.CheckNamed(key.Name) != nil:
		return duplicateConstraint(target, key.Name)
	}
	target.HiddenKey, target.PrimaryKey, target.PrimaryKeyName = false, key.Columns, key.Name
	freed := old.IndexNamed(key.Name) != nil && target.IndexNamed(key.Name) == nil || !old.HiddenKey && key.Name == old.PrimaryKeyName
	if !freed {
		return b.defineKey(target)
	}
	target.PrimaryKeyName = "" // The key or index that it replaces still has the name.
	err := b.defineKey(target)
	target.PrimaryKeyName = key.Name
	return err
}

// dropPrimaryKey replaces the primary key of n with a hidden key. It ignores n's own foreign keys
// that are already dropped.
func (b *changeBuilder) dropPrimaryKey(n *catalog.Collection) error {
	switch {
	case n.HiddenKey:
		return dberr.New(dberr.UndefinedObject, "table %q has no primary key", n.Name)
	case !n.Engine.Has(catalog.Reshapes) || n.Schemaless || len(n.PartitionBy) > 0:
		return dberr.New(dberr.FeatureNotSupported, "the primary key of collection %q cannot be dropped", n.Name)
	}
	what := "constraint " + n.PrimaryKeyName + " on table " + n.Name
	err := b.checkNotReferenced(n, what, "index "+n.PrimaryKeyName, func(r catalog.Reference) bool {
		return r.Key.Index == 0 && (r.Child.ID != n.ID || n.ForeignKeyNamed(r.Key.Name) != nil)
	})
	if err != nil {
		return err
	}
	var lines []string
	for _, v := range b.s.Catalog.GroupingByKey(n.ID) {
		lines = append(append(lines, describeCollection(v)+" depends on "+what), b.describeDependents(v.ID)...)
	}
	if lines != nil {
		return stillUsed(what+" because other objects depend on it", lines)
	}
	n.HiddenKey, n.PrimaryKeyComment, n.PrimaryKeyIndexComment = true, "", ""
	return b.defineKey(n)
}

// addFilled creates the sequence of a new column, if it needs one. The job stores added, which
// determines the values of existing rows. Later actions may have given the target's column a
// different default.
func (b *changeBuilder) addFilled(target *catalog.Collection, added *catalog.Column) (err error) {
	stored := target.Column(added.ID)
	if added.Sequence = 0; added.New != nil {
		added.Sequence, err = b.ownSequence(target, added, added.New)
	}
	if stored.New != nil {
		stored.Sequence = added.Sequence
	}
	added.New, stored.New, stored.Fill = nil, nil, nil
	return err
}

// addedColumns returns the columns that a job adds.
func addedColumns(j *metagroup.Job) (all []catalog.Column) {
	for _, a := range j.Change.AlterCollection.Actions {
		if a.AddColumn != nil {
			all = append(all, *a.AddColumn)
		}
	}
	return all
}

// typeConversions returns the type changes for which a job must compute new values.
func typeConversions(j *metagroup.Job) (all []*catalog.SetType) {
	for _, a := range j.Change.AlterCollection.Actions {
		if a.SetType != nil && a.SetType.Using != nil {
			all = append(all, a.SetType)
		}
	}
	return all
}

// newReplacement returns the collection that is to replace c.
func (b *changeBuilder) newReplacement(c *catalog.Collection) *catalog.Collection {
	return nextVersion(c, func(n *catalog.Collection) {
		n.Origin = n.Object().ID
		n.KeepPlacement()
		n.ID, n.Version, n.Life = b.allocateID(), 1, catalog.Building
		if !n.HiddenKey {
			n.PrimaryKeyID = b.allocateID() // Both collections exist for a while.
		}
		for i := range n.Indexes {
			if n.Indexes[i].Unique {
				n.Indexes[i].Keys = b.allocateID()
			}
		}
		for i := range n.Columns {
			n.Columns[i].Missing = nil // The copied rows store every value.
		}
	})
}

// rewriteSteps returns the steps of a table rewrite. The table is first hidden and closed to
// writes, as it would be under PostgreSQL's exclusive lock. The rows are then copied, and the copy
// takes over the name.
func rewriteSteps(j *metagroup.Job) []Step {
	id, target := j.Collection, j.Target
	steps := []Step{{
		Name: "copying", Publish: publishEdit(id, func(n *catalog.Collection) { n.Life = catalog.Rewriting }),
		RaiseMinVersion: []catalog.ID{id}, Work: []Work{&CopyRows{id, target, addedColumns(j), typeConversions(j)}},
	}}
	if rows := rowsToCheck(j); rows != nil { // The copy itself rejects NULLs.
		steps[0].Work = append(steps[0].Work, &CheckRows{Collection: target, Checks: rows.Checks})
	}
	steps[0].Work = append(steps[0].Work, awaitShadows(target, j.Before.Indexes...)...)
	if slices.ContainsFunc(j.Before.Indexes, func(x catalog.Index) bool { return x.Unique }) {
		// This is a separate step so that rows with unique-key entries are never copied again, which
		// could give them different keys.
		steps = append(steps, Step{Name: "claiming", Publish: publishEdit(target, func(*catalog.Collection) {}),
			RaiseMinVersion: []catalog.ID{target}, Work: []Work{&ClaimKeys{target, 0}},
		})
	}
	drops := j.Change.AlterCollection.Drops
	steps = append(steps, Step{
		Name: "replace", PublishAt: publishReplacement(id, target, drops...), RaiseMinVersion: append([]catalog.ID{id, target}, drops...), Complete: true, Final: true,
	})
	for _, seq := range drops {
		steps = append(steps, removeSteps(seq)...)
	}
	return append(steps, removeSteps(id)...)
}

// publishReplacement returns a PublishAt function that transfers a collection's name and sequences to target.
// The sequences in drops are dropped.
func publishReplacement(id, target catalog.ID, drops ...catalog.ID) func(*metagroup.State, uint64) []metagroup.Record {
	return func(s *metagroup.State, ts uint64) []metagroup.Record {
		follow := func(n *catalog.Collection) {
			n.ForeignKeys, n.View = slices.Clone(n.ForeignKeys), n.View.Following(id, target)
			n.Policies = retargetPolicies(n.Policies, id, target)
			for i := range n.ForeignKeys {
				if n.ForeignKeys[i].Parent == id {
					n.ForeignKeys[i].Parent = target
				}
			}
		}
		records := append(
			publishEdit(id, func(n *catalog.Collection) { n.Life = catalog.Dropping })(s),
			publishEdit(target, func(n *catalog.Collection) {
				n.Life, n.Since = catalog.InUse, ts
				follow(n)
			})(s)...)
		for _, c := range s.Catalog.AllCollections() { // This includes table copies that are being built.
			names := slices.ContainsFunc(c.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent == id }) ||
				slices.ContainsFunc(c.Policies, func(p catalog.Policy) bool { return p.Uses(id, 0) })
			if c.View.Uses(id, 0) || c.ID != id && c.ID != target && names {
				records = append(records, publishEdit(c.ID, follow)(s)...)
			}
		}
		for _, seq := range ownedSequences(s, id, 0) {
			records = append(records, publishEdit(seq, func(n *catalog.Collection) {
				n.OwnedBy = &catalog.ColumnRef{Collection: target, Column: n.OwnedBy.Column}
				if slices.Contains(drops, seq) {
					n.Life = catalog.Dropping
				}
			})(s)...)
		}
		return append(records, s.Catalog.RoutinesFollowing(id, target)...)
	}
}

// undoRewrite returns the steps that reopen the original table, and remove the copy and the
// sequences of its new columns.
func undoRewrite(j *metagroup.Job) []Step {
	id, gone := j.Collection, []catalog.ID{j.Target}
	for _, col := range addedColumns(j) {
		if col.Sequence != 0 {
			gone = append(gone, col.Sequence)
		}
	}
	gone = append(gone, identitySequences(j)...)
	back := func(s *metagroup.State) []metagroup.Record {
		records := publishEdit(id, func(n *catalog.Collection) { n.Life = catalog.InUse })(s)
		for _, c := range gone {
			records = append(records, publishEdit(c, func(n *catalog.Collection) { n.Life = catalog.Dropping })(s)...)
		}
		return records
	}
	steps := []Step{{Name: "as before", Publish: back, RaiseMinVersion: append([]catalog.ID{id}, gone...), Complete: true, Final: true}}
	for _, c := range gone {
		steps = append(steps, removeSteps(c)...)
	}
	return steps
}
