// Package sequence is a gateway's side of sequences: PostgreSQL's rules about their
// options (Change), and the values that all sessions of the gateway share (Cache).
//
// Where a sequence stands is kept by a shard, by the rules of services/sql/sequence. The
// planner decides which sequence is meant and who may use it; sessions keep what
// currval and lastval return.
package sequence
