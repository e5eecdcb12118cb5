package fn

import "nodedb.internal/services/sql/value"

// Routines runs user-defined functions on behalf of one statement. Only gateways have it. Its
// methods must be called from the statement's goroutine, and never while a request that writes or
// locks rows is still being read.
type Routines interface {
	// Call runs a function that returns one value. args holds a value for each input parameter, in
	// declaration order, with defaults filled in and VARIADIC arguments packed into their array. A
	// function with several OUT parameters returns them as a record.
	Call(c *Ctx, call *RoutineCall, args []value.Value) (value.Value, error)
	// CallRows runs a function in FROM, or a set-returning function. Its rows have the columns of
	// call.Columns. A function that does not return a set yields exactly one row.
	CallRows(c *Ctx, call *RoutineCall, args []value.Value) (Rows, error)
	// CallTrigger runs a trigger function. It returns the row that the function returned, with the
	// columns of t.Columns, or nil for NULL. It always returns nil for AFTER and statement triggers.
	CallTrigger(c *Ctx, routine uint32, t *TriggerData) ([]value.Value, error)
	// TriggerDepth returns the number of trigger calls that are in progress.
	TriggerDepth() int
}

// RoutineCall describes one call site of a user-defined function. It is immutable.
type RoutineCall struct {
	Routine uint32 // the routine's ID in the catalog
	// Args and Result are the types of the input parameters and of the result, with polymorphic
	// types resolved. For a set-returning function, Result is the type of one element.
	Args   []value.Type
	Result value.Type
	// Columns are the columns that CallRows yields. They are the fields of the result if Expand is
	// set. Otherwise there is one column of type Result, and Columns may be nil.
	Columns []SetColumn
	Expand  bool
}

// TriggerData describes the event for which a trigger function is called.
type TriggerData struct {
	Name  string // of the trigger
	When  string // BEFORE, AFTER or INSTEAD OF
	Level string // ROW or STATEMENT
	Op    string // INSERT, UPDATE, DELETE or TRUNCATE
	Args  []string

	// Table is the OID of the table or view, and TableVersion is the version of its descriptor.
	Table                  uint32
	TableVersion           uint64
	TableSchema, TableName string
	// Columns are the visible columns of the table, in order.
	Columns []SetColumn
	// Old and New have a value for each of Columns. They are nil if the event has no such row. The
	// function does not change them.
	Old, New []value.Value
	// OldTable and NewTable are nil unless the trigger names them with REFERENCING.
	OldTable, NewTable *TransitionTable
}

// TransitionTable holds the rows that a statement has changed, with the columns of
// TriggerData.Columns.
type TransitionTable struct {
	Name string
	Rows [][]value.Value
}
