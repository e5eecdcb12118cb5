package physical

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
)

// EachLock calls f for each table that the statement locks implicitly, with the lock mode that
// PostgreSQL uses.
func (p *Prepared) EachLock(snap *catalog.Snapshot, f func(catalog.ID, lock.Mode)) {
	if _, empties := p.Root.(*Truncate); empties || len(p.Changes) > 0 {
		p.EachAltered(snap, f)
	}
	for _, t := range p.Tables {
		f(t.ID, p.Modes[t.ID])
	}
}

// EachAltered is like EachLock, but covers only the tables that the statement alters or truncates.
// Tables that their new foreign keys reference come first, because most writers lock them in that
// order.
func (p *Prepared) EachAltered(snap *catalog.Snapshot, f func(catalog.ID, lock.Mode)) {
	if t, ok := p.Root.(*Truncate); ok {
		for _, c := range t.Colls {
			f(c.ID, lock.AccessExclusive)
		}
	}
	modes := map[catalog.ID]lock.Mode{}
	var order []catalog.ID
	for _, c := range p.Changes {
		ids, mode := alteredTables(snap, c)
		for _, id := range ids {
			modes[id], order = max(modes[id], mode), append(order, id)
		}
		for _, id := range slices.Concat(referencedTables(c), newlyCapturedTables(snap, c)) {
			modes[id], order = max(modes[id], lock.ShareRowExclusive), slices.Insert(order, 0, id)
		}
	}
	for _, id := range order {
		f(id, modes[id])
	}
}

// referencedTables returns the tables referenced by the foreign keys that a change adds.
func referencedTables(c *catalog.Change) (ids []catalog.ID) {
	if x := c.CreateCollection; x != nil {
		for _, k := range x.Collection.ForeignKeys {
			if k.Parent != 0 {
				ids = append(ids, k.Parent)
			}
		}
	}
	if x := c.AlterCollection; x != nil && len(x.Actions) == 1 && x.Actions[0].AddForeignKey != nil {
		ids = append(ids, x.Actions[0].AddForeignKey.Parent)
	}
	return ids
}

// newlyCapturedTables returns the tables whose capture a change turns on by storing a record that needs it.
// Their open writers are waited for, because the new minimum schema version would abort them.
func newlyCapturedTables(snap *catalog.Snapshot, c *catalog.Change) (ids []catalog.ID) {
	var r catalog.Record
	switch {
	case c.Record != nil:
		r = *c.Record
	case c.CreateCollection != nil:
		r = catalog.Collections.Put(&c.CreateCollection.Collection)
	}
	for _, table := range snap.CapturedTables(r) {
		if t := snap.TableByObject(table); t != nil && t.Log == 0 {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// alteredTables returns the tables that a catalog change affects, and the lock mode that it needs.
func alteredTables(snap *catalog.Snapshot, c *catalog.Change) (ids []catalog.ID, _ lock.Mode) {
	switch {
	case c.CreateIndex != nil:
		return []catalog.ID{c.CreateIndex.Collection}, lock.Share
	case c.AlterCollection != nil && (referencedTables(c) != nil || onlyChangesFiring(c.AlterCollection)):
		return []catalog.ID{c.AlterCollection.ID}, lock.ShareRowExclusive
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

// onlyChangesFiring reports whether a change only creates, enables or disables triggers, which does not
// concern readers.
func onlyChangesFiring(x *catalog.AlterCollection) bool {
	return !slices.ContainsFunc(x.Actions, func(a catalog.Action) bool {
		return a.PutTrigger == nil && (a.AlterTrigger == nil || a.AlterTrigger.Mode == "")
	})
}
