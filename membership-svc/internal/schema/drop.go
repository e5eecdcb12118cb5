package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

func (b *changeBuilder) dropCollections(x *catalog.DropCollections) error {
	all := slices.Clone(x.IDs)
	for _, id := range x.IDs {
		all = append(all, ownedSequences(b.s, id, 0)...)
	}
	for _, id := range x.IDs {
		c := b.s.Catalog.Collection(id)
		if c == nil {
			continue // forEachCollection reports the error.
		}
		stays := func(r catalog.Reference) bool { return !slices.Contains(all, r.Child.ID) }
		if err := b.checkNotReferenced(c, "table "+c.Name, "table "+c.Name, stays); err != nil {
			return err
		}
		what := "table "
		if c.IsSequence() {
			what = "sequence "
		}
		if err := b.checkSequencesUnused(what+expr.QuoteIdent(c.Name), append(ownedSequences(b.s, id, 0), id), all, 0); err != nil {
			return err
		}
	}
	if err := b.checkRoutinesUnused(x.Routines, all); err != nil {
		return err
	}
	if err := b.checkNoDependentViews(x.IDs, slices.Concat(all, x.Routines)); err != nil {
		return err
	}
	for _, id := range x.Routines {
		b.putRecord(catalog.Routines.Drop(id.Key()))
	}
	return b.forEachCollection(all, func(c *catalog.Collection, id []catalog.ID) error {
		if c.IsView() { // Shards store nothing for a view.
			b.putRecord(catalog.Collections.Drop(c.ID.Key()))
			return nil
		}
		return b.startJob(&metagroup.Job{
			Collection: c.ID, Before: c, Change: catalog.Change{DropCollections: &catalog.DropCollections{IDs: id}},
		})
	})
}

// forEachCollection calls f once for every distinct collection in ids. It also passes a slice that holds only
// that collection's ID.
func (b *changeBuilder) forEachCollection(ids []catalog.ID, f func(c *catalog.Collection, id []catalog.ID) error) error {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			continue
		}
		c, err := b.idleCollection(id)
		if err != nil {
			return err
		}
		if err := f(c, []catalog.ID{id}); err != nil {
			return err
		}
	}
	return nil
}

// dropSteps returns the steps of a DROP. The name is removed first, and the shards reject writes
// that were planned earlier. The rows are removed after that.
func dropSteps(j *metagroup.Job) []Step {
	id := j.Collection
	return append([]Step{{
		Name:            "drop the name",
		Publish:         publishEdit(id, func(n *catalog.Collection) { n.Life = catalog.Dropping }),
		RaiseMinVersion: []catalog.ID{id}, Complete: true, Final: true,
	}}, removeSteps(id)...)
}

// removeSteps returns the steps that remove the rows and the descriptor of a collection in state
// Dropping.
func removeSteps(id catalog.ID) []Step {
	return []Step{
		{Name: "remove the rows", Publish: publishNothing, Work: []Work{&RemoveRows{id}}, Final: true},
		{Name: "forget the collection", Publish: publishRemoval(id), Final: true},
	}
}

func (b *changeBuilder) emptyCollections(x *catalog.EmptyCollections) error {
	for _, id := range x.IDs {
		for _, r := range b.s.Catalog.Referring(id) {
			if !slices.Contains(x.IDs, r.Child.ID) { // The gateway did not know of this foreign key.
				return errSchemaChanged("table %q references a table that is being truncated", r.Child.Name)
			}
		}
	}
	return b.forEachCollection(x.IDs, func(c *catalog.Collection, id []catalog.ID) error {
		if c.TriggerEvents()&catalog.TruncateEvent != 0 && slices.Contains(x.Untriggered, c.ID) {
			return errSchemaChanged("table %q has a new TRUNCATE trigger", c.Name)
		}
		target := b.newReplacement(c)
		b.putRecord(catalog.Collections.Put(target))
		return b.startJob(&metagroup.Job{
			Collection: c.ID, Target: target.ID, Before: c, Change: catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: id, Restart: x.Restart, Gateway: x.Gateway}},
		})
	})
}

// emptySteps returns the steps of a TRUNCATE. All shards reject writes to the old collection before
// the new one becomes visible, so no row can be written after a client has seen the table empty.
// The new collection needs no minimum version, because no plan has used it yet. The steps cannot be
// rolled back, so a TRUNCATE of several tables empties all of them.
func emptySteps(j *metagroup.Job) []Step {
	id := j.Collection
	var restart []Work
	if x := j.Change.EmptyCollections; x.Restart {
		restart = []Work{&RestartSequences{id, x.Gateway}}
	}
	replace := publishReplacement(id, j.Target)
	if j.Draft != (catalog.DraftID{}) {
		// The transaction can read the empty collection even at an older snapshot. For all others, End
		// replaces this timestamp by the commit timestamp.
		const earliest = 1
		replace = func(s *metagroup.State, _ uint64) []metagroup.Record {
			return publishReplacement(id, j.Target)(s, earliest)
		}
	}
	return append([]Step{
		{
			Name: "close", Publish: publishEdit(id, func(n *catalog.Collection) { n.Life = catalog.Rewriting }),
			RaiseMinVersion: []catalog.ID{id}, Work: restart, Final: true,
		},
		{Name: "replace", PublishAt: replace, Complete: true, Final: true},
	}, removeSteps(id)...)
}
