// Package sql parses SQL text into the syntax trees of package ast. It has a lexer
// and a hand-written recursive descent parser for PostgreSQL 15's grammar and for
// NodeDB's own statements. Package format turns trees back into text.
//
// The parser does not use the catalog or check types; the planner does both. A
// statement that NodeDB does not support parses to ast.Unsupported, so that the planner
// can refuse it by name.
//
// Errors are *dberr.Error values with PostgreSQL's message and the 1-based character
// position. MaxDepth limits nesting, so that no input can exhaust the stack.
//
// All functions are safe for concurrent use.
package sql
