package physical

import (
	"context"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// VirtualTable is a read-only table whose rows are computed from the catalog, such as the tables of
// pg_catalog and information_schema.
type VirtualTable interface {
	// ID returns the table's OID in pg_class, which is below catalog.FirstID.
	ID() catalog.ID
	// ReadsSessionObjects reports whether the rows come from VirtualCtx.SessionObjects.
	ReadsSessionObjects() bool
	// Columns returns the columns in order. Their attribute numbers start at 1.
	Columns() []VirtualColumn
	// Rows calls row for each row, with a value for each column. row must not retain the slice.
	//
	// v.Equal maps 0-based column numbers to the values that the query requires, where those are
	// known in advance. A table may use it to look at fewer objects. The rows are filtered
	// afterwards in any case.
	Rows(ctx context.Context, v *VirtualCtx, row func([]value.Value) error) error
}

// VirtualColumn is a column of a VirtualTable.
type VirtualColumn struct {
	Name    string
	Type    value.Type
	NotNull bool
}

// SequenceColumns are the columns of a sequence, which can be read as a table with one row.
var SequenceColumns = []VirtualColumn{
	{Name: "last_value", Type: value.Of(value.Int8), NotNull: true},
	{Name: "log_cnt", Type: value.Of(value.Int8), NotNull: true},
	{Name: "is_called", Type: value.Of(value.Bool), NotNull: true},
}

// VirtualCtx holds the data from which a virtual table computes its rows.
type VirtualCtx struct {
	Snapshot *catalog.Snapshot
	C        *expr.Ctx
	Equal    map[int]value.Value
	// SessionObjects is the session state that the frontend holds, for the tables that show it.
	SessionObjects *rpcclient.SessionObjects
	Sizes          Sizes // may be nil
}

// Sizes provides the estimated sizes of tables.
type Sizes interface {
	// Rows returns the approximate number of rows in a table, or -1 if it is unknown.
	Rows(catalog.ID) float64
}

// VirtualSchema finds virtual tables by schema and name. Its set of tables never changes.
type VirtualSchema interface {
	VirtualTable(schema, name string) VirtualTable
	// HasSchema reports whether schema is a schema of virtual tables.
	HasSchema(schema string) bool
}
