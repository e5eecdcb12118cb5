package plan

import (
	"time"

	"nodedb.internal/services/schema/catalog"
)

// KeyspaceRun executes a batch of commands (see package keyspace) outside any transaction, in one
// log entry. Its result is the reply's Data. For retries, the shard remembers the result as a row
// with one bytea, or as no row if the result is long.
type KeyspaceRun struct {
	Table Table
	Batch []byte
	// Privileges is the set of the user's privileges on Table. The request's RequiredPrivileges lists
	// each of them.
	Privileges catalog.Privileges
	// Writes is true if the batch has commands that must not execute twice. Otherwise it is a read.
	Writes bool
	// Unbatched is true if the batch is a single atomic command group, which may wait for the resources
	// that it needs.
	Unbatched bool
	// First and Last are the bounds of the shard's vshard range.
	First, Last uint16
}

// KeyspaceAwait waits until a blocked command should be retried because of one of its keys in the
// shard, or until a timeout. It changes nothing. Affected is 1 in the first case.
type KeyspaceAwait struct {
	Table   Table
	Command []byte
	// Since is when the client began to wait, in microseconds. Earlier clients are served first.
	Since       int64
	Wait        time.Duration
	First, Last uint16
}

// KeyspaceGet reads the keys that exist, including its transaction's own writes. Like all reads of
// a keyspace, it returns one row per piece of a key's dump, in order:
//
//	key bytea, piece bytea, number int8 (from 0), mark int8, now int8
//
// mark is the value that keyspace.KeyVersion would return, and now is the shard's clock in
// milliseconds since 1970.
type KeyspaceGet struct {
	Table Table
	Keys  Keys
}

// KeyspaceScan reads a shard's keys, ordered by keyspace.Hash and then by their bytes. It starts
// after the key After, or at the beginning if that is nil. It does not read a consistent snapshot.
// With Bare, each key has one piece that contains only the head of its dump. Marks are 0.
type KeyspaceScan struct {
	Table Table
	After []byte
	Bare  bool
}

// KeyspaceLend locks and fetches keys for a transaction. A missing key yields a row without a
// piece. Other clients' commands cannot access the keys until the transaction ends.
type KeyspaceLend struct {
	Table Table
	Keys  Keys
	// Limit, unless it is 0, is the maximum total size of keys and dumps in bytes. A key that would
	// exceed it is left untouched, and the error is dberr.ProgramLimitExceeded.
	Limit int64
}

// KeyspaceStore writes keys that its transaction has locked with KeyspaceLend. A Tuple is a dump in
// one piece. An empty Tuple removes the key.
type KeyspaceStore struct {
	Table Table
	Rows  Rows
}

// Feed operates on a feed, which is the message queue that the shard of keyspace.Home keeps for a
// frontend. An unknown feed yields dberr.UndefinedObject, which means that messages were missed.
// All verbs except FeedPublish are idempotent.
type Feed struct {
	Verb FeedVerb
	ID   uint64
	Data []byte
	// Taken is the number of message bytes that the frontend has received so far.
	Taken uint64
	Wait  time.Duration
	// Number numbers the FeedSubscribe requests of a feed, starting at 1. A request that arrives
	// after a later one is ignored.
	Number uint64
	// Age is how long ago messages were lost.
	Age time.Duration
}

// FeedVerb selects the operation on a feed. The values must never be renumbered.
type FeedVerb uint8

const (
	// FeedOpen creates the feed. It is closed if it is not read for ten seconds, or if its backlog
	// grows too large.
	FeedOpen FeedVerb = iota
	// FeedSubscribe sets the keyspace.Subscriptions in Data.
	FeedSubscribe
	// FeedTake returns whole messages in the reply's Data, as soon as there are any or after Wait.
	FeedTake
	// FeedClose closes the feed.
	FeedClose
	// FeedPublish delivers the keyspace.Messages in Data to all subscribed feeds, and ignores ID. If
	// the request has an idempotency key, that key is recorded first.
	FeedPublish
	// FeedMissed closes all feeds that are at least Age old, and ignores ID.
	FeedMissed
)

func (*KeyspaceRun) Kind() Kind   { return KindKeyspaceRun }
func (*KeyspaceAwait) Kind() Kind { return KindKeyspaceAwait }
func (*KeyspaceGet) Kind() Kind   { return KindKeyspaceGet }
func (*KeyspaceScan) Kind() Kind  { return KindKeyspaceScan }
func (*KeyspaceLend) Kind() Kind  { return KindKeyspaceLend }
func (*KeyspaceStore) Kind() Kind { return KindKeyspaceStore }
func (*Feed) Kind() Kind          { return KindFeed }

func aboutKeyspace(c Class, t Table, needs catalog.Privileges) About {
	return About{Class: c, Table: t, RequiresAny: needs, Engine: catalog.Keyspace, AtLeader: true}
}

func (o *KeyspaceRun) About() About {
	a := aboutKeyspace(Reads, o.Table, toRead|toWrite)
	if a.RequiresAll = o.Privileges; o.Writes {
		a.Class = Writes
	}
	return a
}

func (o *KeyspaceAwait) About() About { return aboutKeyspace(Reads, o.Table, toRead) }
func (o *KeyspaceGet) About() About   { return aboutKeyspace(Reads, o.Table, toRead) }
func (o *KeyspaceScan) About() About  { return aboutKeyspace(Reads, o.Table, toRead) }
func (o *KeyspaceLend) About() About  { return aboutKeyspace(Locks, o.Table, toRead|toWrite) }

func (o *KeyspaceStore) About() About {
	for _, r := range o.Rows {
		if len(r.Tuple) > 0 {
			return aboutKeyspace(Writes, o.Table, toWrite)
		}
	}
	return aboutKeyspace(Removes, o.Table, toDelete)
}

// About requires no privilege, because a frontend sends the operation for all of its clients and
// checks itself which client may receive which message.
func (o *Feed) About() About { return About{Class: AwaitsOutcome, Engine: catalog.Keyspace} }

func (o *KeyspaceGet) Items() Items   { return &o.Keys }
func (o *KeyspaceLend) Items() Items  { return &o.Keys }
func (o *KeyspaceStore) Items() Items { return &o.Rows }

func (o *KeyspaceGet) Only(is []int) Op { return &KeyspaceGet{o.Table, selectIndexes(o.Keys, is)} }
func (o *KeyspaceLend) Only(is []int) Op {
	return &KeyspaceLend{o.Table, selectIndexes(o.Keys, is), o.Limit}
}
func (o *KeyspaceStore) Only(is []int) Op { return &KeyspaceStore{o.Table, selectIndexes(o.Rows, is)} }
