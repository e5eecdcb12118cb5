// Package optimize turns a logical plan into a physical one. It does not see syntax
// trees, names or privileges; the binder in package planner has dealt with those.
//
// The work has three steps, which run top-down for each part of a plan:
//
//  1. Rewriting moves conditions toward the scans (push.go, narrow.go) and turns
//     subqueries into joins (unnest.go).
//  2. Each join block, a set of tables that may be joined in any order, gets its join
//     order and join methods (block.go, joins.go), and each scan gets an access path
//     (paths.go). Both choices compare estimated costs (cost.go, selectivity.go).
//  3. Lowering creates the physical nodes, gives columns their positions (lower.go),
//     and pushes filters, projections, limits and aggregates down to the shards
//     (pushdown.go).
//
// An Optimizer serves one statement and is not safe for concurrent use.
package optimize
