// Package fn is what the functions of SQL are made of: the shapes that an
// implementation may have, the tables that declare them, and what they see of the
// execution that calls them.
//
// The functions are in the packages beside this one, by subject. Each has one table,
// Functions, which package expr lists; resolving names, casting arguments and calling
// are its work. A function keeps nothing between calls and may run in many executions
// at once; a Ctx belongs to one goroutine.
package fn

import "nodedb.internal/services/sql/value"

// The shapes that the implementation of an overload may have. Those without a
// Ctx depend on their arguments alone. A strict one never sees NULL. args is
// good until the function returns.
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
	// Typed is told the static types of its arguments and of its result, for
	// functions whose answer depends on them (pg_typeof, array_agg over no rows).
	Typed func(args []value.Type, ret value.Type) any
)

// ID names one overload of a function, operator or aggregate: PostgreSQL's
// pg_proc OID where PostgreSQL has the function, from 20000 on for ours. It
// travels in plans and descriptors: never reuse one.
type ID uint32

// Def is a line of a function table. Sig reads like a declaration:
//
//	name(type, name type = default, variadic type[]) [setof] type
//	name(type) setof (column type, ...)
//	name(direct types order by types) type
//
// Flags has one letter for each way in which the function differs from an
// immutable strict one: s stable, v volatile, o never to be repeated for a lost answer,
// n called with NULLs, a aggregate, w window.
type Def = struct {
	ID    ID
	Sig   string
	Flags string
	Impl  any
}

// Operator is a row of pg_operator: operands and result are those of the
// function. Commutator and Negator are operators too, 0 if there is none.
type Operator = struct {
	ID                  uint32
	Name                string
	Func                ID
	Commutator, Negator uint32
}

// Prepared is an implementation of two arguments that gains from knowing the
// second, a pattern, beforehand.
type Prepared interface {
	Prepare(pattern value.Value) (pred func(s string) (bool, error), err error)
	Match(s, pattern value.Value) (bool, error)
}
