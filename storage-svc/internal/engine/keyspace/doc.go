// Package keyspace is the storage engine for keyspaces, the collections that Redis clients use. A
// shard's leader caches their objects in memory, executes commands on them
// (services/redis/keyspace/command), and writes the changed bytes to the Raft log. Followers only
// store those bytes.
//
//	Store    a shard's keyspaces during one leader epoch      store.go run.go maintenance.go stall.go
//	table    one keyspace: its slots, and the command.DB      table.go slots.go db.go sweep.go prefetch.go
//	         loading from and writing to Pebble               layout.go load.go walk.go
//	         eviction and expiry                              evict.go wheel.go
//	         keys locked by transactions; SQL and backups     locked.go read.go
//	         clients that are blocked on keys                 waiters.go
//	hub      pub/sub feeds and subscriptions of frontends     hub.go
//	leader   the Store as the shard sees it (engine.Leader)   leader.go
//	Engine   how transactions lock and write heads            engine.go
//
// All work is done in steps. A step holds the Store's mutex, runs a batch or a bounded portion of
// other work, and proposes at most one log entry. A slot is the in-memory state of one key.
//
// The central invariant is that a slot stays in its table until its last change is applied, so a
// key without a slot has its current value on disk. While a table is fully cached (table.whole), a
// key without a slot does not exist.
//
// # Stored format
//
// Each key has a record called its head in the index mvcc.Heads, at hash(4) key. The head of a
// small object is the object's dump (see package object). The head of a large object is
//
//	0xff uvarint(bytes of memory) kind(1) varint(expiry)
//
// and each of its elements is stored in the index mvcc.Elements, at length(4) key name.
// Transactions write dumps of any size into the head. Such an object is called packed, and stays so
// until a command modifies it.
package keyspace
