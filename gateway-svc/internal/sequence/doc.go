// Package sequence is the gateway's side of sequences. Change implements PostgreSQL's rules for
// sequence options. Cache holds the allocated values that all sessions of the gateway share.
//
// A shard stores the state of each sequence, following the rules in services/sql/sequence. The
// planner resolves sequence names and privileges. Sessions keep the values that currval and lastval
// return.
package sequence
