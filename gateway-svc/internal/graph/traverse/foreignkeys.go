package traverse

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// trustsForeignKeys reports whether an execution can rely on foreign keys. A key may be younger than an
// old snapshot, and it need not hold in the middle of a statement.
func trustsForeignKeys(x *physical.Execution) bool { return !x.OldSnapshot && !x.Nested }

// leaveOnlyExisting reports whether foreign keys prove that each of the edges leaves an existing vertex.
func (es *Edges) leaveOnlyExisting() bool {
	return !slices.ContainsFunc(es.Reads, func(r EdgeRead) bool { return !r.FromExists })
}

// impliedStart returns the read of the start vertex if it does no more than check that a given key
// exists, and the first edge of every match proves that too. Otherwise it returns nil.
func (m *Match) impliedStart() *physical.Read {
	start := m.Stops[0]
	if len(start.Reads) != 1 || len(start.Values) > 0 || len(m.Segments) == 0 || m.Segments[0].Min == 0 ||
		!m.Segments[0].Hops[0].Edges.leaveOnlyExisting() || !m.VertexTables[start.Reads[0].Table].HasExactPrimaryKey {
		return nil
	}
	n := start.Reads[0].Whole
	for p, ok := n.(*physical.Project); ok; p, ok = n.(*physical.Project) {
		n = p.Input
	}
	if r, ok := n.(*physical.Read); ok && r.Access.Kind == physical.ByKey && r.Source.Filter == nil && r.Gate == nil {
		return r
	}
	return nil
}

// assumeStart puts the key of a single start vertex into o.batch without reading the vertex, which
// saves a round trip. If the vertex does not exist, it has no edges, so nothing matches. With several
// start vertices that would not do, because a path from one could then end at another that is missing.
func (o *matchOperator) assumeStart() (assumed bool, err error) {
	r := o.m.impliedStart()
	if r == nil || !trustsForeignKeys(o.x) {
		return false, nil
	}
	keys, err := r.Access.Keys(o.x, r.Coll)
	if err != nil || len(keys) != 1 {
		return false, err
	}
	o.batch.Reset(o.m.VertexTables[o.m.Stops[0].Reads[0].Table].Key)
	key := keys[0].Key
	for i := range o.batch.Cols {
		var v value.Value
		if v, key, err = value.DecodeKey(o.batch.Cols[i].Type, key, false, false); err != nil {
			return false, err
		}
		o.batch.Cols[i].Append(v)
	}
	o.batch.N, o.at, o.rows = 1, 0, exec.Empty{}
	return true, nil
}

// impliesEnds reports whether any path that the call finds proves that its two ends exist.
func (c *call) impliesEnds() bool {
	return c.fn.Backward != nil && c.ends[0] != c.ends[1] && trustsForeignKeys(c.x) &&
		c.fn.Forward.leaveOnlyExisting() && c.fn.Backward.leaveOnlyExisting()
}
