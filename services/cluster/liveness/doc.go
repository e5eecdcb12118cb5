// Package liveness records which processes of the cluster this process believes to be alive, and
// which process reported each state.
//
// Liveness is only a hint. It can trigger a decision, but Raft decides ownership. The states come
// from the failure detector in package swim/detector. Raft failover and in-flight calls must react
// within half a second, so they use the heartbeats of package transport instead.
//
// A Tracker is safe for concurrent use.
package liveness
