package command

import (
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// DB is the view of a keyspace that commands run against: either a shard's keys, or the keys that a
// gateway's transaction has locked. A DB does not retain byte slices that are passed to it.
//
// No method fails. A key that cannot be accessed appears not to exist, and Err returns the reason.
// In that case the whole unit is rolled back, whatever it does afterwards.
type DB interface {
	Err() error
	// Now returns the Unix time in milliseconds. It is constant during a unit.
	Now() int64

	// Expect announces a key that the unit will use, before the unit has made any change.
	Expect(key []byte)
	// Get returns the object of a key, or nil if the key does not exist or has expired. The object
	// is valid until the next Put or Delete of the key, or Flush.
	Get(key []byte) *object.Object
	// Changed must be called after modifying an object that Get returned.
	Changed(key []byte)
	// Put replaces the key's object and returns what Get would return. The Items must not be shared
	// with another key.
	Put(key []byte, o object.Object) *object.Object
	// Delete removes the key and reports whether it existed. Its Items may then be Put under another
	// key.
	Delete(key []byte) bool
	// Space returns an error while the disk is full.
	Space() error
	// Largest returns the Items.Size above which an object may not grow.
	Largest() int64
	// KeyVersion returns the key's version, which changes whenever the key does.
	KeyVersion(key []byte) int64

	// Scan visits roughly count keys or more, in keyspace.Hash order, starting at the hash cursor.
	// It returns the next cursor, or 0 at the end. visit must not use the DB.
	Scan(cursor uint32, count int, visit func(key []byte, k object.Kind)) uint32
	// CountKeys returns the number of keys, and the number of keys with an expiry time.
	CountKeys() (keys, expiring int64)
	// Flush removes all keys.
	Flush()

	// Notify publishes a keyspace event if its class is enabled for the keyspace.
	Notify(class keyspace.Events, event string, key []byte)
	// Publish sends a message in this keyspace once the unit commits, and returns the number of
	// recipients.
	Publish(m keyspace.Message) int
	// Subscriptions yields the topics that have subscribers.
	Subscriptions(yield func(keyspace.Subscription) bool)
}
