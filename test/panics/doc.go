// Package panics tests that a panic fails only the statement or the background work that raised it.
//
// The tests run a database in this process and plant a panic in the SQL function reverse. Where that
// function is evaluated depends on the statement: in the planner, the gateway, a shard or a schema job.
package panics
