package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

// copyOfIndex returns the definition of the index that is to replace an index of c. It has a
// temporary name, and neither a constraint nor foreign keys use it until it is complete.
func (b *changeBuilder) copyOfIndex(c *catalog.Collection, id catalog.ID) (catalog.Index, error) {
	old := c.Index(id)
	if old == nil || old.State != catalog.Public {
		return catalog.Index{}, errSchemaChanged("index %d no longer exists", id)
	}
	x := *old
	x.Name = chooseName(old.Name, "ccnew", func(name string) bool { return isNameTaken(b.s, c.Schema, name) })
	x.Keys, x.Since, x.Constraint, x.Referenced = 0, 0, false, false
	return x, nil
}

// reindexSteps returns the steps of REINDEX. A new index is built like any other, and takes over
// from the old one in the version in which it becomes public. The old one is then dropped. Because
// the new index has another ID, every process builds a new shadow for it.
func reindexSteps(j *metagroup.Job) []Step {
	id, built, old := j.Collection, j.Change.CreateIndex.Index, j.Change.CreateIndex.Replaces
	steps := createIndexSteps(j)
	public := &steps[len(steps)-1]
	public.Complete = false
	public.PublishAt = func(s *metagroup.State, ts uint64) (records []metagroup.Record) {
		usesOld := func(k catalog.ForeignKey) bool { return k.Parent == id && k.Index == old }
		for _, c := range s.Catalog.AllCollections() {
			if c.ID != id && !slices.ContainsFunc(c.ForeignKeys, usesOld) {
				continue
			}
			records = append(records, publishEdit(c.ID, func(n *catalog.Collection) {
				for i := range n.ForeignKeys {
					if usesOld(n.ForeignKeys[i]) {
						n.ForeignKeys[i].Index = built.ID
					}
				}
				if n.ID == id {
					takeOver(n.Index(built.ID), n.Index(old), ts)
				}
			})(s)...)
		}
		return records
	}
	// The step above has made the old index write_only.
	return append(steps, dropIndexesOf(id, j.Before, []catalog.ID{old})[1:]...)
}

// takeOver makes the index x public in place of old.
func takeOver(x, old *catalog.Index, since uint64) {
	x.State, x.Since, old.State = catalog.Public, since, catalog.WriteOnly
	x.Name, old.Name = old.Name, x.Name
	x.Constraint, old.Constraint = old.Constraint, false
	x.Referenced, old.Referenced = old.Referenced, false
}
