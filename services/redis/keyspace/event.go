package keyspace

import (
	"strconv"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// Events are classes of what happens to keys, and the channels on which it is told: Redis's
// notify-keyspace-events.
type Events uint16

// In the order of eventLetters.
const (
	GenericEvents Events = 1 << iota
	StringEvents
	ListEvents
	SetEvents
	HashEvents
	ZSetEvents
	ExpiredEvents
	evictedEvents // nothing is evicted
	StreamEvents
	moduleEvents
	NewKeyEvents
	byKey
	byEvent
	MissEvents

	allEvents = NewKeyEvents - 1 // A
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

// String returns what ParseEvents reads.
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

// Tell publishes an event of a class, if e asks for those.
func (e Events) Tell(c *catalog.Collection, class Events, event string, key []byte, publish func(Message) int) {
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
