package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"nodedb.internal/client/protocol"
)

type (
	// Operation reads or changes documents without SQL.
	Operation = protocol.Operation
	// Outcome is the result of an Operation.
	Outcome = protocol.Outcome
)

// Do runs an operation. Get, Put, Patch and Delete are shorthands for the common ones.
func (r requests) Do(ctx context.Context, op Operation) (Outcome, error) {
	if op.Op < protocol.Get || op.Op > protocol.Path || op.Op == protocol.Batch {
		return Outcome{}, fmt.Errorf("nodedb: %#x is not a document operation", op.Op)
	}
	all, err := r.runOperations(ctx, op.Op, protocol.Request{Operation: op})
	if err != nil || len(all) == 0 {
		return Outcome{}, err
	}
	return all[0], nil
}

// Batch runs up to 1000 operations in one transaction, or in the open transaction if there is one.
func (r requests) Batch(ctx context.Context, ops ...Operation) ([]Outcome, error) {
	return r.runOperations(ctx, protocol.Batch, protocol.Request{Batch: ops})
}

func (r requests) runOperations(ctx context.Context, op protocol.Op, req protocol.Request) (all []Outcome, err error) {
	err = r.on(ctx, func(c *Conn) error {
		if err := c.call(ctx, op, req); err != nil {
			return err
		}
		all = c.reply.Outcomes
		return nil
	})
	return all, err
}

// Get unmarshals the document with the given key into doc and returns its ETag. It returns
// ErrNotFound if there is no such document.
func (r requests) Get(ctx context.Context, collection, key string, doc any) (etag string, err error) {
	o, err := r.Do(ctx, Operation{Op: protocol.Get, Collection: collection, Key: []string{key}})
	if len(o.Documents) == 0 {
		return "", cmp.Or(err, ErrNotFound)
	}
	return o.Documents[0].ETag, json.Unmarshal([]byte(o.Documents[0].JSON), doc)
}

// Put stores doc as JSON under key. If ifMatch is given, a document with one of those ETags must
// already exist.
func (r requests) Put(ctx context.Context, collection, key string, doc any, ifMatch ...string) error {
	return r.writeDocument(ctx, Operation{Op: protocol.Put, Collection: collection, Key: []string{key}, IfMatch: ifMatch}, doc)
}

// Patch applies a JSON merge patch (RFC 7396) to the document with the given key, or returns
// ErrNotFound.
func (r requests) Patch(ctx context.Context, collection, key string, patch any, ifMatch ...string) error {
	return r.writeDocument(ctx, Operation{Op: protocol.Patch, Collection: collection, Key: []string{key}, IfMatch: ifMatch}, patch)
}

// Delete removes the document with the given key, or returns ErrNotFound.
func (r requests) Delete(ctx context.Context, collection, key string, ifMatch ...string) error {
	return requireFound(r.Do(ctx, Operation{Op: protocol.Delete, Collection: collection, Key: []string{key}, IfMatch: ifMatch}))
}

func (r requests) writeDocument(ctx context.Context, op Operation, doc any) error {
	text, err := marshalJSON(doc)
	if err != nil {
		return err
	}
	op.Document = string(text)
	return requireFound(r.Do(ctx, op))
}

func requireFound(o Outcome, err error) error {
	if err == nil && !o.Found {
		return ErrNotFound
	}
	return err
}
