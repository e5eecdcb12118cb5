package keyspace

import (
	"encoding/binary"

	"nodedb.internal/services/schema/catalog"
)

// Message is what PUBLISH sends, or an event of a keyspace. Its form is
//
//	keyspace(4) sharded(1) uvarint(length) channel uvarint(length) payload
type Message struct {
	// Keyspace is where it was sent: who may read that hears it.
	Keyspace catalog.ID
	// Sharded messages are those of SPUBLISH, which has channels of its own.
	Sharded          bool
	Channel, Payload []byte
}

// Append appends the message's form.
func (m Message) Append(dst []byte) []byte {
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(m.Keyspace)), 0)
	if m.Sharded {
		dst[len(dst)-1] = 1
	}
	return appendField(appendField(dst, m.Channel), m.Payload)
}

// NextMessage takes the first message off b, within which it lies.
func NextMessage(b []byte) (m Message, rest []byte, err error) {
	if len(b) < 5 {
		return m, nil, ErrMalformed
	}
	m.Keyspace, m.Sharded = catalog.ID(binary.BigEndian.Uint32(b)), b[4] == 1
	if m.Channel, rest, err = nextField(b[5:]); err == nil {
		m.Payload, rest, err = nextField(rest)
	}
	return m, rest, err
}

// Topic is what clients subscribe to.
type Topic struct {
	Kind TopicKind
	Name string
}

// TopicKind tells SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE apart. Never renumber.
type TopicKind uint8

// The kinds of topics.
const (
	Channel TopicKind = iota
	Pattern
	ShardChannel
)

// Subscription says how many clients of a frontend have subscribed to a topic now. Its form is
//
//	kind(1) uvarint(length) name uvarint(clients)
type Subscription struct {
	Topic
	Clients int
}

// Append appends the subscription's form.
func (s Subscription) Append(dst []byte) []byte {
	return binary.AppendUvarint(appendField(append(dst, byte(s.Kind)), s.Name), uint64(s.Clients))
}

// NextSubscription takes the first subscription off b.
func NextSubscription(b []byte) (s Subscription, rest []byte, err error) {
	if len(b) == 0 || TopicKind(b[0]) > ShardChannel {
		return s, nil, ErrMalformed
	}
	name, rest, err := nextField(b[1:])
	n, w := binary.Uvarint(rest)
	if err != nil || w <= 0 || n > 1<<30 {
		return s, nil, ErrMalformed
	}
	return Subscription{Topic{TopicKind(b[0]), string(name)}, int(n)}, rest[w:], nil
}
