// Package writebehind keeps in memory what entries write to keyspaces, and brings it to the store later:
// each key once, however often it was written, and in the order of the keys.
//
// Every replica has a Buffer. What it takes goes into a map. That is frozen when the maps of the process
// have half of their Budget, when it has lain for some seconds, or when somebody needs the store whole,
// and is then written in the background while the next one fills. Where the budget is spent, entries
// wait for that. A range delete is part of its map: it hides the keys that came before it, and is written
// before those that came after it.
//
// # Crashes
//
// All else that an entry writes reaches the store at once, with the applied position, so the store says
// that entries are applied whose keys it lacks. For as long as that may be so it has a state.Behind, which
// names the first such entry. A crash leaves a beginning of what was given to Pebble, and three rules
// make every beginning good:
//
//   - Behind is stored before the applied position counts the first entry of a map.
//   - A map is frozen only when the applied position counts all its entries.
//   - Behind moves on to the next map, or is removed, after the last key of a map.
//
// The log is not cut beyond a durable Behind (state.Store.Durable). Who opens a replica that has one
// repeats, from the log, what these entries wrote to keyspaces (package shard). They are bytes, so it
// does not matter which of them the store has already. A replica at rest, or closed in order, has no
// Behind, and is stored as if there were no buffers.
//
// # Who calls
//
// Begin, Set, DeleteRange, Settle, Open and Crowded are for the one goroutine that applies
// entries. All else is safe for concurrent use.
package writebehind
