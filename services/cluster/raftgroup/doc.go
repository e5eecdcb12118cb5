// Package raftgroup runs one hashicorp/raft group on top of a raftlog.Group and adapts it to
// NodeDB:
//   - Futures fail with dberr errors that say whether the proposal may have taken effect.
//   - A member counts as the leader only after it has applied an entry of its own term.
//   - A local snapshot copies no data. It makes the FSM durable so that the log can be truncated,
//     and it is triggered by the log's size in bytes.
//   - A sole voter becomes the leader within milliseconds of starting.
//
// The FSM owns its state and is responsible for making it durable, so raft never restores it at
// startup. Entries at or below the FSM's applied index are delivered again, and the FSM skips them.
//
// A Group is safe for concurrent use. FSM methods are called by one goroutine at a time, except for
// Persisted, which runs concurrently with ApplyBatch.
package raftgroup
