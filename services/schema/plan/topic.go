package plan

import "nodedb.internal/services/schema/catalog"

// Publish adds messages to a topic, whose log has the ID of its collection. The collection ID in their
// positions is 0, so that a restore can keep the positions. Affected is the number of messages.
//
// It fails with ConfigurationLimitExceeded while the shard's topics are at their size limit.
type Publish struct {
	Table Table
	// VShard chooses the shard. Any vshard will do, because readers merge all shards.
	VShard   uint16
	Messages []Message
}

// Message is one message of a topic.
type Message struct {
	// ID becomes the key of the message's position, so it orders the messages of one commit. It must
	// be unique among all transactions.
	ID []byte
	// Hash chooses the partition of a consumer group.
	Hash uint32
	// Tuple becomes the after image of the record. Storage does not interpret it.
	Tuple []byte
	// At, unless 0, replaces the commit timestamp in the position. A restore sets it to keep the
	// positions of a topic that nobody reads yet. A reader that has passed At misses the message, so
	// the restore must wait until the frontier has passed its commit.
	At uint64
}

func (*Publish) Kind() Kind { return KindPublish }

func (o *Publish) About() About {
	return About{Class: Writes, Table: o.Table, RequiresAny: catalog.InsertPrivilege, Engine: catalog.Topic}
}

func (o *Publish) Items() Items { return o }
func (o *Publish) Len() int     { return len(o.Messages) }

func (o *Publish) At(i int) (uint16, int) {
	return o.VShard, len(o.Messages[i].ID) + len(o.Messages[i].Tuple)
}

func (o *Publish) Only(is []int) Op {
	return &Publish{Table: o.Table, VShard: o.VShard, Messages: selectIndexes(o.Messages, is)}
}
