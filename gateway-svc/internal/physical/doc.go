// Package physical defines executable plans: trees of nodes that read from shards, virtual tables
// and functions, and combine the rows at the gateway.
//
// The planner creates a Prepared once. It is immutable, so it can be cached and run any number of
// times, by several goroutines at once. Each run has its own Execution. Running a plan opens an
// operator (services/sql/exec) for each node, and sends the work for the shards to a Remote.
//
// Package planner decides the shape of a plan. The Remote handles retries, routing, timestamps and
// transactions.
package physical
