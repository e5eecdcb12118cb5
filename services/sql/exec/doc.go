// Package exec holds the operators over column batches that storage runs below
// its scans and gateways run to merge and finish what storage returns.
//
// An Operator is pulled: Next fills the caller's batch, io.EOF is the end and
// comes with an empty batch. A tree of operators belongs to one goroutine and
// one execution; what is shared between executions (compiled expressions, keys,
// types) is immutable and only pointed to. Operators hold no goroutine and need
// no closing: sources that do end with the context of the execution.
//
// Operators that must keep rows (Sort, HashJoin, HashAggregate, Distinct, ...)
// charge them to a Budget, which all operators of an execution share; above its
// limit the query fails with OutOfMemory (53200).
package exec
