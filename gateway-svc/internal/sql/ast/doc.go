// Package ast declares the syntax trees that package sql parses from SQL text.
//
// A tree holds names as they were written; only the planner resolves them against
// the catalog. Every node carries its byte offset in the text, for error positions.
// Trees are not modified after parsing, so they are safe for concurrent use.
package ast
