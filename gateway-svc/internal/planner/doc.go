// Package planner turns the syntax tree of one statement into a physical plan.
//
// The binder resolves names and types against a catalog snapshot by PostgreSQL's
// rules, records the required privileges and applies row policies. For a query or a
// write it builds a logical plan (package logical), which package optimize lowers to a
// physical plan. For DDL it builds the catalog changes directly.
//
// Binding errors are *dberr.Error values with PostgreSQL's messages and the 1-based
// character position. Planning does no I/O, depends only on its arguments, and is safe
// for concurrent use.
package planner
