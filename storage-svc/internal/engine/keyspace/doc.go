// Package keyspace is the engine of the collections that Redis's clients use. A shard's leader has their
// objects in memory, as far as there is room, carries out commands on them (services/redis/keyspace/command), and
// puts the bytes that have changed into the log. Followers only store these.
//
//	Store    a shard's keyspaces during one run; one step at a time   store.go run.go tend.go stall.go
//	table    one keyspace: slots by key, and the DB of commands       table.go slots.go db.go sweep.go prefetch.go
//	         what is read from the store, and written to it           layout.go load.go walk.go
//	         what leaves memory, and what expires                     evict.go wheel.go
//	         keys of transactions; reads of SQL and backups           lend.go read.go
//	         clients that wait for keys                               waiters.go
//	hub      feeds of frontends, and their subscriptions              hub.go
//	leader   the Store as the shard sees it (engine.Leader)           leader.go
//	Engine   how transactions lock and write heads                    engine.go
//
// What always holds: a slot stays in its table until its last change is applied, so a key without a slot is
// as the store has it. While a table is whole, such a key is not there at all.
//
// # Stored form
//
// Each key has a head in index mvcc.Heads, at hash(4) key. A small object is its dump there (package
// object). A large one is
//
//	0xff uvarint(bytes of memory) kind(1) varint(expiry)
//
// and has each element in index mvcc.Elements, at length(4) key name. Transactions write dumps of any size;
// such an object is packed until a command changes it.
package keyspace
