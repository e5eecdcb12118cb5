package web

import (
	"cmp"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/rpc/rpcclient"
)

// traversal is the body of a request for neighbors or a path, or the field "graph" of an operation in a batch.
type traversal struct {
	Source      key    `json:"source"`
	Target      key    `json:"target"`
	SourceTable string `json:"source_table"`
	TargetTable string `json:"target_table"`
	EdgeLabel   string `json:"edge_label"`
	Direction   string `json:"direction"`
	Weight      string `json:"weight"`
	Hops        int    `json:"hops"`
	Cursor      string `json:"cursor"`
	Limit       int    `json:"limit"`
}

// addTo makes t the query of op.
func (t *traversal) addTo(op *rpcclient.Operation) {
	op.Graph = &rpcclient.GraphQuery{
		Target: t.Target, SourceTable: t.SourceTable, TargetTable: t.TargetTable, EdgeLabel: t.EdgeLabel, Direction: t.Direction, Weight: t.Weight, Hops: t.Hops,
	}
	if op.Cursor, op.Limit = cmp.Or(t.Cursor, op.Cursor), cmp.Or(t.Limit, op.Limit); len(t.Source) > 0 {
		op.Key = t.Source
	}
}

// graphHandler returns the handler for an operation on a property graph.
func graphHandler(verb rpcclient.Verb) func(*call) error {
	return func(c *call) error {
		var t traversal
		if err := c.decodeBody(&t); err != nil {
			return err
		}
		op := &rpcclient.Operation{Verb: verb, Schema: c.r.URL.Query().Get("schema"), Collection: c.r.PathValue("name")}
		t.addTo(op)
		o, err := c.session().Operate(c.ctx, op)
		if err != nil {
			return err
		}
		c.s.listener.Metrics.Completed(counted[verb])
		return c.out.writeRaw("{").writeVertices(&o).writeRaw("}").reserveGrowth()
	}
}

func (b *buffer) writeVertices(o *session.Outcome) *buffer {
	b.writeRaw(`"vertices":[`)
	for _, d := range o.Documents {
		b.writeComma().writeRaw(d.JSON)
	}
	if b.writeRaw("]"); o.Next != "" {
		b.writeRaw(`,"next":`).writeString(o.Next)
	}
	return b
}
