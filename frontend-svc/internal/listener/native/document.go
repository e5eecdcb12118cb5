package native

import (
	"context"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

var verbs = map[protocol.Op]rpcclient.Verb{
	protocol.Get: rpcclient.Get, protocol.Put: rpcclient.Put, protocol.Insert: rpcclient.Insert,
	protocol.Patch: rpcclient.Patch, protocol.Delete: rpcclient.Delete, protocol.List: rpcclient.List,
	protocol.Search: rpcclient.Search, protocol.Neighbors: rpcclient.Neighbors, protocol.Path: rpcclient.Path,
}

func convertOperation(o *protocol.Operation) (rpcclient.Operation, error) {
	verb, ok := verbs[o.Op]
	if !ok {
		return rpcclient.Operation{}, dberr.New(dberr.ProtocolViolation, "unexpected opcode %#02x", o.Op)
	}
	return rpcclient.Operation{
		Verb: verb, Schema: o.Schema, Collection: o.Collection, Key: o.Key, Document: o.Document,
		IfMatch: o.IfMatch, IfAbsent: o.IfAbsent, Cursor: o.Cursor, Limit: o.Limit, Search: (*rpcclient.SearchQuery)(o.Search),
		Graph: (*rpcclient.GraphQuery)(o.Graph),
	}, nil
}

func (c *conn) handleOperation(ctx context.Context) error {
	op, err := convertOperation(&c.req.Operation)
	if err != nil {
		return err
	}
	o, err := c.s.Operate(ctx, &op)
	if err == nil {
		c.addOutcome(o)
	}
	return err
}

func (c *conn) handleBatch(ctx context.Context) (err error) {
	ops := make([]rpcclient.Operation, len(c.req.Batch))
	for i := range ops {
		if ops[i], err = convertOperation(&c.req.Batch[i]); err != nil {
			return err
		}
	}
	all, err := c.s.Batch(ctx, ops)
	if err != nil && len(all) < len(ops) {
		return dberr.From(err).WithContext("operation %d of the batch", len(all)+1)
	} else if err != nil {
		return err
	}
	for _, o := range all {
		c.addOutcome(o)
	}
	return nil
}

func (c *conn) addOutcome(o session.Outcome) {
	told := protocol.Outcome{Found: o.Found, Next: o.Next, Documents: make([]protocol.Document, len(o.Documents))}
	for i, d := range o.Documents {
		told.Documents[i] = protocol.Document{Key: d.Key, ETag: d.ETag, JSON: d.JSON, Score: d.Score, Distance: d.Distance}
	}
	c.done.Outcomes = append(c.done.Outcomes, told)
	c.Listener.Metrics.Completed("")
}
