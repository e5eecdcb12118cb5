package plan

import (
	"time"

	"nodedb.internal/services/schema/catalog"
)

// KeyspaceRun carries out a batch of commands (see package keyspace) outside of transactions, in one
// entry. Its answer is the reply's Data.
// What is remembered of it is a row of one bytea, or none if the answer is long.
type KeyspaceRun struct {
	Table Table
	Batch []byte
	// Rights are those of the user on Table, all of which the request's Needs name one by one.
	Rights catalog.Privileges
	// Writes: it has commands that must not be carried out twice. Without that it is a read.
	Writes bool
	// Alone: it is one unit, which may wait for what it needs.
	Alone bool
	// First and Last are the shard's vshards.
	First, Last uint16
}

// KeyspaceAwait waits until a command that has blocked is worth another try because of one of its keys
// in the shard, or for some time. It changes nothing; Affected is 1 in the first case.
type KeyspaceAwait struct {
	Table   Table
	Command []byte
	// Since is when its client began to wait, in microseconds: those before it come first.
	Since       int64
	Wait        time.Duration
	First, Last uint16
}

// KeyspaceGet reads keys, as far as they are there, and sees what its transaction has stored. It returns
// the rows that all reads of a keyspace return, one for each piece of a dump, in their order:
//
//	key bytea, piece bytea, number int8 (from 0), mark int8, now int8
//
// with what keyspace.Mark would answer, and the shard's clock in milliseconds since 1970.
type KeyspaceGet struct {
	Table Table
	Keys  Keys
}

// KeyspaceScan reads a shard's keys in the order of their keyspace.Hash, then of their bytes, from behind
// After on; nil is the beginning. It is no snapshot. With Bare a key has one piece, without anything
// behind its head. Marks are 0.
type KeyspaceScan struct {
	Table Table
	After []byte
	Bare  bool
}

// KeyspaceLend locks keys for a transaction, and reads them. One that is not there has a row without
// a piece. Commands of others do not get at them until the transaction ends.
type KeyspaceLend struct {
	Table Table
	Keys  Keys
	// Limit, unless 0, is how many bytes of keys and dumps are of use. The key that would go beyond it is left
	// as it is, with dberr.ProgramLimitExceeded.
	Limit int64
}

// KeyspaceStore writes keys that were lent to its transaction. A Tuple is a dump in one piece; an empty
// one removes the key.
type KeyspaceStore struct {
	Table Table
	Rows  Rows
}

// Feed is about the messages that the shard of keyspace.Home keeps for a frontend. A feed that it does
// not have is dberr.UndefinedObject: messages were missed. All but Publish may be repeated.
type Feed struct {
	Verb FeedVerb
	ID   uint64
	Data []byte
	// Taken counts the bytes of messages that the frontend has got so far.
	Taken uint64
	Wait  time.Duration
	// Number counts the FeedSubscribes of a feed, from 1: one that comes late does nothing.
	Number uint64
	// Age is how long ago messages were lost.
	Age time.Duration
}

// FeedVerb says what is asked of a feed. Never renumber.
type FeedVerb uint8

const (
	// FeedOpen makes it. It ends when nothing was taken for ten seconds, or too much waits.
	FeedOpen FeedVerb = iota
	// FeedSubscribe sets the keyspace.Subscriptions in Data.
	FeedSubscribe
	// FeedTake answers, as KeyspaceRun does, with whole messages: as soon as there are some, or after Wait.
	FeedTake
	// FeedClose ends it.
	FeedClose
	// FeedPublish gives the keyspace.Messages in Data to all feeds that want them; it has no ID. The key
	// of its request, if that has one, is remembered before.
	FeedPublish
	// FeedMissed ends all feeds that have the Age, or more; it has no ID.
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
	return About{Class: c, Table: t, Needs: needs, Engine: catalog.Keyspace, AtLeader: true}
}

func (o *KeyspaceRun) About() About {
	a := aboutKeyspace(Reads, o.Table, toRead|toWrite)
	if a.NeedsAll = o.Rights; o.Writes {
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

// About says that it is asked for all clients of a frontend, which checks who hears what.
func (o *Feed) About() About { return About{Class: Asks, Engine: catalog.Keyspace} }

func (o *KeyspaceGet) Items() Items   { return &o.Keys }
func (o *KeyspaceLend) Items() Items  { return &o.Keys }
func (o *KeyspaceStore) Items() Items { return &o.Rows }

func (o *KeyspaceGet) Only(is []int) Op   { return &KeyspaceGet{o.Table, pick(o.Keys, is)} }
func (o *KeyspaceLend) Only(is []int) Op  { return &KeyspaceLend{o.Table, pick(o.Keys, is), o.Limit} }
func (o *KeyspaceStore) Only(is []int) Op { return &KeyspaceStore{o.Table, pick(o.Rows, is)} }
