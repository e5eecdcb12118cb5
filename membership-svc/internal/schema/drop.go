package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

func (b *beginning) dropCollections(x *catalog.DropCollections) error {
	all := slices.Clone(x.IDs)
	for _, id := range x.IDs {
		all = append(all, owned(b.s, id, 0)...)
	}
	for _, id := range x.IDs {
		c := b.s.Catalog.Collection(id)
		if c == nil {
			continue // each says so
		}
		stays := func(r catalog.Reference) bool { return !slices.Contains(all, r.Child.ID) }
		if err := b.unreferred(c, "table "+c.Name, "table "+c.Name, stays); err != nil {
			return err
		}
		what := "table "
		if c.IsSequence() {
			what = "sequence "
		}
		if err := b.unused(what+expr.QuoteIdent(c.Name), append(owned(b.s, id, 0), id), all, 0); err != nil {
			return err
		}
	}
	if err := b.unviewed(x.IDs, all); err != nil {
		return err
	}
	return b.each(all, func(c *catalog.Collection, id []catalog.ID) error {
		if c.IsView() { // no shard knows of it
			b.put(catalog.Collections.Drop(c.ID.Key()))
			return nil
		}
		return b.start(&metagroup.Job{
			Collection: c.ID, Before: c, Change: catalog.Change{DropCollections: &catalog.DropCollections{IDs: id}},
		})
	})
}

// each calls f with every collection of ids, once, and with its ID alone.
func (b *beginning) each(ids []catalog.ID, f func(c *catalog.Collection, id []catalog.ID) error) error {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			continue
		}
		c, err := b.current(id)
		if err != nil {
			return err
		}
		if err := f(c, []catalog.ID{id}); err != nil {
			return err
		}
	}
	return nil
}

// dropSteps: nobody finds the collection any more, and no shard takes a write of
// who found it before; then the rows go.
func dropSteps(j *metagroup.Job) []Step {
	id := j.Collection
	return append([]Step{{
		Name:    "drop the name",
		Publish: publish(id, func(n *catalog.Collection) { n.Life = catalog.Dropping }),
		Floor:   []catalog.ID{id}, Complete: true, Final: true,
	}}, removeSteps(id)...)
}

// removeSteps come after those that have left a collection to be dropped.
func removeSteps(id catalog.ID) []Step {
	return []Step{
		{Name: "remove the rows", Publish: nothing, Work: []Work{&RemoveRows{id}}, Final: true},
		{Name: "forget the collection", Publish: forget(id), Final: true},
	}
}

func (b *beginning) emptyCollections(x *catalog.EmptyCollections) error {
	for _, id := range x.IDs {
		for _, r := range b.s.Catalog.Referring(id) {
			if !slices.Contains(x.IDs, r.Child.ID) { // who asked did not know of it
				return changed("table %q refers to one that is emptied", r.Child.Name)
			}
		}
	}
	return b.each(x.IDs, func(c *catalog.Collection, id []catalog.ID) error {
		target := b.replacement(c)
		b.put(catalog.Collections.Put(target))
		return b.start(&metagroup.Job{
			Collection: c.ID, Target: target.ID, Before: c, Change: catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: id, Restart: x.Restart, Gateway: x.Gateway}},
		})
	})
}

// emptySteps: no shard takes a write of the old collection any more before anybody
// sees the new one, so that no row is written behind the back of who has seen that
// there is none. The new one needs no floor: nothing was planned with it before.
// There is no way back, so that of several tables none stays as it was.
func emptySteps(j *metagroup.Job) []Step {
	id := j.Collection
	var restart []Work
	if x := j.Change.EmptyCollections; x.Restart {
		restart = []Work{&RestartSequences{id, x.Gateway}}
	}
	return append([]Step{
		{
			Name: "close", Publish: publish(id, func(n *catalog.Collection) { n.Life = catalog.Rewriting }),
			Floor: []catalog.ID{id}, Work: restart, Final: true,
		},
		{Name: "replace", PublishAt: replace(id, j.Target), Complete: true, Final: true},
	}, removeSteps(id)...)
}
