// Package syntax parses the bodies of PL/pgSQL routines, and turns the bodies of SQL routines into
// the same kind of tree.
//
// The parser resolves the names of variables and labels, but it needs no catalog: types stay names,
// and each SQL fragment stays text together with the scope in which it was written. Package interp
// runs the tree, and the planner reads it to inline simple functions and triggers. A Function is
// immutable, so any number of goroutines can use it.
//
// The language is that of chapter 43 of the PostgreSQL 15 manual.
package syntax
