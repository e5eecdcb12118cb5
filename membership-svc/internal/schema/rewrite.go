package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
)

// rewrites reports whether an ALTER copies the collection to a new one.
func rewrites(x *catalog.AlterCollection) bool {
	return slices.ContainsFunc(x.Actions, func(a catalog.Action) bool { return a.AddPrimaryKey != nil })
}

// rewrite begins ADD PRIMARY KEY. The rows' keys change, so they are copied to a
// collection with an ID of its own, which then takes the name.
func (b *beginning) rewrite(c *catalog.Collection, x *catalog.AlterCollection) error {
	if len(x.Actions) != 1 {
		return dberr.New(dberr.FeatureNotSupported, "ADD PRIMARY KEY cannot be combined with other actions").
			WithHint("Use a statement of its own.")
	}
	if err := one("an action of ALTER", &x.Actions[0]); err != nil {
		return err
	}
	key := *x.Actions[0].AddPrimaryKey
	if !c.HiddenKey {
		return dberr.New(dberr.InvalidTableDefinition, "multiple primary keys for table %q are not allowed", c.Name)
	}
	if c.Engine != catalog.Document || c.Schemaless {
		return dberr.New(dberr.FeatureNotSupported, "a primary key cannot be added to collection %q", c.Name)
	}
	for _, id := range key.Columns {
		if _, err := publicColumn(c, id); err != nil {
			return err
		}
	}
	target := b.replacement(c)
	target.HiddenKey, target.PrimaryKey, target.PrimaryKeyName = false, key.Columns, key.Name
	if len(key.Columns) == 0 {
		return dberr.New(dberr.InvalidTableDefinition, "primary key of table %q has no columns", c.Name)
	}
	if key.Name != "" && c.CheckNamed(key.Name) != nil {
		return duplicateConstraint(c, key.Name)
	}
	if err := b.defineKey(target); err != nil {
		return err
	}
	// The name and the OID are settled with the job.
	key.Name = target.PrimaryKeyName
	x.Actions[0].AddPrimaryKey = &key
	b.put(catalog.Collections.Put(target))
	return b.start(&metagroup.Job{
		Collection: c.ID, Target: target.ID, Before: c, Change: catalog.Change{AlterCollection: x},
	})
}

// replacement returns the collection that is to replace c.
func (b *beginning) replacement(c *catalog.Collection) *catalog.Collection {
	return next(c, func(n *catalog.Collection) {
		n.ID, n.Version, n.Life = b.id(), 1, catalog.Building
		if !n.HiddenKey {
			n.PrimaryKeyID = b.id() // both are there for a while
		}
		for i := range n.Indexes {
			if n.Indexes[i].Unique {
				n.Indexes[i].Keys = b.id()
			}
		}
		for i := range n.Columns {
			n.Columns[i].Missing = nil // its rows will have all their values
		}
	})
}

// rewriteSteps: nobody finds the table and no shard takes a write for it, as
// under PostgreSQL's lock; the rows are copied; the copy takes the name.
func rewriteSteps(j *metagroup.Job) []Step {
	id, target := j.Collection, j.Target
	steps := []Step{{
		Name: "copying", Publish: publish(id, func(n *catalog.Collection) { n.Life = catalog.Rewriting }),
		Floor: []catalog.ID{id}, Work: []Work{&CopyRows{id, target}},
	}}
	if slices.ContainsFunc(j.Before.Indexes, func(x catalog.Index) bool { return x.Unique }) {
		// A step of its own: rows that have claims are not copied anew, with other keys maybe.
		steps = append(steps, Step{Name: "claiming", Publish: publish(target, func(*catalog.Collection) {}),
			Floor: []catalog.ID{target}, Work: []Work{&ClaimKeys{target, 0}},
		})
	}
	steps = append(steps, Step{
		Name: "replace", PublishAt: replace(id, target), Floor: []catalog.ID{id, target}, Complete: true, Final: true,
	})
	return append(steps, removeSteps(id)...)
}

// replace returns a PublishAt that gives a collection's name to target.
func replace(id, target catalog.ID) func(*metagroup.State, uint64) []metagroup.Record {
	return func(s *metagroup.State, ts uint64) []metagroup.Record {
		follow := func(n *catalog.Collection) {
			n.ForeignKeys = slices.Clone(n.ForeignKeys)
			for i := range n.ForeignKeys {
				if n.ForeignKeys[i].Parent == id {
					n.ForeignKeys[i].Parent = target
				}
			}
		}
		records := append(
			publish(id, func(n *catalog.Collection) { n.Life = catalog.Dropping })(s),
			publish(target, func(n *catalog.Collection) {
				n.Life, n.Since = catalog.InUse, ts
				follow(n)
			})(s)...)
		for _, c := range s.Catalog.AllCollections() { // copies that are being built, too
			if c.ID != id && c.ID != target && slices.ContainsFunc(c.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent == id }) {
				records = append(records, publish(c.ID, follow)(s)...)
			}
		}
		for _, seq := range owned(s, id, 0) {
			records = append(records, publish(seq, func(n *catalog.Collection) {
				n.OwnedBy = &catalog.ColumnRef{Collection: target, Column: n.OwnedBy.Column}
			})(s)...)
		}
		return records
	}
}

// undoRewrite gives the table back and removes the copy.
func undoRewrite(j *metagroup.Job) []Step {
	id, target := j.Collection, j.Target
	both := func(s *metagroup.State) []metagroup.Record {
		return append(
			publish(id, func(n *catalog.Collection) { n.Life = catalog.InUse })(s),
			publish(target, func(n *catalog.Collection) { n.Life = catalog.Dropping })(s)...)
	}
	return []Step{
		{Name: "as before", Publish: both, Floor: []catalog.ID{id, target}, Complete: true, Final: true},
		{Name: "remove the copy", Publish: nothing, Work: []Work{&RemoveRows{target}}, Final: true},
		{Name: "forget the copy", Publish: forget(target), Final: true},
	}
}
