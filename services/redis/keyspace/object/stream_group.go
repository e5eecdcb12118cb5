package object

import (
	"encoding/binary"
	"iter"
	"strings"
)

// MaxGroupName limits the length of group and consumer names in bytes, because the element of every
// pending entry contains both.
const MaxGroupName = 1 << 10

// UnknownRead is the value of Group.Read when the number cannot be determined.
const UnknownRead = -1

// Group is a consumer group, which distributes a stream's entries among consumers. Only its methods
// may modify its fields and those of Consumer and Pending.
type Group struct {
	Name string
	Last StreamID // ID of the last delivered entry
	Read int64    // number of entries ever added up to and including Last

	PendingList
	stream    *Stream
	consumers tree[*Consumer]
}

// Consumer is a member of a Group.
type Consumer struct {
	Name string
	Seen int64 // in milliseconds since 1970

	PendingList
	group *Group
}

// Pending is an entry that was delivered but not acknowledged. It may have been deleted from the
// stream since.
type Pending struct {
	ID         StreamID
	Consumer   *Consumer
	Delivered  int64 // in milliseconds since 1970
	Deliveries int64
}

// PendingList holds the pending entries of a group or a consumer, ordered by ID.
type PendingList struct{ pending tree[*Pending] }

// Len counts the pending entries.
func (l *PendingList) Len() int { return l.pending.len }

// At returns the pending entry at the given rank.
func (l *PendingList) At(rank int) *Pending { return l.pending.at(rank) }

// Find returns the pending entry with the given ID and its rank. If there is no such entry, it
// returns nil and the rank at which it would be inserted.
func (l *PendingList) Find(id StreamID) (*Pending, int) {
	p, rank, _ := l.pending.find(func(p *Pending) int { return p.ID.Compare(id) })
	return p, rank
}

// From yields the pending entries whose ID is at least id. No entries may be added or removed
// during the iteration.
func (l *PendingList) From(id StreamID) iter.Seq[*Pending] {
	return func(yield func(*Pending) bool) {
		_, rank := l.Find(id)
		l.pending.walk(rank, l.Len(), false, yield)
	}
}

func (l *PendingList) insert(p *Pending) {
	_, rank := l.Find(p.ID)
	l.pending.insert(rank, p)
}

func (l *PendingList) remove(p *Pending) {
	_, rank := l.Find(p.ID)
	l.pending.remove(rank)
}

// accountGroupElements accounts for n added group elements of the given size. n is negative for removed elements.
func (s *Stream) accountGroupElements(n, size int) { s.grouped, s.size = s.grouped+n, s.size+n*size }

func (s *Stream) findGroup(name string) (*Group, int) {
	g, rank, _ := s.groups.find(func(g *Group) int { return strings.Compare(g.Name, name) })
	return g, rank
}

// Group returns the group with the given name, or nil if there is none.
func (s *Stream) Group(name []byte) *Group {
	g, _ := s.findGroup(string(name))
	return g
}

// Groups yields the groups in the order of their names.
func (s *Stream) Groups(yield func(*Group) bool) { s.groups.all(yield) }

// GroupCount counts the groups.
func (s *Stream) GroupCount() int { return s.groups.len }

// ConsumersSize returns the memory used by the consumers of all groups, excluding their pending
// entries.
func (s *Stream) ConsumersSize() int { return s.members }

// CreateGroup adds a group. It returns nil if the name is already in use.
func (s *Stream) CreateGroup(name []byte, last StreamID, read int64) *Group {
	g := &Group{Name: string(name), stream: s}
	other, rank := s.findGroup(g.Name)
	if other != nil {
		return nil
	}
	s.groups.insert(rank, g)
	s.accountGroupElements(1, groupSize+len(name))
	g.Move(last, read)
	return g
}

// Destroy removes the group from its stream.
func (g *Group) Destroy() {
	for g.consumers.len > 0 {
		g.RemoveConsumer(g.consumers.at(0))
	}
	_, rank := g.stream.findGroup(g.Name)
	g.stream.groups.remove(rank)
	g.stream.accountGroupElements(-1, groupSize+len(g.Name))
	g.stream.journalDelete(g)
}

// Move sets Last and Read.
func (g *Group) Move(last StreamID, read int64) {
	g.Last, g.Read = last, max(read, UnknownRead)
	g.stream.journalSet(g)
}

func (g *Group) findConsumer(name string) (*Consumer, int) {
	c, rank, _ := g.consumers.find(func(c *Consumer) int { return strings.Compare(c.Name, name) })
	return c, rank
}

// Consumer returns the consumer with the given name, or nil if there is none.
func (g *Group) Consumer(name []byte) *Consumer {
	c, _ := g.findConsumer(string(name))
	return c
}

// Consumers yields the consumers in the order of their names.
func (g *Group) Consumers(yield func(*Consumer) bool) { g.consumers.all(yield) }

// ConsumerCount counts the consumers.
func (g *Group) ConsumerCount() int { return g.consumers.len }

// See updates the time at which a consumer was last seen, creating the consumer if necessary.
func (g *Group) See(name []byte, now int64) (c *Consumer, created bool) {
	c, rank := g.findConsumer(string(name))
	if created = c == nil; created {
		c = &Consumer{Name: string(name), group: g}
		g.consumers.insert(rank, c)
		g.stream.accountGroupElements(1, consumerSize+len(name))
		g.stream.members += consumerSize + len(name)
	}
	c.Seen = now
	g.stream.journalSet(c)
	return c, created
}

// RemoveConsumer removes a consumer with its pending entries.
func (g *Group) RemoveConsumer(c *Consumer) {
	for c.Len() > 0 {
		g.Acknowledge(c.At(0))
	}
	_, rank := g.findConsumer(c.Name)
	g.consumers.remove(rank)
	g.stream.accountGroupElements(-1, consumerSize+len(c.Name))
	g.stream.members -= consumerSize + len(c.Name)
	g.stream.journalDelete(c)
}

// Deliver adds a pending entry, or replaces the one with the same ID.
func (g *Group) Deliver(to Pending) {
	p, rank := g.Find(to.ID)
	switch {
	case p == nil:
		p = &Pending{ID: to.ID}
		g.pending.insert(rank, p)
		to.Consumer.insert(p)
		g.stream.accountGroupElements(1, pendingSize)
	case p.Consumer != to.Consumer:
		p.Consumer.remove(p)
		to.Consumer.insert(p)
	}
	*p = to
	g.stream.journalSet(p)
}

// Acknowledge removes a pending entry.
func (g *Group) Acknowledge(p *Pending) {
	g.remove(p)
	p.Consumer.remove(p)
	g.stream.accountGroupElements(-1, pendingSize)
	g.stream.journalDelete(p)
}

func (g *Group) appendName(dst []byte) []byte { return append(append(dst, groupElement), g.Name...) }

func (g *Group) appendValue(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(g.Last.append(dst), uint64(g.Read))
}

// appendPrefix appends the prefix of the name of an element that belongs to the group.
func (g *Group) appendPrefix(dst []byte, letter byte) []byte {
	return append(binary.BigEndian.AppendUint16(append(dst, letter), uint16(len(g.Name))), g.Name...)
}

// cutGroup decodes the group name that appendPrefix wrote after the letter. g is nil if there is no
// such group.
func (s *Stream) cutGroup(b []byte) (g *Group, rest []byte) {
	if len(b) < 2 || int(binary.BigEndian.Uint16(b)) > len(b)-2 {
		return nil, nil
	}
	end := 2 + int(binary.BigEndian.Uint16(b))
	return s.Group(b[2:end]), b[end:]
}

func (c *Consumer) appendName(dst []byte) []byte {
	return append(c.group.appendPrefix(dst, consumerElement), c.Name...)
}

func (c *Consumer) appendValue(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(c.Seen))
}

func (p *Pending) appendName(dst []byte) []byte {
	return p.ID.append(p.Consumer.group.appendPrefix(dst, pendingElement))
}

func (p *Pending) appendValue(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(p.Delivered)), uint64(p.Deliveries))
	return append(dst, p.Consumer.Name...)
}

func (s *Stream) addGroup(name, value []byte) bool {
	if len(name) > MaxGroupName || len(value) != idLen+8 {
		return false
	}
	read := int64(binary.BigEndian.Uint64(value[idLen:]))
	return read >= UnknownRead && s.CreateGroup(name, readID(value), read) != nil
}

func (g *Group) addConsumer(name, value []byte) bool {
	if len(name) > MaxGroupName || len(value) != 8 || g.Consumer(name) != nil {
		return false
	}
	g.See(name, int64(binary.BigEndian.Uint64(value)))
	return true
}

func (g *Group) addPending(id, value []byte) bool {
	if len(id) != idLen || len(value) < 16 {
		return false
	}
	p := Pending{readID(id), g.Consumer(value[16:]), int64(binary.BigEndian.Uint64(value)), int64(binary.BigEndian.Uint64(value[8:]))}
	if other, _ := g.Find(p.ID); other != nil || p.Consumer == nil {
		return false
	}
	g.Deliver(p)
	return true
}

// ReadAt returns the number of entries ever added up to an ID. That can be determined only at the
// ends of the stream, so it returns UnknownRead elsewhere.
func (s *Stream) ReadAt(id StreamID) int64 {
	h, first := s.head, s.First()
	switch {
	case h.Added == 0:
		return 0
	case id == h.Last, s.Len() == 0 && id.Less(h.Last):
		return h.Added
	case h.Last.Less(id), first.Less(id), s.holeFrom(first):
		return UnknownRead
	case id == first:
		return h.Added - int64(s.Len()) + 1
	}
	return h.Added - int64(s.Len())
}

// holeFrom reports whether an entry may have been deleted from the middle of the stream, at or
// after id.
func (s *Stream) holeFrom(id StreamID) bool {
	hole := s.head.MaxDeleted
	return s.Len() > 0 && !hole.Less(id) && !hole.Less(s.First())
}

// ReadNext returns the new value of Group.Read after the entry with the given ID is delivered.
func (s *Stream) ReadNext(read int64, id StreamID) int64 {
	if read != UnknownRead && !s.holeFrom(id) {
		return read + 1
	}
	return s.ReadAt(id)
}

// Lag returns the number of entries that the group has not read, if it can be determined.
func (g *Group) Lag() (lag int64, known bool) {
	s, read := g.stream, g.Read
	if s.head.Added == 0 || read == UnknownRead || s.holeFrom(g.Last) {
		read = s.ReadAt(g.Last)
	}
	return s.head.Added - read, read != UnknownRead
}
