// Package raftnet carries the messages of all Raft groups of a process to the
// other processes, over rpcclient.Conn calls.
//
// A process has one Network; a group's Transport is its part of it. Where many
// groups have something to say to the same process, it says it once: heartbeats
// and idle messages wait a moment for each other (beats.go), and so do the
// questions of readers whether their leader still leads (confirm.go).
//
// # Entries
//
// A pipeline numbers its messages, since calls may overtake each other; the
// receiver hands them to raft in order. What is longer than a message should be
// is cut between entries, and a single entry that is too long travels in chunks.
// The leader's raft hears of success only when all of it is stored.
//
// # Snapshots
//
// A leader offers, and the follower fetches: a streamed answer, with offsets, an
// exact size and a checksum. A process takes one snapshot at a time. Whoever does
// not get on for stallTimeout is given up; a follower that restores what it has got says
// every aliveEvery that it is at work.
//
// # Failover
//
// Groups beat slowly. A process that falls silent is noticed by the beat between
// processes (Network.Observe), once for all of its groups; see failover.go.
//
// A Network is safe for concurrent use.
package raftnet
