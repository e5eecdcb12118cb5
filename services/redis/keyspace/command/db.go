package command

import (
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// DB is a keyspace as commands see it: a shard's, or the keys that a gateway's transaction has locked.
// It keeps no bytes that it is given.
//
// No method fails. What cannot be had is not there, and Err says why; all that the unit has done is
// undone then, whatever it goes on to do.
type DB interface {
	Err() error
	// Now is the time in milliseconds since 1970. It stands still during a unit.
	Now() int64

	// Expect names a key that the unit is going to use, before that has done anything.
	Expect(key []byte)
	// Get returns the object of a key; nil if there is none, or it has expired. It is that key's until
	// the next Put or Delete of the key, or Flush.
	Get(key []byte) *object.Object
	// Changed follows a change of what Get has returned.
	Changed(key []byte)
	// Put gives the key another object, and returns what Get would. Items must be no other key's.
	Put(key []byte, o object.Object) *object.Object
	// Delete removes the key, and tells whether it was there. Its Items may be Put elsewhere afterwards.
	Delete(key []byte) bool
	// Space is an error while the disk is full.
	Space() error
	// Largest is the Items.Size beyond which an object stops growing.
	Largest() int64
	// Mark returns a number that is another one once the key has changed.
	Mark(key []byte) int64

	// Scan visits about count keys or more, in the order of their keyspace.Hash, from the one that is
	// cursor on. It returns where to go on; 0 at the end. visit does not use the DB.
	Scan(cursor uint32, count int, visit func(key []byte, k object.Kind)) uint32
	// Census counts the keys, and those of them that expire.
	Census() (keys, expiring int64)
	// Flush removes all keys.
	Flush()

	// Notify tells of an event, if the keyspace is to tell those of the class.
	Notify(class keyspace.Events, event string, key []byte)
	// Publish sends a message of this keyspace once the unit stands, and returns how many will get it.
	Publish(m keyspace.Message) int
	// Subscriptions yields the topics that have clients.
	Subscriptions(yield func(keyspace.Subscription) bool)
}
