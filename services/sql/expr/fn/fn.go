// Package fn defines the building blocks of SQL functions: the signatures that an implementation
// may have, the tables that declare functions, and the execution context that they receive.
//
// The functions themselves are in sibling packages, by subject. Each package exports one table,
// Functions, which package expr registers. Package expr also resolves names, casts arguments and
// makes the calls. A function keeps no state between calls and may run in many executions at once.
// A Ctx belongs to one goroutine.
package fn

import "nodedb.internal/services/sql/value"

// These are the signatures that an overload's implementation may have. Those without a Ctx depend
// only on their arguments. A strict function never receives NULL. args is valid only until the
// function returns.
type (
	F0    = func(c *Ctx) (value.Value, error)
	F1    = func(c *Ctx, a value.Value) (value.Value, error)
	F2    = func(c *Ctx, a, b value.Value) (value.Value, error)
	F3    = func(c *Ctx, a, b, d value.Value) (value.Value, error)
	FN    = func(c *Ctx, args []value.Value) (value.Value, error)
	Try1  = func(a value.Value) (value.Value, error)
	Try2  = func(a, b value.Value) (value.Value, error)
	Try3  = func(a, b, d value.Value) (value.Value, error)
	Pure1 = func(a value.Value) value.Value
	Pure2 = func(a, b value.Value) value.Value
	Pred1 = func(a value.Value) bool
	Pred2 = func(a, b value.Value) bool
	// Set starts a set-returning function.
	Set = func(c *Ctx, args []value.Value) (Rows, error)
	// Typed receives the static argument and result types and returns the implementation. It is for
	// functions whose result depends on those types, such as pg_typeof.
	Typed func(args []value.Type, ret value.Type) any
)

// ID identifies one overload of a function, operator or aggregate. It is the pg_proc OID if
// PostgreSQL has the function, and 20000 or above otherwise. IDs appear in plans and stored
// descriptors, so never reuse one.
type ID uint32

// Def is an entry in a function table. Sig is written like a declaration:
//
//	name(type, name type = default, variadic type[]) [setof] type
//	name(type) setof (column type, ...)
//	name(direct types order by types) type
//
// By default a function is immutable and strict. Each letter in Flags changes that:
//   - s: stable
//   - v: volatile
//   - o: must not be retried after a lost response
//   - n: called on NULL input
//   - a: aggregate
//   - w: window function
type Def = struct {
	ID    ID
	Sig   string
	Flags string
	Impl  any
}

// Operator is a row of pg_operator. Its operand and result types are those of its function.
// Commutator and Negator are operator IDs, or 0 if there is none.
type Operator = struct {
	ID                  uint32
	Name                string
	Func                ID
	Commutator, Negator uint32
}

// Prepared is a two-argument predicate that runs faster if its second argument, a pattern, is
// compiled in advance.
type Prepared interface {
	Prepare(pattern value.Value) (pred func(s string) (bool, error), err error)
	Match(s, pattern value.Value) (bool, error)
}
