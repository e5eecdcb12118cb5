package web

import (
	"encoding/json"
	"strconv"

	"nodedb.internal/services/rpc/rpcclient"
)

type batch struct {
	Operations list[operation] `json:"operations"`
}

type operation struct {
	Op         string          `json:"op"`
	Schema     string          `json:"schema"`
	Collection string          `json:"collection"`
	Key        key             `json:"key"`
	Document   json.RawMessage `json:"document"`
	IfMatch    *string         `json:"if_match"`
	IfAbsent   bool            `json:"if_absent"`
	Cursor     string          `json:"cursor"`
	Limit      int             `json:"limit"`
	Search     *searchQuery    `json:"search"`
	Graph      *traversal      `json:"graph"`
}

// key is a document key. In JSON it is a string, a number, a boolean, or an array of those.
type key []string

// UnmarshalJSON stores the text of each part of the key.
func (k *key) UnmarshalJSON(text []byte) error {
	parts := list[json.RawMessage]{text}
	if text[0] == '[' || text[0] == 'n' {
		if err := parts.UnmarshalJSON(text); err != nil {
			return err
		}
	}
	*k = make(key, len(parts))
	for i, part := range parts {
		switch part[0] {
		case '[', '{', 'n':
			return errMalformed("the parts of a key must be strings, numbers or booleans")
		case '"':
			if err := json.Unmarshal(part, &(*k)[i]); err != nil {
				return err
			}
		default:
			(*k)[i] = string(part)
		}
	}
	return nil
}

func (o *operation) toRPCOperation() rpcclient.Operation {
	op := rpcclient.Operation{
		Schema: o.Schema, Collection: o.Collection, Key: o.Key, Document: string(o.Document),
		IfAbsent: o.IfAbsent, Cursor: o.Cursor, Limit: o.Limit,
	}
	for verb := rpcclient.Get; verb <= rpcclient.List; verb++ {
		if verb.String() == o.Op {
			op.Verb = verb
		}
	}
	for verb := rpcclient.Search; verb <= rpcclient.Path; verb++ {
		if o.Op == verb.String() {
			op.Verb = verb
		}
	}
	if o.Graph != nil {
		o.Graph.addTo(&op)
	}
	if o.Search != nil {
		o.Search.addTo(&op)
	}
	if o.IfMatch != nil {
		op.IfMatch = []string{*o.IfMatch}
	}
	return op
}

func (c *call) serveBatch() error {
	var b batch
	if err := c.decodeBody(&b); err != nil {
		return err
	}
	return c.runWithRetry(func() error {
		defer c.out.writeRaw("}")
		return c.runBatch(&b, c.out.writeRaw("{"))
	})
}

// runBatch runs a batch and appends the fields of its response to out. It reserves the memory for
// the response before it commits.
func (c *call) runBatch(b *batch, out *buffer) error {
	ops := make([]rpcclient.Operation, len(b.Operations))
	for i := range ops {
		ops[i] = b.Operations[i].toRPCOperation()
	}
	return c.session().Atomically(c.ctx, func() error {
		all, err := c.sess.Batch(c.ctx, ops)
		if err != nil {
			return &atIndex{error: err, index: len(all)}
		}
		out.writeRaw(`"results":[`)
		for i, o := range all {
			c.s.listener.Metrics.Completed(counted[ops[i].Verb])
			out.writeComma().writeRaw(`{"found":`).writeRaw(strconv.FormatBool(o.Found))
			if ops[i].Verb == rpcclient.List {
				out.writeComma().writeDocuments(&o)
			} else if ops[i].Verb == rpcclient.Search {
				out.writeComma().writeHits(ops[i].Search, &o)
			} else if ops[i].Verb.Traverses() {
				out.writeComma().writeVertices(&o)
			} else if len(o.Documents) > 0 {
				out.writeComma().writeDocument(&o.Documents[0])
			}
			out.writeRaw("}")
		}
		return out.writeRaw("]").reserveGrowth()
	})
}
