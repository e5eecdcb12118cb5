package schema

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Two tables enforce a foreign key, so the writers of both must know about it. Both therefore get a
// new version, which becomes their minimum schema version, before the referencing table accepts
// writes.

// defineForeignKey validates a foreign key of c and assigns its ID.
func (b *changeBuilder) defineForeignKey(c *catalog.Collection, k *catalog.ForeignKey) error {
	if err := checkName("constraint", k.Name); err != nil {
		return err
	}
	p := c
	if k.Parent != c.ID {
		var err error
		if p, err = b.idleCollection(k.Parent); err != nil {
			return err
		}
	}
	if err := cmp.Or(c.CheckFeature(catalog.FeatureForeignKeys), p.CheckFeature(catalog.FeatureReferences)); err != nil {
		return err
	}
	k.Index = 0
	for i := range p.Indexes {
		if x := &p.Indexes[i]; k.Index == 0 && len(k.To) > 0 && slices.Equal(x.Referable(), k.To) {
			k.Index = x.ID
		}
	}
	if k.Index == 0 && (p.HiddenKey || len(k.To) > 0) || len(k.Columns) != len(k.ParentColumns(p)) ||
		slices.ContainsFunc(k.Written, func(at int) bool { return at < 0 || at >= len(k.Columns) }) {
		return errSchemaChanged("the key of table %q no longer matches the foreign key", p.Name)
	}
	for _, id := range k.Columns {
		if _, err := publicColumn(c, id); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(c.ForeignKeys, func(o catalog.ForeignKey) bool { return o.Name == k.Name && o.ID != 0 }) || c.CheckNamed(k.Name) != nil {
		return duplicateConstraint(c, k.Name)
	}
	k.ID = b.allocateID()
	return nil
}

// referencedTables returns the tables that the foreign keys reference, except the table id itself.
func referencedTables(id catalog.ID, keys []catalog.ForeignKey) (ids []catalog.ID) {
	for i := range keys {
		if p := keys[i].Parent; p != id && !slices.Contains(ids, p) {
			ids = append(ids, p)
		}
	}
	return ids
}

// publishReferences returns a Publish function that marks the targets of the foreign keys as referenced, and
// applies edit to the referencing table.
func publishReferences(id catalog.ID, keys []catalog.ForeignKey, edit func(n *catalog.Collection)) func(*metagroup.State) []metagroup.Record {
	return func(s *metagroup.State) []metagroup.Record {
		records := publishEdit(id, func(n *catalog.Collection) {
			markReferenced(n, keys)
			edit(n)
		})(s)
		for _, p := range referencedTables(id, keys) {
			records = append(records, publishEdit(p, func(n *catalog.Collection) { markReferenced(n, keys) })(s)...)
		}
		return records
	}
}

// markReferenced marks table n and its indexes as referenced if any of the foreign keys points to them.
func markReferenced(n *catalog.Collection, keys []catalog.ForeignKey) {
	for i := range keys {
		if k := &keys[i]; k.Parent == n.ID {
			n.Referenced = true
			if x := n.Index(k.Index); x != nil {
				x.Referenced = true
			}
		}
	}
}

// adoptDescriptor replaces n with the descriptor that a job planned. It keeps n's policies and the parent
// IDs of its foreign keys, because the tables that they refer to may have been replaced in the
// meantime.
func adoptDescriptor(n, planned *catalog.Collection) {
	keys := slices.Clone(planned.ForeignKeys)
	for i := range keys {
		if at := slices.IndexFunc(n.ForeignKeys, func(k catalog.ForeignKey) bool { return k.ID == keys[i].ID }); at >= 0 {
			keys[i].Parent = n.ForeignKeys[at].Parent
		}
	}
	version, column, policies := n.Version, max(n.NextColumn, planned.NextColumn), n.Policies
	*n = *planned
	n.Version, n.NextColumn, n.ForeignKeys, n.Policies = version, column, keys, policies
}

// createTableSteps returns the steps that open a new table with foreign keys for writes.
func createTableSteps(j *metagroup.Job) []Step {
	id, to := j.Collection, referencedTables(j.Collection, j.Before.ForeignKeys)
	return []Step{
		{Name: "referenced", Publish: publishReferences(id, j.Before.ForeignKeys, func(*catalog.Collection) {}), RaiseMinVersion: append(to, id)},
		{
			Name: "open", Publish: publishEdit(id, func(n *catalog.Collection) { n.Closed = false }),
			RaiseMinVersion: []catalog.ID{id}, Complete: true, Final: true,
		},
	}
}

// addedForeignKey returns the foreign key that an ALTER adds, or nil.
func addedForeignKey(x *catalog.AlterCollection) *catalog.ForeignKey {
	for i := range x.Actions {
		if k := x.Actions[i].AddForeignKey; k != nil {
			return k
		}
	}
	return nil
}

// addForeignKey starts the schema change for ADD FOREIGN KEY.
func (b *changeBuilder) addForeignKey(c *catalog.Collection, x *catalog.AlterCollection) error {
	if len(x.Actions) != 1 {
		return dberr.New(dberr.InvalidParameterValue, "adding a foreign key cannot be combined with other ALTER actions")
	}
	k := *x.Actions[0].AddForeignKey
	if err := b.defineForeignKey(c, &k); err != nil {
		return err
	}
	x.Actions[0].AddForeignKey = &k
	return b.startJob(&metagroup.Job{Collection: c.ID, Before: c, Change: catalog.Change{AlterCollection: x}})
}

// foreignSteps returns the steps of ADD FOREIGN KEY. The table is briefly closed to writes until
// both tables have the key. Existing rows are then checked.
func foreignSteps(j *metagroup.Job) []Step {
	id, k := j.Collection, *addedForeignKey(j.Change.AlterCollection)
	to := referencedTables(id, []catalog.ForeignKey{k})
	added := k
	added.NotValid = true
	open := Step{
		Name: "open", RaiseMinVersion: []catalog.ID{id},
		Publish: publishEdit(id, func(n *catalog.Collection) { n.Closed = false }),
	}
	if !k.NotValid {
		open.Work = []Work{&CheckReferences{id, k.ID}}
	}
	return []Step{
		{
			Name: "referenced", RaiseMinVersion: append(to, id),
			Publish: publishReferences(id, []catalog.ForeignKey{k}, func(n *catalog.Collection) {
				n.ForeignKeys, n.Closed = append(slices.Clone(n.ForeignKeys), added), true
			}),
		},
		open,
		{
			Name: "valid", Complete: true, Final: true, Publish: publishEdit(id, func(n *catalog.Collection) {
				n.ForeignKeys = slices.Clone(n.ForeignKeys)
				for i := range n.ForeignKeys {
					if n.ForeignKeys[i].ID == k.ID {
						n.ForeignKeys[i].NotValid = k.NotValid
					}
				}
			}),
		},
	}
}

// undoForeign returns the step that removes a new foreign key again. The parent table stays marked
// as referenced, so its writes still report the keys that they remove.
func undoForeign(j *metagroup.Job) []Step {
	id, k := j.Collection, addedForeignKey(j.Change.AlterCollection)
	return []Step{{
		Name: "as before", RaiseMinVersion: []catalog.ID{id}, Complete: true, Final: true,
		Publish: publishEdit(id, func(n *catalog.Collection) {
			n.Closed = false
			n.ForeignKeys = slices.DeleteFunc(slices.Clone(n.ForeignKeys), func(o catalog.ForeignKey) bool { return o.ID == k.ID })
		}),
	}}
}

// checkNotReferenced returns an error if a foreign key needs a part of table c that is being dropped. In
// the error, what names the dropped object and on names the object that the key depends on.
func (b *changeBuilder) checkNotReferenced(c *catalog.Collection, what, on string, needs func(catalog.Reference) bool) error {
	var lines []string
	for _, r := range b.s.Catalog.Referring(c.ID) {
		if needs(r) {
			lines = append(lines, "constraint "+r.Key.Name+" on table "+r.Child.Name+" depends on "+on)
		}
	}
	if lines == nil {
		return nil
	}
	return dberr.New(dberr.DependentObjectsStillExist, "cannot drop %s because other objects depend on it", what).
		WithDetail("%s", strings.Join(lines, "\n")).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// checkIndexNotReferenced is checkNotReferenced for an index.
func (b *changeBuilder) checkIndexNotReferenced(c *catalog.Collection, x *catalog.Index) error {
	what := "index " + x.Name
	if x.Constraint {
		what = "constraint " + x.Name + " on table " + c.Name
	}
	return b.checkNotReferenced(c, what, "index "+x.Name, func(r catalog.Reference) bool {
		return r.Key.Index == x.ID && (r.Child.ID != c.ID || c.ForeignKeyNamed(r.Key.Name) != nil)
	})
}

// checkColumnNotReferenced is checkNotReferenced for a column of n. It ignores n's own foreign keys
// that are already dropped or are dropped with the column.
func (b *changeBuilder) checkColumnNotReferenced(n *catalog.Collection, id uint32) error {
	what := "column " + n.Column(id).Name + " of table " + n.Name
	return b.checkNotReferenced(n, what, what, func(r catalog.Reference) bool {
		goes := r.Child.ID == n.ID && (n.ForeignKeyNamed(r.Key.Name) == nil || slices.Contains(r.Key.Columns, id))
		return !goes && slices.Contains(r.Key.To, id)
	})
}
