package keyrow

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/sql/value"
)

func (w *writer) writeID(field string, id object.StreamID) {
	w.Key(field)
	w.Str(string(id.AppendText(nil)))
}

func (w *writer) writeNumber(field string, n int64) {
	w.Key(field)
	w.Int(n)
}

func (w *writer) writeStream(s *object.Stream) {
	w.BeginObject()
	w.writeID("last_id", s.Head().Last)
	w.writeID("max_deleted_id", s.Head().MaxDeleted)
	w.writeNumber("entries_added", s.Head().Added)
	w.Key("entries")
	w.BeginArray()
	for e := range s.Range(0, s.Len(), false) {
		w.BeginObject()
		w.writeID("id", e.ID)
		w.Key("fields") // an array, because order matters and names may repeat
		w.BeginArray()
		for f := range e.Fields {
			w.Str(Text(string(f)))
		}
		w.End()
		w.End()
	}
	w.End()
	w.Key("groups")
	w.BeginObject()
	for g := range s.Groups {
		w.Key(Text(g.Name))
		w.writeGroup(g)
	}
	w.End()
	w.End()
}

func (w *writer) writeGroup(g *object.Group) {
	w.BeginObject()
	if w.writeID("last_id", g.Last); g.Read != object.UnknownRead {
		w.writeNumber("entries_read", g.Read)
	}
	w.Key("consumers")
	w.BeginObject()
	for c := range g.Consumers {
		w.writeNumber(Text(c.Name), c.Seen)
	}
	w.End()
	w.Key("pending")
	w.BeginArray()
	for p := range g.From(object.StreamID{}) {
		w.BeginObject()
		w.writeID("id", p.ID)
		w.Key("consumer")
		w.Str(Text(p.Consumer.Name))
		w.writeNumber("delivered", p.Delivered)
		w.writeNumber("deliveries", p.Deliveries)
		w.End()
	}
	w.End()
	w.End()
}

// requireRecord returns n after checking that it is an object with no fields other than the given ones.
func (r *reader) requireRecord(n value.Node, what string, fields ...string) value.Node {
	n = r.requireContainer(n, value.NodeObject, what)
	for i := range n.Len() {
		if !slices.Contains(fields, n.Key(i)) {
			r.fail("%s has no field \"%.64s\"", what, n.Key(i))
		}
	}
	return n
}

// optionalContainer returns a field that must be a container, or an empty container if the field is missing.
func (r *reader) optionalContainer(n value.Node, field string, kind value.NodeKind) value.Node {
	if !n.Field(field).Exists() {
		return value.EmptyJSONArray()
	}
	return r.requireContainer(n.Field(field), kind, "\""+field+"\"")
}

func (r *reader) readID(n value.Node, otherwise object.StreamID) object.StreamID {
	text, given := n.Text()
	if !given {
		return otherwise
	}
	ms, seq, _ := strings.Cut(text, "-")
	first, bad := strconv.ParseUint(ms, 10, 64)
	second, err := strconv.ParseUint(seq, 10, 64)
	if bad != nil || err != nil {
		r.fail("\"%.64s\" is not a valid stream entry ID", text)
	}
	return object.StreamID{MS: first, Seq: second}
}

func (r *reader) readNumber(n value.Node, otherwise int64) int64 {
	text, given := n.Text()
	if !given {
		return otherwise
	}
	i, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		r.fail("\"%.64s\" is not an integer", text)
	}
	return i
}

func (r *reader) readStream(s *object.Stream, n value.Node) {
	n = r.requireRecord(n, "a stream", "entries", "groups", "last_id", "max_deleted_id", "entries_added")
	entries := r.optionalContainer(n, "entries", value.NodeArray)
	for i := 0; r.err == nil && i < entries.Len(); i++ {
		r.readEntry(s, r.requireRecord(entries.Elem(i), "an entry", "id", "fields"))
	}
	least := s.Head()
	h := object.StreamHead{
		Last: r.readID(n.Field("last_id"), least.Last), MaxDeleted: r.readID(n.Field("max_deleted_id"), object.StreamID{}),
		Added: r.readNumber(n.Field("entries_added"), least.Added),
	}
	if h.Last.Less(least.Last) || h.Added < least.Added {
		r.fail("\"last_id\" and \"entries_added\" of a stream must cover its entries")
		return
	}
	s.SetHead(h)
	groups := r.optionalContainer(n, "groups", value.NodeObject)
	for i := 0; r.err == nil && i < groups.Len(); i++ {
		g := r.requireRecord(groups.Val(i), "a group", "last_id", "entries_read", "consumers", "pending")
		name, last := r.readName(groups.Key(i)), r.readID(g.Field("last_id"), object.StreamID{})
		if read := r.readNumber(g.Field("entries_read"), object.UnknownRead); r.err == nil {
			r.readGroup(s.CreateGroup(name, last, read), g)
		}
	}
}

func (r *reader) readEntry(s *object.Stream, n value.Node) {
	id, given := r.readID(n.Field("id"), object.StreamID{}), r.optionalContainer(n, "fields", value.NodeArray)
	fields := make([][]byte, given.Len())
	for i := range fields {
		fields[i] = r.readItem(given.Elem(i))
	}
	switch {
	case !s.Head().Last.Less(id):
		r.fail("each entry of a stream needs an \"id\" that is greater than 0-0 and than the one before")
	case len(fields) == 0 || len(fields)%2 != 0:
		r.fail("\"fields\" of an entry must be alternating names and values")
	default:
		s.Append(id, fields)
	}
}

func (r *reader) readName(text string) []byte {
	name := r.readBytes(text)
	if len(name) > object.MaxGroupName {
		r.fail("the name of a group or a consumer may have at most %d bytes", object.MaxGroupName)
	}
	return name
}

func (r *reader) readGroup(g *object.Group, n value.Node) {
	consumers := r.optionalContainer(n, "consumers", value.NodeObject)
	for i := range consumers.Len() {
		g.See(r.readName(consumers.Key(i)), r.readNumber(consumers.Val(i), 0))
	}
	pending := r.optionalContainer(n, "pending", value.NodeArray)
	for i := 0; r.err == nil && i < pending.Len(); i++ {
		n := r.requireRecord(pending.Elem(i), "a pending entry", "id", "consumer", "delivered", "deliveries")
		p := object.Pending{
			ID: r.readID(n.Field("id"), object.StreamID{}), Consumer: g.Consumer(r.readItem(n.Field("consumer"))),
			Delivered: r.readNumber(n.Field("delivered"), 0), Deliveries: r.readNumber(n.Field("deliveries"), 1),
		}
		if other, _ := g.Find(p.ID); other != nil || p.ID.IsZero() || p.Consumer == nil {
			r.fail("a pending entry needs a unique \"id\" and a consumer from the group's \"consumers\"")
			return
		}
		g.Deliver(p)
	}
}
