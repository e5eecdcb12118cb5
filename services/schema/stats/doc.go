// Package stats says what is in a table, for the planner's estimates.
//
// A shard shows its rows, or a sample of them, to a Collector, which makes a Summary.
// Merge makes a Table of the summaries of all shards. Summaries and Tables are
// immutable and safe for concurrent use.
//
// A Summary travels, and is never stored. Counts are uvarints, weights float64 and
// hashes uint32, both big endian, values are those of value.AppendValue:
//
//	summary  1 rows(weight) bytes(weight) seen n column... n prefix...
//	column   id nulls(weight) sketch n (value weight hits)...
//	prefix   index parts sketch
//	sketch   n (hash stretches)...
package stats
