// Package raftgroup runs one hashicorp/raft group over a raftlog.Group the way
// that NodeDB needs it: futures end in dberr errors that say whether a proposal
// may have taken effect, leadership means "an entry of the own term is
// applied", snapshots are durability barriers that let the log be truncated by
// bytes, and a sole voter leads within milliseconds of its start.
//
// The FSM owns the state and its own durability: raft never restores it at a
// start. Entries at or below the index that the FSM has already applied are
// delivered again and the FSM skips them.
//
// A Group is safe for concurrent use. FSM methods are called by one goroutine
// at a time, except Persisted, which runs beside ApplyBatch.
package raftgroup
