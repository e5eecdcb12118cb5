package physical

import (
	"context"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// VirtualTable is a table whose rows are computed from the catalog: those of
// pg_catalog and information_schema. It is read-only.
type VirtualTable interface {
	// ID is the table's OID in pg_class, below catalog.FirstID.
	ID() catalog.ID
	// ShowsKept tells that the rows are those of VirtualCtx.Kept.
	ShowsKept() bool
	// Columns are the columns, numbered from 1 in order.
	Columns() []VirtualColumn
	// Rows yields the rows: row is called with a value for each column and keeps
	// nothing of the slice. Equal holds what the query wants columns to equal, by
	// column number from 0, where that is known beforehand; a table may use it to
	// look at fewer objects, and is filtered afterwards in any case.
	Rows(ctx context.Context, v *VirtualCtx, row func([]value.Value) error) error
}

// VirtualColumn is a column of a VirtualTable.
type VirtualColumn struct {
	Name    string
	Type    value.Type
	NotNull bool
}

// SequenceColumns are those of a sequence, which is read as a table of one row.
var SequenceColumns = []VirtualColumn{
	{Name: "last_value", Type: value.Of(value.Int8), NotNull: true},
	{Name: "log_cnt", Type: value.Of(value.Int8), NotNull: true},
	{Name: "is_called", Type: value.Of(value.Bool), NotNull: true},
}

// VirtualCtx is what a virtual table may look at.
type VirtualCtx struct {
	Snapshot *catalog.Snapshot
	C        *expr.Ctx
	Equal    map[int]value.Value
	// Kept is what the session's frontend keeps, for tables that show it.
	Kept  *rpcclient.Kept
	Sizes Sizes // may be nil
}

// Sizes knows how large tables are.
type Sizes interface {
	// Rows is about how many a table has; -1: unknown.
	Rows(catalog.ID) float64
}

// VirtualSchema finds virtual tables by schema and name. What it holds is fixed
// when it is made.
type VirtualSchema interface {
	VirtualTable(schema, name string) VirtualTable
	// HasSchema reports whether there is such a schema of virtual tables.
	HasSchema(schema string) bool
}
