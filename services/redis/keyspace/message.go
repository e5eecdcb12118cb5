package keyspace

import (
	"encoding/binary"

	"nodedb.internal/services/schema/catalog"
)

// Message is a published message or a keyspace event. Its encoding is
//
//	keyspace(4) sharded(1) uvarint(length) channel uvarint(length) payload
type Message struct {
	// Keyspace is the keyspace in which the message was published. Only users who may read that
	// keyspace receive it.
	Keyspace catalog.ID
	// Sharded is set for messages from SPUBLISH, whose channels are a separate namespace.
	Sharded          bool
	Channel, Payload []byte
}

// Append appends the encoded message to dst.
func (m Message) Append(dst []byte) []byte {
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(m.Keyspace)), 0)
	if m.Sharded {
		dst[len(dst)-1] = 1
	}
	return appendField(appendField(dst, m.Channel), m.Payload)
}

// NextMessage decodes the first message in b. The message aliases b.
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

// Topic is a channel or pattern that clients subscribe to.
type Topic struct {
	Kind TopicKind
	Name string
}

// TopicKind distinguishes SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. The values are part of the wire
// format and must never be renumbered.
type TopicKind uint8

// These are the kinds of topics.
const (
	Channel TopicKind = iota
	Pattern
	ShardChannel
)

// Subscription reports how many clients of a frontend are currently subscribed to a topic. Its
// encoding is
//
//	kind(1) uvarint(length) name uvarint(clients)
type Subscription struct {
	Topic
	Clients int
}

// Append appends the encoded subscription to dst.
func (s Subscription) Append(dst []byte) []byte {
	return binary.AppendUvarint(appendField(append(dst, byte(s.Kind)), s.Name), uint64(s.Clients))
}

// NextSubscription decodes the first subscription in b.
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
