package planner

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// locksToInsert tells whether the key of a new row of c is locked and read before it is written.
func locksToInsert(c *catalog.Collection) bool { return c.Engine.Has(catalog.Objects) }

// keyspaceUpdate judges what an UPDATE sets, if it is one of a keyspace.
func (b *binder) keyspaceUpdate(w *written, set []assignment) (onlyExpiry bool, _ error) {
	if !w.coll.Engine.Has(catalog.Objects) {
		return false, nil
	}
	if at := slices.IndexFunc(set, func(a assignment) bool { return w.coll.IsKey(a.col.ID) }); at >= 0 {
		return false, b.unsupported(set[at].offset, "UPDATE cannot rename a key of keyspace \"%s\"", w.coll.Name)
	}
	return len(set) == 1 && set[0].col.ID == catalog.ExpiresColumn, nil
}
