// Package exec implements query operators over column batches. Storage nodes run them on the output
// of scans, and gateways run them to merge and finish the results from storage.
//
// Operators are pull-based: Next fills the caller's batch, and returns io.EOF with an empty batch
// at the end. An operator tree belongs to one goroutine and one execution. Anything shared between
// executions (compiled expressions, keys, types) is immutable. Operators start no goroutines and do
// not need to be closed. Sources that do start goroutines stop when the execution's context ends.
//
// Operators that buffer rows (Sort, HashJoin, Aggregate, Distinct and others) charge them to a
// Budget shared by the whole execution. A query that exceeds its budget fails with out_of_memory
// (53200).
package exec
