package operation

import (
	"fmt"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/rpc/rpcclient"
)

// Plan adds to the plan of the SQL text what SQL cannot express for an engine with engine.KeyAccess.
func (s *Statement) Plan(p *physical.Prepared) (*physical.Prepared, error) {
	switch {
	case s.locks:
		q := *p
		q.Root = s.byKey.LockKey(s.coll, p.Root)
		q.Shape = physical.Shape{Reads: max(physical.One, p.Shape.Reads), Writes: physical.Many, Locks: true, Parts: p.Shape.Parts}
		return &q, nil
	case s.byKey != nil && s.op.Verb == rpcclient.List:
		if p.Security.Binding {
			return nil, engine.ErrListUnderPolicy(s.coll)
		}
		q, ids := *p, make([]uint32, len(s.columns))
		for i, c := range s.columns {
			ids[i] = c.ID
		}
		q.Root, q.Shape = s.byKey.PlanList(s.coll, ids, p.Root.Types()), physical.Shape{Reads: physical.Many}
		q.Params, q.NoParams, q.Guards = p.Params[:len(s.key)], nil, nil
		return &q, nil
	}
	return p, nil
}

// replaceSQL generates an update for an engine with engine.KeyAccess, which has no UPDATE.
func (w *writer) replaceSQL(values []string) string {
	w.locks = true
	var names, from []string
	for i, c := range w.columns {
		if values[i] != "" {
			names, from = append(names, w.names[i]), append(from, values[i])
		} else if w.coll.IsKey(c.ID) || w.op.Verb == rpcclient.Patch && !isComputed(c) {
			names, from = append(names, w.names[i]), append(from, w.names[i])
		}
	}
	return fmt.Sprintf("UPSERT INTO %s (%s) SELECT %s FROM %[1]s%[4]s RETURNING %s", w.table, joinWithCommas(names), joinWithCommas(from), w.where, w.row)
}

// deleteEntry generates a delete with an ETag condition for an engine with engine.KeyAccess, whose
// DELETE accepts only a key.
func (w *writer) deleteEntry() string {
	w.locks = true
	names, params := w.keyColumnsAndParams()
	params[0] = "(SELECT " + names[0] + " FROM " + w.table + w.where + ")"
	return "DELETE FROM " + w.table + equalitySQL(names, params)
}
