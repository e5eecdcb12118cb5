// Package document is the engine of tables and document collections. It evaluates the operations
// about rows: which versions of rows and index entries a write produces, which keys of unique indexes
// and foreign keys it changes, and which rows a read yields. Other engines leave these to its Table.
package document

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
)

// Engine keeps rows as tuples, with their indexes.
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
