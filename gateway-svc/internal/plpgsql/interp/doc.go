// Package interp runs the bodies of PL/pgSQL and SQL routines, which package syntax has parsed.
//
// The interpreter owns variables, control flow, conversions between rows, cursors and the context
// lines of errors. It reaches the database only through its Host, which plans and runs SQL, sets
// savepoints and delivers notices. An expression that needs no query is compiled to a closure that
// reads the variables in place, so evaluating it neither starts a statement nor allocates.
//
// A Program is shared by all sessions. A Machine and its Instances belong to the goroutine of one
// client statement. See docs/internals/routines.md.
package interp
