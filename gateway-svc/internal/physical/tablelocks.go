package physical

import (
	"slices"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/lock"
)

// EachLock calls f with the tables that the statement locks by using them, in PostgreSQL's modes.
func (p *Prepared) EachLock(snap *catalog.Snapshot, f func(catalog.ID, lock.Mode)) {
	for _, c := range p.Changes {
		ids, mode := altered(snap, c)
		for _, id := range ids {
			f(id, mode)
		}
	}
	if t, ok := p.Root.(*Truncate); ok {
		for _, c := range t.Colls {
			f(c.ID, lock.AccessExclusive)
		}
	}
	for _, t := range p.Tables {
		f(t.ID, p.Modes[t.ID])
	}
}

// altered returns the tables that a change of the catalog is about.
func altered(snap *catalog.Snapshot, c *catalog.Change) (ids []catalog.ID, _ lock.Mode) {
	switch {
	case c.CreateIndex != nil:
		return []catalog.ID{c.CreateIndex.Collection}, lock.Share
	case c.AlterCollection != nil:
		ids = []catalog.ID{c.AlterCollection.ID}
	case c.DropCollections != nil:
		ids = c.DropCollections.IDs
	case c.EmptyCollections != nil:
		ids = c.EmptyCollections.IDs
	case c.DropIndexes != nil:
		for _, t := range snap.Collections() {
			if slices.ContainsFunc(c.DropIndexes.Indexes, func(id catalog.ID) bool { return t.Index(id) != nil }) {
				ids = append(ids, t.ID)
			}
		}
	}
	return ids, lock.AccessExclusive
}
