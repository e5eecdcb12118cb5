// Package physical holds plans that are ready to run: trees of nodes that read
// from shards, virtual tables and functions, and combine the rows at the
// gateway.
//
// A Prepared is made once by planner, cached, and run any number of times, by
// any number of goroutines at once, each time with an Execution of its own. It
// never changes. Running it opens operators (services/sql/exec) for its nodes and
// asks a Remote for what shards do.
//
// Package planner decides what a plan looks like. Retry, routing, timestamps
// and transactions are the Remote's.
package physical
