package group

import (
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// Source is the change stream or the topic that a group reads.
type Source struct {
	ID           catalog.ID
	Schema, Name string
	Stream       *catalog.Stream // nil for a topic
}

// SourceOf returns the source with an ID, or nil if there is none.
func SourceOf(snap *catalog.Snapshot, id catalog.ID) *Source {
	if s := snap.Stream(id); s != nil {
		return &Source{ID: id, Schema: s.Schema, Name: s.Name, Stream: s}
	}
	if c := snap.Collection(id); c != nil && c.IsTopic() && c.Life == catalog.InUse {
		return &Source{ID: id, Schema: c.Schema, Name: c.Name}
	}
	return nil
}

// SourceKinds selects the kinds of source that a name can refer to.
type SourceKinds uint8

const (
	Streams SourceKinds = 1 << iota
	Topics
	AnySource = Streams | Topics
)

func (k SourceKinds) String() string {
	return [...]string{Streams: "change stream", Topics: "topic", AnySource: "change stream or topic"}[k]
}

// FindSource looks for a name in each of the schemas.
func FindSource(snap *catalog.Snapshot, schemas []string, name string, kinds SourceKinds) (*Source, error) {
	for _, schema := range schemas {
		stream, c := snap.StreamNamed(schema, name), snap.Lookup(schema, name)
		switch isStream, isTopic := kinds&Streams != 0 && stream != nil, kinds&Topics != 0 && c != nil && c.IsTopic(); {
		case isStream && isTopic:
			return nil, dberr.New(dberr.DuplicateObject, "\"%s\" is the name of both a change stream and a topic", name).WithHint("Rename one of them.")
		case isStream:
			return SourceOf(snap, stream.ID), nil
		case isTopic:
			return SourceOf(snap, c.ID), nil
		}
	}
	return nil, dberr.New(dberr.UndefinedObject, "%s \"%s\" does not exist", kinds, name)
}

// Group returns the source's consumer group with a name.
func (s *Source) Group(snap *catalog.Snapshot, name string) (*catalog.Group, error) {
	if g := snap.GroupNamed(s.ID, name); g != nil {
		return g, nil
	}
	return nil, dberr.New(dberr.UndefinedObject, "consumer group \"%s\" of \"%s\" does not exist", name, s.Name)
}

// CheckMember fails unless a role may use a group. The group shows what its owner may see, so the role
// must have the owner's privileges. pg_own_all_objects is not enough, because row policies run as the owner.
func CheckMember(rights *security.Snapshot, role *security.Role, g *catalog.Group) error {
	if rights.ActsAs(role, g.Owner) {
		return nil
	}
	return dberr.New(dberr.InsufficientPrivilege, "permission denied for consumer group %s", g.Name).
		WithDetail("Only members of its owner, role \"%s\", can use it.", g.Owner)
}

// firstAfter returns the position after which the events that follow an offset are read. A group that was
// created together with its stream has an offset from before the stream's start.
func (s *Source) firstAfter(offset change.Position) change.Position {
	switch {
	case s.Stream == nil || offset.Timestamp() >= s.Stream.Start:
		return offset
	case feed.IsSnapshot(offset):
		return feed.SnapshotAt(s.Stream.Start)
	}
	return change.End(s.Stream.Start - 1)
}
