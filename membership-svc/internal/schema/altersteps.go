package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

// alterSteps returns the steps of an ALTER that does not rewrite the table. It omits the steps that
// no action needs:
//
//  1. Writers preserve the new columns, which are still hidden.
//  2. The new columns become visible, and writers enforce the new CHECK and NOT NULL constraints.
//     Existing rows are then checked. This is the last step that can be rolled back.
//  3. Dropped columns are hidden, and readers stop using dropped indexes.
//  4. Writers stop adding entries to the dropped indexes.
//  5. The descriptor takes its final form.
//  6. The entries of the dropped indexes are removed.
func alterSteps(j *metagroup.Job) []Step {
	id, before, actions := j.Collection, j.Before, j.Change.AlterCollection.Actions
	floor := []catalog.ID{id}
	var steps []Step
	if slices.ContainsFunc(actions, func(a catalog.Action) bool { return a.AddColumn != nil }) {
		steps = append(steps, Step{Name: "write_only", Publish: publishEdit(id, func(n *catalog.Collection) {
			for i := range actions {
				if actions[i].AddColumn != nil {
					addColumn(n, actions[i].AddColumn, catalog.WriteOnly)
				}
			}
		}), RaiseMinVersion: floor})
	}
	if rows := rowsToCheck(j); rows != nil {
		steps = append(steps, Step{Name: "validating", Publish: publishEdit(id, func(n *catalog.Collection) {
			for i := range actions {
				enforceForNewRows(n, &actions[i])
			}
		}), RaiseMinVersion: floor, Work: []Work{rows}})
	}
	for i := range actions {
		if k := before.ForeignKeyNamed(actions[i].ValidateForeignKey); k != nil {
			steps = append(steps, Step{Name: "validating " + k.Name, Publish: publishNothing, Work: []Work{&CheckReferences{id, k.ID}}})
		}
	}
	after := nextVersion(before, func(n *catalog.Collection) {
		for i := range actions {
			applyAction(n, &actions[i])
		}
	})
	var columns []uint32
	for i := range before.Columns {
		if after.Column(before.Columns[i].ID) == nil {
			columns = append(columns, before.Columns[i].ID)
		}
	}
	var indexes []catalog.ID
	for i := range before.Indexes {
		if after.Index(before.Indexes[i].ID) == nil {
			indexes = append(indexes, before.Indexes[i].ID)
		}
	}
	if len(columns)+len(indexes) > 0 {
		steps = append(steps, Step{Name: "hiding", Publish: publishEdit(id, func(n *catalog.Collection) {
			for _, col := range columns {
				withColumn(n, col, func(c *catalog.Column) {
					c.State, c.NotNull, c.NotNullState = catalog.WriteOnly, false, ""
				})
			}
			n.Checks = slices.DeleteFunc(n.Checks, func(k catalog.Check) bool {
				return constraintName(after, k.ID) == nil && !isNarrowingCheck(actions, after, k.ID)
			})
			n.ForeignKeys = slices.DeleteFunc(n.ForeignKeys, func(k catalog.ForeignKey) bool { return constraintName(after, k.ID) == nil })
			indexState(n, indexes, catalog.WriteOnly)
		}), RaiseMinVersion: floor, Final: true})
	}
	if len(indexes) > 0 {
		steps = append(steps, Step{Name: "delete_only", Publish: publishEdit(id, func(n *catalog.Collection) {
			indexState(n, indexes, catalog.DeleteOnly)
		}), RaiseMinVersion: floor, Final: true})
	}
	drops := j.Change.AlterCollection.Drops
	done := publishEdit(id, func(n *catalog.Collection) {
		if adoptDescriptor(n, after); actions[0].PutPolicy != nil || actions[0].DropPolicy != 0 {
			n.Policies = after.Policies
		}
	})
	steps = append(steps, Step{Name: "public", Publish: func(s *metagroup.State) []metagroup.Record {
		records := done(s)
		for _, seq := range drops {
			records = append(records, publishEdit(seq, func(n *catalog.Collection) { n.Life = catalog.Dropping })(s)...)
		}
		return records
	}, RaiseMinVersion: append(floor, drops...), Complete: true, Final: true})
	if len(indexes) > 0 {
		steps = append(steps, Step{Name: "remove the entries", Publish: publishNothing, Work: removeEntries(before, indexes), Final: true})
	}
	for _, seq := range drops {
		steps = append(steps, removeSteps(seq)...)
	}
	return steps
}

func indexState(n *catalog.Collection, indexes []catalog.ID, state catalog.State) {
	for i := range n.Indexes {
		if slices.Contains(indexes, n.Indexes[i].ID) {
			n.Indexes[i].State = state
		}
	}
}

// mustCheckNotNull reports whether a new column is NOT NULL but has no value for existing rows,
// which must therefore be checked.
func mustCheckNotNull(c *catalog.Column) bool { return c.NotNull && c.Missing == nil }

func addColumn(n *catalog.Collection, col *catalog.Column, state catalog.State) {
	c := *col
	c.State = state
	if mustCheckNotNull(col) {
		c.NotNull = false
		if state == catalog.Public {
			c.NotNullState = catalog.WriteOnly
		}
	}
	n.NextColumn = max(n.NextColumn, c.ID+1)
	if old := n.Column(c.ID); old != nil {
		*old = c
		return
	}
	n.Columns = append(n.Columns, c)
}

// enforceForNewRows makes writers enforce an action, before the existing rows are checked.
func enforceForNewRows(n *catalog.Collection, a *catalog.Action) {
	switch {
	case a.AddColumn != nil:
		addColumn(n, a.AddColumn, catalog.Public)
	case a.SetNotNull != 0:
		withColumn(n, a.SetNotNull, func(c *catalog.Column) {
			if !c.NotNull {
				c.NotNullState = catalog.WriteOnly
			}
		})
	case a.AddCheck != nil:
		k := *a.AddCheck
		k.State = catalog.WriteOnly
		n.Checks = append(n.Checks, k)
	case a.SetType != nil && a.SetType.Fits != nil:
		n.Checks = append(n.Checks, *a.SetType.Fits)
	}
}

// rowsToCheck returns the checks that existing rows must pass, or nil if there are none.
func rowsToCheck(j *metagroup.Job) *CheckRows {
	w := &CheckRows{Collection: j.Collection}
	for _, a := range j.Change.AlterCollection.Actions {
		switch {
		case a.AddColumn != nil && mustCheckNotNull(a.AddColumn):
			w.NotNull = append(w.NotNull, a.AddColumn.ID)
		case a.SetNotNull != 0:
			if c := j.Before.Column(a.SetNotNull); c == nil || !c.NotNull {
				w.NotNull = append(w.NotNull, a.SetNotNull)
			}
		case a.AddCheck != nil && !a.AddCheck.NotValid:
			w.Checks = append(w.Checks, a.AddCheck.ID)
		case a.SetType != nil && a.SetType.Fits != nil:
			w.Checks, w.Types = append(w.Checks, a.SetType.Fits.ID), append(w.Types, a.SetType)
		case a.ValidateCheck != "":
			if k := j.Before.CheckNamed(a.ValidateCheck); k != nil && k.NotValid {
				w.Checks = append(w.Checks, k.ID)
			}
		}
	}
	if len(w.NotNull) == 0 && len(w.Checks) == 0 {
		return nil
	}
	return w
}

// undoAlter returns the step that restores the collection's earlier descriptor. Allocated column
// IDs are not reused, because rows may hold values under them.
func undoAlter(j *metagroup.Job) []Step {
	id := j.Collection
	restore := publishEdit(id, func(n *catalog.Collection) { adoptDescriptor(n, j.Before) })
	return []Step{{
		Name: "as before", Publish: func(s *metagroup.State) []metagroup.Record {
			records := restore(s)
			for _, sequence := range identitySequences(j) {
				records = append(records, publishRemoval(sequence)(s)...) // No value has been allocated from it.
			}
			return records
		},
		RaiseMinVersion: []catalog.ID{id}, Complete: true, Final: true,
	}}
}

// identitySequences returns the sequences that a job has created for ALTER COLUMN ... ADD GENERATED.
func identitySequences(j *metagroup.Job) (created []catalog.ID) {
	if j.Change.AlterCollection == nil {
		return nil
	}
	for _, a := range j.Change.AlterCollection.Actions {
		set := a.SetIdentity
		if set == nil || set.Identity == catalog.NoIdentity || set.Sequence == 0 || slices.Contains(created, set.Sequence) {
			continue
		}
		// The column is missing from Before if the same statement adds it.
		if was := j.Before.Column(set.Column); was == nil || was.Sequence != set.Sequence {
			created = append(created, set.Sequence)
		}
	}
	return created
}
