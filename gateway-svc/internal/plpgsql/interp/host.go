package interp

import (
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Host is the database as a routine sees it.
type Host interface {
	// Environment returns a number that identifies the current catalog, user and search path. Types
	// and statements stay valid while it is the same. It is never 0.
	Environment() int
	// CatalogChanges returns a number that grows whenever Environment finds another catalog.
	CatalogChanges() int
	Setting(name string) string

	// ResolveType resolves a declared type other than variable%TYPE.
	ResolveType(*syntax.TypeRef) (*Type, error)
	// TypeOf completes a type with its fields. oid is the OID of t or of a domain over it, or 0.
	TypeOf(t value.Type, oid uint32) *Type
	// Cast returns a function that converts its parameter $1 and checks the constraints of domains.
	Cast(from value.Type, to *Type) (expr.Func, error)
	Prepare(*Query, *Variables) (Statement, error)

	// Protect runs body. If that fails with an error that a routine may handle and catches accepts,
	// Protect undoes the effects of body and returns the error as its first result.
	Protect(body func() error, catches func(*dberr.Error) bool) (*dberr.Error, error)
	// MayEndTransaction reports whether the running routine may use COMMIT and ROLLBACK.
	MayEndTransaction() bool
	EndTransaction(commit, chain bool) error
	Cursors() *Cursors

	// WantsNotice reports whether messages of a severity reach the client or the log.
	WantsNotice(severity string) bool
	Notice(severity string, message *dberr.Error) error
	// Reveal replaces the placeholders for the names of user-defined types in an error.
	Reveal(*dberr.Error) *dberr.Error
}

// Query is SQL that a routine runs.
type Query struct {
	// SQL is nil for EXECUTE, whose variables are the parameters $1, $2 and so on.
	SQL     *syntax.SQL
	Text    string
	Program *Program
	// Partial is set for an assignment to a part of this target. The query then computes the whole
	// new value of the target.
	Partial *syntax.Target
	// Limit is the number of rows after which a SELECT stops. Zero means no limit.
	Limit int
}

// Variables holds the variables of one call, by slot.
type Variables struct {
	Values []value.Value
	// Types holds the current types. That of a record variable changes with its value.
	Types []*Type
	// Trigger is the event of a trigger function, whose transition tables its queries can read.
	Trigger *fn.TriggerData
}

// Statement is a prepared Query. It is valid for the environment and the types of variables with
// which it was prepared.
type Statement interface {
	// Scalar returns the compiled form of an expression that needs no query. Otherwise its Eval is nil.
	Scalar() Scalar
	// Describe returns the type of the rows without running the statement, or nil if there are none.
	Describe(*Variables) (*Type, error)
	Run(*Variables, *Result) error
}

// Scalar is a compiled expression whose parameters are Variables.Values.
type Scalar struct {
	Eval    expr.Func
	Integer expr.IntegerFunc // may be nil
	Type    *Type
}

// Result receives the outcome of a statement.
type Result struct {
	// Keep is the number of rows to store in Rows. A negative number means all.
	Keep int
	// Stream, if set, receives the rows instead if the Host can run other statements in the meantime.
	// The row is valid until Stream returns. If that returns false, the statement ends without an error.
	Stream func(row []value.Value) (more bool)

	// Rows has no Type if the statement does not return rows.
	Rows
	// Command is the start of the command tag, and Count is the number of rows returned or written.
	Command string
	Count   int64
	// Outputs has, for each column of the row that CALL returns, the index of its argument or -1.
	Outputs []int
}
