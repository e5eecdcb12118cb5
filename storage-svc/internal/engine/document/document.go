// Package document is the engine for tables and document collections. It evaluates row operations:
// which row versions and index entries a write produces, which unique keys and foreign keys it
// changes, and which rows a read returns. Other engines delegate row operations to its Table.
package document

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
)

// Engine stores rows as tuples, with their indexes.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Document }
func (Engine) Noun() string         { return "a table" }

// Open compiles a descriptor.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	t, err := NewTable(c, nil)
	if err != nil {
		return nil, err
	}
	return t, nil
}
