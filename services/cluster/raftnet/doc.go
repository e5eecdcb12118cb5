// Package raftnet carries the messages of all Raft groups in a process to other processes, using
// rpcclient.Conn calls.
//
// A process has one Network, and each group has a Transport on that Network. Messages that many
// groups send to the same process are combined into one call. This applies to heartbeats and idle
// messages, which are appends without entries (beats.go), and to leadership confirmations for reads
// (confirm.go).
//
// # Entries
//
// Calls can overtake each other, so a pipeline numbers its messages and the receiver passes them to
// raft in order. An oversized request is split between entries, and a single oversized entry is
// sent in chunks. The leader's raft sees success only after the follower has stored the whole
// request.
//
// # Snapshots
//
// The leader offers a snapshot, and the follower fetches it as a streamed response with offsets, an
// exact size and a checksum. A process receives one snapshot at a time. A transfer that makes no
// progress for stallTimeout is cancelled. While the follower restores the snapshot, it sends a
// keepalive every aliveEvery.
//
// # Failover
//
// Raft heartbeats are infrequent. An unresponsive process is detected by the heartbeat between
// processes (Network.Observe), once for all of its groups. See failover.go.
//
// A Network is safe for concurrent use.
package raftnet
