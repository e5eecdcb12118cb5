// Package stats computes table statistics for the planner's estimates.
//
// A shard passes its rows, or a sample of them, to a Collector, which produces a Summary. Merge
// combines the summaries of all shards into a Table. Summaries and Tables are immutable and safe
// for concurrent use.
//
// A Summary is sent over the network, but never stored. Counts are uvarints. Weights are float64
// and hashes are uint32, both big-endian. Values are encoded by value.AppendValue:
//
//	summary  1 rows(weight) bytes(weight) seen n column... n prefix...
//	column   id nulls(weight) sketch n (value weight hits)...
//	prefix   index parts sketch
//	sketch   n (hash stretches)...
package stats
