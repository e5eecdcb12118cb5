// Package writebehind buffers the keyspace writes of applied log entries in memory and flushes them
// to Pebble later. Each key is flushed once, however often it was written, and keys are flushed in
// order.
//
// Every replica has a Buffer, which collects writes in an in-memory table. The table is frozen when
// the tables of the process use half of their Budget, when it is a few seconds old, or when a
// caller needs the store to be complete. It is then flushed in the background while the next table
// fills. When the budget is exhausted, applying entries waits for the flush. A range delete is part
// of its table: it hides the keys written before it, and is flushed before the keys written after
// it.
//
// # Crash recovery
//
// All other writes of an entry reach the store immediately, together with the applied position, so
// the store can report an entry as applied although its keyspace writes are missing. While that is
// possible, the store has a state.Behind record that names the first such entry. A crash preserves
// a prefix of the writes given to Pebble, and three rules make every prefix recoverable:
//
//   - Behind is stored before the applied position includes the first entry of a table.
//   - A table is frozen only when the applied position includes all its entries.
//   - Behind advances to the next table, or is removed, only after the last key of a table is
//     written.
//
// The log is never truncated beyond a durable Behind (see state.Store.Durable). When package shard
// opens a replica that has a Behind record, it replays the keyspace writes of those entries from
// the log. The writes are plain bytes, so it does not matter which of them the store already has.
// An idle or cleanly closed replica has no Behind record, and is stored as if there were no
// buffers.
//
// # Concurrency
//
// Only the goroutine that applies entries may call Begin, Set, DeleteRange, Settle, Open and
// NeedsFlush. All other methods are safe for concurrent use.
package writebehind
