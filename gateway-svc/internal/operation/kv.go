package operation

import (
	"fmt"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

func (s *Statement) keyValue() bool { return s.coll.Engine.Has(catalog.Entries) }

// Plan adds to the plan of SQL what SQL cannot say of key-value collections.
func (s *Statement) Plan(p *physical.Prepared) (*physical.Prepared, error) {
	switch {
	case s.locks:
		q := *p
		q.Root = &physical.KVLocked{Node: p.Root, Coll: s.coll}
		q.Shape = physical.Shape{Reads: max(physical.One, p.Shape.Reads), Writes: physical.Many, Locks: true, Parts: p.Shape.Parts}
		return &q, nil
	case s.keyValue() && s.op.Verb == rpcclient.List:
		if p.Security.Binding {
			return nil, physical.NotListed(s.coll)
		}
		q, list := *p, &physical.KVList{Coll: s.coll, Out: p.Root.Types()}
		for _, c := range s.columns {
			list.Columns = append(list.Columns, c.ID)
		}
		q.Root, q.Shape = list, physical.Shape{Reads: physical.Many}
		q.Params, q.NoParams, q.Guards = p.Params[:len(s.key)], nil, nil
		return &q, nil
	}
	return p, nil
}

// replace is update for a key-value collection.
func (w *writer) replace(values []string) string {
	w.locks = true
	var names, from []string
	for i, c := range w.columns {
		if values[i] != "" {
			names, from = append(names, w.names[i]), append(from, values[i])
		} else if w.coll.IsKey(c.ID) || w.op.Verb == rpcclient.Patch && !computed(c) {
			names, from = append(names, w.names[i]), append(from, w.names[i])
		}
	}
	return fmt.Sprintf("UPSERT INTO %s (%s) SELECT %s FROM %[1]s%[4]s RETURNING %s", w.table, list(names), list(from), w.where, w.row)
}

// deleteEntry is delete for an entry of which an ETag is demanded: SQL deletes those by key only.
func (w *writer) deleteEntry() string {
	w.locks = true
	names, params := w.keyed()
	params[0] = "(SELECT " + names[0] + " FROM " + w.table + w.where + ")"
	return "DELETE FROM " + w.table + equal(names, params)
}
