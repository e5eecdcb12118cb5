package keyspace

import (
	"strconv"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// Events is a set of keyspace event classes and the channel types on which they are published, as
// in Redis's notify-keyspace-events setting.
type Events uint16

// The bits are in the order of eventLetters.
const (
	GenericEvents Events = 1 << iota
	StringEvents
	ListEvents
	SetEvents
	HashEvents
	ZSetEvents
	ExpiredEvents
	evictedEvents // keys are never evicted
	StreamEvents
	moduleEvents
	NewKeyEvents
	byKey
	byEvent
	MissEvents

	allEvents = NewKeyEvents - 1 // the letter A
)

const eventLetters = "g$lshzxetdnKEm"

// ParseEvents reads a value of notify-keyspace-events.
func ParseEvents(letters string) (e Events, ok bool) {
	for _, c := range letters {
		switch i := strings.IndexRune(eventLetters, c); {
		case i >= 0:
			e |= 1 << i
		case c == 'A':
			e |= allEvents
		default:
			return 0, false
		}
	}
	return e, true
}

// String returns the events in the format that ParseEvents accepts.
func (e Events) String() string {
	var s []byte
	if e&allEvents == allEvents {
		s, e = append(s, 'A'), e&^allEvents
	}
	for i := range len(eventLetters) {
		if e&(1<<i) != 0 {
			s = append(s, eventLetters[i])
		}
	}
	return string(s)
}

// Publish publishes a keyspace event if its class is enabled in e.
func (e Events) Publish(c *catalog.Collection, class Events, event string, key []byte, publish func(Message) int) {
	if e&class == 0 {
		return
	}
	name := c.Name
	if n, ok := Number(c); ok {
		name = strconv.Itoa(n)
	}
	if e&byKey != 0 {
		publish(Message{Keyspace: c.ID, Channel: append([]byte("__keyspace@"+name+"__:"), key...), Payload: []byte(event)})
	}
	if e&byEvent != 0 {
		publish(Message{Keyspace: c.ID, Channel: []byte("__keyevent@" + name + "__:" + event), Payload: key})
	}
}
