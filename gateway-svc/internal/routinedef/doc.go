// Package routinedef turns the statements that define functions, procedures and aggregates into
// catalog records, finds routines by name and signature, and prints their definitions.
//
// It applies PostgreSQL's rules for signatures and attributes. It leaves types, expressions and
// privileges to its callers: the planner binds them, and the membership service checks the record
// again before it stores it. All functions are safe for concurrent use.
package routinedef
