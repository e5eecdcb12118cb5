package keyrow

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/sql/value"
)

func (w *writer) id(field string, id object.StreamID) {
	w.Key(field)
	w.Str(string(id.AppendText(nil)))
}

func (w *writer) number(field string, n int64) {
	w.Key(field)
	w.Int(n)
}

func (w *writer) stream(s *object.Stream) {
	w.BeginObject()
	w.id("last_id", s.Head().Last)
	w.id("max_deleted_id", s.Head().MaxDeleted)
	w.number("entries_added", s.Head().Added)
	w.Key("entries")
	w.BeginArray()
	for e := range s.Range(0, s.Len(), false) {
		w.BeginObject()
		w.id("id", e.ID)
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
		w.group(g)
	}
	w.End()
	w.End()
}

func (w *writer) group(g *object.Group) {
	w.BeginObject()
	if w.id("last_id", g.Last); g.Read != object.UnknownRead {
		w.number("entries_read", g.Read)
	}
	w.Key("consumers")
	w.BeginObject()
	for c := range g.Consumers {
		w.number(Text(c.Name), c.Seen)
	}
	w.End()
	w.Key("pending")
	w.BeginArray()
	for p := range g.From(object.StreamID{}) {
		w.BeginObject()
		w.id("id", p.ID)
		w.Key("consumer")
		w.Str(Text(p.Consumer.Name))
		w.number("delivered", p.Delivered)
		w.number("deliveries", p.Deliveries)
		w.End()
	}
	w.End()
	w.End()
}

// record returns n after checking that it is an object with no fields other than the given ones.
func (r *reader) record(n value.Node, what string, fields ...string) value.Node {
	n = r.container(n, value.NodeObject, what)
	for i := range n.Len() {
		if !slices.Contains(fields, n.Key(i)) {
			r.fail("%s has no field \"%.64s\"", what, n.Key(i))
		}
	}
	return n
}

// optional returns a field that must be a container, or an empty container if the field is missing.
func (r *reader) optional(n value.Node, field string, kind value.NodeKind) value.Node {
	if !n.Field(field).Exists() {
		return value.EmptyJSONArray()
	}
	return r.container(n.Field(field), kind, "\""+field+"\"")
}

func (r *reader) id(n value.Node, otherwise object.StreamID) object.StreamID {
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

func (r *reader) number(n value.Node, otherwise int64) int64 {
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

func (r *reader) stream(s *object.Stream, n value.Node) {
	n = r.record(n, "a stream", "entries", "groups", "last_id", "max_deleted_id", "entries_added")
	entries := r.optional(n, "entries", value.NodeArray)
	for i := 0; r.err == nil && i < entries.Len(); i++ {
		r.entry(s, r.record(entries.Elem(i), "an entry", "id", "fields"))
	}
	least := s.Head()
	h := object.StreamHead{
		Last: r.id(n.Field("last_id"), least.Last), MaxDeleted: r.id(n.Field("max_deleted_id"), object.StreamID{}),
		Added: r.number(n.Field("entries_added"), least.Added),
	}
	if h.Last.Less(least.Last) || h.Added < least.Added {
		r.fail("\"last_id\" and \"entries_added\" of a stream must cover its entries")
		return
	}
	s.SetHead(h)
	groups := r.optional(n, "groups", value.NodeObject)
	for i := 0; r.err == nil && i < groups.Len(); i++ {
		g := r.record(groups.Val(i), "a group", "last_id", "entries_read", "consumers", "pending")
		name, last := r.name(groups.Key(i)), r.id(g.Field("last_id"), object.StreamID{})
		if read := r.number(g.Field("entries_read"), object.UnknownRead); r.err == nil {
			r.group(s.CreateGroup(name, last, read), g)
		}
	}
}

func (r *reader) entry(s *object.Stream, n value.Node) {
	id, given := r.id(n.Field("id"), object.StreamID{}), r.optional(n, "fields", value.NodeArray)
	fields := make([][]byte, given.Len())
	for i := range fields {
		fields[i] = r.item(given.Elem(i))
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

func (r *reader) name(text string) []byte {
	name := r.bytes(text)
	if len(name) > object.MaxGroupName {
		r.fail("the name of a group or a consumer may have at most %d bytes", object.MaxGroupName)
	}
	return name
}

func (r *reader) group(g *object.Group, n value.Node) {
	consumers := r.optional(n, "consumers", value.NodeObject)
	for i := range consumers.Len() {
		g.See(r.name(consumers.Key(i)), r.number(consumers.Val(i), 0))
	}
	pending := r.optional(n, "pending", value.NodeArray)
	for i := 0; r.err == nil && i < pending.Len(); i++ {
		n := r.record(pending.Elem(i), "a pending entry", "id", "consumer", "delivered", "deliveries")
		p := object.Pending{
			ID: r.id(n.Field("id"), object.StreamID{}), Consumer: g.Consumer(r.item(n.Field("consumer"))),
			Delivered: r.number(n.Field("delivered"), 0), Deliveries: r.number(n.Field("deliveries"), 1),
		}
		if other, _ := g.Find(p.ID); other != nil || p.ID.IsZero() || p.Consumer == nil {
			r.fail("a pending entry needs a unique \"id\" and a consumer from the group's \"consumers\"")
			return
		}
		g.Deliver(p)
	}
}
