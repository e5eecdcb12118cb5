package wire

import (
	"encoding/binary"
	"strings"
)

// Listening is the name of the setting that holds a session's LISTEN channels, separated by zero
// bytes. As a setting, the channels follow commits, rollbacks and savepoints, and survive a gateway
// failure. Clients cannot access it, because their setting names are lower case.
const Listening = "LISTEN"

// Channels returns the channel names in a value of the Listening setting.
func Channels(setting string) []string {
	return strings.FieldsFunc(setting, func(r rune) bool { return r == 0 })
}

// Channels returns the channels that the session listens to, ignoring uncommitted changes.
func (s *Session) Channels() []string {
	for _, c := range s.Changes {
		switch {
		case c.Name != Listening:
		case c.Before == nil:
			return nil
		default:
			return Channels(*c.Before)
		}
	}
	return Channels(s.Settings[Listening])
}

// Notification is what NOTIFY sends.
type Notification struct {
	PID              int32 // process ID of the sending session
	Channel, Payload string
}

// Size estimates the notification's memory in bytes, which is an upper bound on its encoded size.
func (n Notification) Size() int { return 40 + len(n.Channel) + len(n.Payload) }

// NotifyBatch carries notification messages from a gateway to a frontend (see
// docs/internals/notifications.md). A NotifyBatch without messages is a heartbeat.
type NotifyBatch struct {
	// Sender identifies the gateway and changes with each restart.
	Sender   uint64
	Messages []NotifyMessage
}

// NotifyMessage is a message about the notifications of one transaction.
type NotifyMessage struct {
	// Number increases with each message of a sender, which allows duplicates to be detected.
	Number uint64
	Kind   NotifyKind
	// Of is the number of the announcement that an outcome belongs to.
	Of            uint64
	Notifications []Notification
}

// Size estimates the message's memory in bytes, which is an upper bound on its encoded size.
func (l *NotifyMessage) Size() int {
	size := 48
	for _, n := range l.Notifications {
		size += n.Size()
	}
	return size
}

// NotifyKind is the type of a message between notifiers. Never renumber the kinds.
type NotifyKind uint8

// These are the kinds of notifier message.
const (
	NotifyAnnounced NotifyKind = iota // a transaction with these notifications is about to commit
	NotifyCommitted
	NotifyAborted
	NotifyInDoubt // the transaction's outcome is unknown
	NotifyMissed  // messages up to this one were dropped
)

type postForm struct {
	Sender  uint64
	Letters []byte
}

// Append appends the post's encoding.
func (p *NotifyBatch) Append(dst []byte) []byte {
	return marshal(dst, &postForm{p.Sender, packList(p.Messages, func(dst []byte, l NotifyMessage) []byte {
		dst = binary.AppendUvarint(append(binary.AppendUvarint(dst, l.Number), byte(l.Kind)), l.Of)
		return appendList(dst, l.Notifications, func(dst []byte, n Notification) []byte {
			return appendString(appendString(binary.AppendVarint(dst, int64(n.PID)), n.Channel), n.Payload)
		})
	})})
}

// DecodeNotifyBatch decodes the output of Append.
func DecodeNotifyBatch(b []byte) (*NotifyBatch, error) {
	var w postForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	letters, err := unpackList(w.Letters, 4, func(r *reader) NotifyMessage {
		return NotifyMessage{r.Uvarint(), NotifyKind(r.UpTo(uint64(NotifyMissed))), r.Uvarint(), readList(r, 4, func(r *reader) Notification {
			return Notification{int32(r.Varint()), r.readString(), r.readString()}
		})}
	})
	return &NotifyBatch{w.Sender, letters}, err
}
