// Package kv is the gateway's half of the key-value engine.
//
// Shards store an entry as opaque bytes at a key, and read or write one entry per request (plan.KVGet and
// related operations). The gateway therefore encodes and decodes rows, and evaluates all conditions and
// row policies. SQL reaches entries only by key.
package kv

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Engine implements engine.Engine for key-value collections.
type Engine struct{ engine.Defaults }

var (
	_ engine.Scanner   = Engine{}
	_ engine.Deleter   = Engine{}
	_ engine.KeyAccess = Engine{}
)

func (Engine) Name() catalog.Engine { return catalog.KeyValue }

func (Engine) CheckUse(c *catalog.Collection, u engine.Use) error {
	switch u {
	case engine.NoPrimaryKey:
		return dberr.New(dberr.InvalidTableDefinition, "key-value collection \"%s\" needs a primary key", c.Name)
	case engine.ReadAsOf:
		return engine.Unsupported("AS OF SYSTEM TIME is not supported on key-value collection \"%s\": it keeps no versions", c.Name)
	}
	return nil
}

// Define adds the columns key and value, unless the statement declares others.
func (Engine) Define(_ engine.Binder, c *catalog.Collection, q *ast.CreateTable) error {
	if q.HasElements {
		return nil
	}
	c.Columns = []catalog.Column{
		{ID: 1, Name: "key", Type: value.Of(value.Text), NotNull: true, State: catalog.Public},
		{ID: 2, Name: "value", Type: value.Of(value.Bytea), State: catalog.Public},
	}
	c.NextColumn, c.PrimaryKey = 3, []uint32{1}
	return nil
}

// SetOption accepts only ttl, the time after which entries expire.
func (Engine) SetOption(b engine.Binder, c *catalog.Collection, o *ast.Option) (known bool, err error) {
	if o.Name != "ttl" {
		return false, nil
	}
	c.TTL, err = engine.Seconds(b, o)
	return true, err
}
