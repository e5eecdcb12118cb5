package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
)

func (b *changeBuilder) createIndex(x *catalog.CreateIndex) error {
	if x.IfNotExists && x.Index.Name != "" {
		if c := b.s.Catalog.Collection(x.Collection); c != nil && isNameTaken(b.s, c.Schema, x.Index.Name) {
			return nil
		}
	}
	c, err := b.currentAtOptionalVersion(x.Collection, x.Version)
	if err != nil {
		return err
	}
	change := *x
	if x.Replaces != 0 {
		if change.Index, err = b.copyOfIndex(c, x.Replaces); err != nil {
			return err
		}
	}
	if err := b.defineIndex(c, &change.Index); err != nil {
		return err
	}
	return b.startJob(&metagroup.Job{
		Collection: c.ID, Before: c, Change: catalog.Change{CreateIndex: &change},
	})
}

// withIndex returns a Publish function that sets the state of an index. An empty state removes the
// index.
func withIndex(id catalog.ID, index catalog.Index, state catalog.State) func(*metagroup.State) []metagroup.Record {
	return publishEdit(id, func(n *catalog.Collection) { setIndex(n, index, state) })
}

func setIndex(n *catalog.Collection, index catalog.Index, state catalog.State) {
	at := slices.IndexFunc(n.Indexes, func(o catalog.Index) bool { return o.ID == index.ID })
	index.State = state
	switch {
	case state == "" && at >= 0:
		n.Indexes = slices.Delete(n.Indexes, at, at+1)
	case state == "":
	case at >= 0:
		n.Indexes[at].State = state
	default:
		n.Indexes = append(n.Indexes, index)
	}
}

// createIndexSteps returns the steps of CREATE INDEX, which run concurrently with writers. A job
// that an earlier release began may have closed the table, so both the last step and the rollback
// open it.
func createIndexSteps(j *metagroup.Job) []Step {
	id, ix := j.Collection, j.Change.CreateIndex.Index
	floor := []catalog.ID{id}
	fill := []Work{&Backfill{id, ix.ID}}
	if ix.Unique {
		fill = append(fill, &ClaimKeys{id, ix.ID})
	}
	fill = append(fill, awaitShadows(id, ix)...)
	return []Step{
		{Name: "delete_only", Publish: withIndex(id, ix, catalog.DeleteOnly), RaiseMinVersion: floor},
		{Name: "write_only", Publish: withIndex(id, ix, catalog.WriteOnly), RaiseMinVersion: floor},
		{Name: "backfilling", Publish: withIndex(id, ix, catalog.Backfilling), RaiseMinVersion: floor, Work: fill},
		{
			Name: "public", RaiseMinVersion: floor, Complete: true, Final: true,
			PublishAt: func(s *metagroup.State, ts uint64) []metagroup.Record {
				return publishEdit(id, func(n *catalog.Collection) {
					setIndex(n, ix, catalog.Public)
					n.Index(ix.ID).Since, n.Closed = ts, false
				})(s)
			},
		},
	}
}

// awaitShadows returns the work that waits for those of a collection's indexes that have shadows.
func awaitShadows(id catalog.ID, indexes ...catalog.Index) (work []Work) {
	for i := range indexes {
		if index.Shadowed(&indexes[i]) != nil {
			work = append(work, &AwaitShadow{id, indexes[i].ID})
		}
	}
	return work
}

// undoCreateIndex returns the steps that remove the index and the entries that writers and the
// backfill have added.
func undoCreateIndex(j *metagroup.Job) []Step {
	id, ix := j.Collection, j.Change.CreateIndex.Index
	floor := []catalog.ID{id}
	steps := []Step{
		{Name: "gone", RaiseMinVersion: floor, Complete: true, Final: true, Publish: publishEdit(id, func(n *catalog.Collection) {
			setIndex(n, ix, "")
			n.Closed = false
		})},
	}
	if j.UndoFrom > 1 || ix.Unique {
		steps = append([]Step{
			{Name: "delete_only", Publish: withIndex(id, ix, catalog.DeleteOnly), RaiseMinVersion: floor, Final: true},
		}, steps...)
		steps = append(steps, Step{
			Name: "remove the entries", Publish: publishNothing, Work: []Work{&RemoveEntries{id, ix.ID, ix.Keys}}, Final: true,
		})
	}
	return steps
}

func (b *changeBuilder) dropIndexes(x *catalog.DropIndexes) error {
	byTable := map[catalog.ID][]catalog.ID{}
	var tables []catalog.ID
	for _, index := range x.Indexes {
		c, err := b.tableOfIndex(index)
		if err != nil {
			return err
		}
		if err := b.checkIndexNotReferenced(c, c.Index(index)); err != nil {
			return err
		}
		if byTable[c.ID] == nil {
			tables = append(tables, c.ID)
		}
		if !slices.Contains(byTable[c.ID], index) {
			byTable[c.ID] = append(byTable[c.ID], index)
		}
	}
	for _, id := range tables {
		c, err := b.idleCollection(id)
		if err != nil {
			return err
		}
		if err := b.startJob(&metagroup.Job{
			Collection: id, Before: c,
			Change: catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: byTable[id]}},
		}); err != nil {
			return err
		}
	}
	return nil
}

// tableOfIndex returns the collection that an index belongs to.
func (b *changeBuilder) tableOfIndex(index catalog.ID) (*catalog.Collection, error) {
	for _, c := range b.s.Catalog.AllCollections() {
		if c.Life == catalog.Dropping {
			continue
		}
		if c.PrimaryKeyID == index && !c.HiddenKey {
			return nil, dberr.New(dberr.DependentObjectsStillExist, "cannot drop index %s because constraint %s on table %s requires it",
				c.PrimaryKeyName, c.PrimaryKeyName, c.Name).
				WithHint("You can drop constraint %s on table %s instead.", c.PrimaryKeyName, c.Name)
		}
		if c.Index(index) != nil {
			return c, nil
		}
	}
	return nil, errSchemaChanged("index %d no longer exists", index)
}

func dropIndexSteps(j *metagroup.Job) []Step {
	return dropIndexesOf(j.Collection, j.Before, j.Change.DropIndexes.Indexes)
}

func dropIndexesOf(id catalog.ID, before *catalog.Collection, indexes []catalog.ID) []Step {
	floor := []catalog.ID{id}
	all := func(state catalog.State) func(*metagroup.State) []metagroup.Record {
		return publishEdit(id, func(n *catalog.Collection) {
			for _, index := range indexes {
				if ix := before.Index(index); ix != nil {
					setIndex(n, *ix, state)
				}
			}
		})
	}
	return []Step{
		{Name: "write_only", Publish: all(catalog.WriteOnly), RaiseMinVersion: floor, Final: true},
		{Name: "delete_only", Publish: all(catalog.DeleteOnly), RaiseMinVersion: floor, Final: true},
		{Name: "gone", Publish: all(""), RaiseMinVersion: floor, Complete: true, Final: true},
		{Name: "remove the entries", Publish: publishNothing, Work: removeEntries(before, indexes), Final: true},
	}
}

func removeEntries(c *catalog.Collection, indexes []catalog.ID) []Work {
	work := make([]Work, len(indexes))
	for i, index := range indexes {
		work[i] = &RemoveEntries{c.ID, index, c.Index(index).Keys}
	}
	return work
}
