package wire

import (
	"encoding/binary"
	"fmt"
)

// Limits of SWIM messages.
const (
	// MaxSwimUpdates is the maximum number of member updates in one message.
	MaxSwimUpdates = 1 << 14
	// MaxSwimName and MaxSwimAddr are the maximum lengths in bytes of a member's name and address.
	MaxSwimName = 128
	MaxSwimAddr = 256
	// MaxIncarnation limits both parts of an incarnation, so that incrementing a received value
	// cannot overflow.
	MaxIncarnation = 1<<62 - 1
)

// SwimKind is the type of a SWIM message.
type SwimKind uint8

// The kinds. Never renumber.
const (
	SwimPing    SwimKind = 1 // probes the receiver
	SwimPingReq SwimKind = 2 // asks the receiver to probe Target
	SwimAck     SwimKind = 3 // acknowledges the ping or ping request with the same Sequence
	SwimNack    SwimKind = 4 // the helper is alive but has no response from Target yet
	SwimGossip  SwimKind = 5 // carries only updates
	SwimSync    SwimKind = 6 // the sender's full member list; answered by Synced
	SwimSynced  SwimKind = 7 // the sender's full member list
)

// String returns the kind's name.
func (k SwimKind) String() string {
	names := [...]string{"", "ping", "ping-req", "ack", "nack", "gossip", "sync", "synced"}
	if k < SwimPing || k > SwimSynced {
		return fmt.Sprintf("kind %d", k)
	}
	return names[k]
}

// SwimState is the reported state of a member.
type SwimState uint8

// The states, in the order in which they take precedence at equal incarnation.
// Never renumber.
const (
	SwimAlive   SwimState = 1
	SwimSuspect SwimState = 2
	SwimDead    SwimState = 3
	SwimLeft    SwimState = 4
)

// Incarnation orders the updates about a member. Only the member itself increases it.
type Incarnation struct{ Epoch, Counter uint64 }

// Compare returns -1, 0 or 1.
func (i Incarnation) Compare(o Incarnation) int {
	switch {
	case i.Epoch < o.Epoch, i.Epoch == o.Epoch && i.Counter < o.Counter:
		return -1
	case i == o:
		return 0
	}
	return 1
}

// SwimContact is a member's description of itself. It is immutable.
type SwimContact struct {
	Member   string
	Role     string
	Addr     string // host:port of the member's transport
	Draining bool   // the member is about to stop and accepts no new work
}

// SwimUpdate is a gossiped update about one member. An update that suspects a member or declares it
// dead may carry only the member's name in Contact.
type SwimUpdate struct {
	Contact     *SwimContact
	State       SwimState
	Incarnation Incarnation
	By          string // the original reporter; empty means the member itself
}

// SwimMessage is a message of the failure detector. The sender is identified by the connection, not
// by the message.
type SwimMessage struct {
	Kind     SwimKind
	Sequence uint64 // pairs Ping and PingReq with Ack and Nack
	Target   string // the member to probe, in a PingReq
	Updates  []SwimUpdate
}

type swimForm struct {
	Kind     uint8
	Sequence uint64
	Target   string
	Updates  []byte
}

// Bits of an update's first byte; the lowest three are its state.
const (
	swimStateBits = 7
	swimDraining  = 1 << 3
)

// Append appends the message's encoding.
func (m *SwimMessage) Append(dst []byte) []byte {
	return marshal(dst, &swimForm{uint8(m.Kind), m.Sequence, m.Target, packList(m.Updates, appendSwimUpdate)})
}

func appendSwimUpdate(dst []byte, u SwimUpdate) []byte {
	head := byte(u.State)
	if u.Contact.Draining {
		head |= swimDraining
	}
	dst = append(dst, head)
	dst = appendString(dst, u.Contact.Member)
	dst = appendString(dst, u.Contact.Role)
	dst = appendString(dst, u.Contact.Addr)
	dst = binary.AppendUvarint(dst, u.Incarnation.Epoch)
	dst = binary.AppendUvarint(dst, u.Incarnation.Counter)
	return appendString(dst, u.By)
}

// Size is how many bytes the update adds to a message.
func (u *SwimUpdate) Size() int {
	n := 1 + uvarintSize(u.Incarnation.Epoch) + uvarintSize(u.Incarnation.Counter)
	for _, s := range []string{u.Contact.Member, u.Contact.Role, u.Contact.Addr, u.By} {
		n += uvarintSize(uint64(len(s))) + len(s)
	}
	return n
}

// SwimOverhead is the maximum size of a message, excluding its Target and Updates.
const SwimOverhead = 1 + 1 + 9 + 3 + 5 + 3

func uvarintSize(u uint64) int {
	n := 1
	for ; u >= 0x80; u >>= 7 {
		n++
	}
	return n
}

// DecodeSwimMessage decodes the output of Append.
func DecodeSwimMessage(b []byte) (*SwimMessage, error) {
	var w swimForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	m := &SwimMessage{Kind: SwimKind(w.Kind), Sequence: w.Sequence, Target: w.Target}
	switch {
	case m.Kind < SwimPing || m.Kind > SwimSynced:
		return nil, malformedError("SWIM message of %v", m.Kind)
	case (m.Kind == SwimPingReq) != (m.Target != ""), len(m.Target) > MaxSwimName:
		return nil, malformedError("%v of %.*q", m.Kind, MaxSwimName, m.Target)
	}
	var err error
	m.Updates, err = unpackList(w.Updates, 7, readSwimUpdate)
	if err == nil && len(m.Updates) > MaxSwimUpdates {
		err = malformedError("updates for %d members", len(m.Updates))
	}
	if err != nil {
		return nil, err
	}
	return m, nil
}

func readSwimUpdate(r *reader) SwimUpdate {
	head := r.Byte()
	u := SwimUpdate{State: SwimState(head & swimStateBits), Contact: &SwimContact{
		Member: r.atMost(MaxSwimName), Role: r.atMost(MaxSwimName), Addr: r.atMost(MaxSwimAddr), Draining: head&swimDraining != 0,
	}}
	u.Incarnation = Incarnation{r.UpTo(MaxIncarnation), r.UpTo(MaxIncarnation)}
	u.By = r.atMost(MaxSwimName)
	if head&^(swimStateBits|swimDraining) != 0 || u.State < SwimAlive || u.State > SwimLeft || u.Contact.Member == "" {
		r.fail("invalid update with first byte %#x for member %q", head, u.Contact.Member)
	}
	return u
}

// atMost reads a string of at most limit bytes.
func (r *reader) atMost(limit int) string {
	p := r.Bytes()
	if len(p) > limit {
		r.fail("a string of %d bytes, more than %d", len(p), limit)
		return ""
	}
	return string(p)
}
