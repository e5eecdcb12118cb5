// Package liveness tells which processes of the cluster are alive, as far as this
// process knows, and who says so.
//
// It only hints: it starts decisions, and Raft decides who owns what. The states come
// from the failure detector, package swim/detector. What has to know within half a
// second, Raft's failover and calls under way, goes by the beats of package transport.
//
// A Tracker is safe for concurrent use.
package liveness
