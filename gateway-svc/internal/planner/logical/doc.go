// Package logical is the planner's data model: the tree of relational operators (Rel)
// that the binder builds from a statement and that package optimize turns into a
// physical plan.
//
// Expressions in a logical plan refer to columns by IDs that are unique in the
// statement, so a condition can move from one operator to another without being
// rewritten. Lowering replaces the IDs by positions in a batch.
//
// A plan belongs to the goroutine that plans its statement.
package logical
