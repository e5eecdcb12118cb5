package catalog

import (
	"bytes"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Streams is the record kind of Stream.
var Streams = defineKind(Kind[Stream]{
	name: "change stream", key: func(s *Stream) string { return s.ID.Key() }, id: func(s *Stream) ID { return s.ID },
	header: (*Stream).header, references: (*Stream).walkReferences,
})

// DefaultStreamRetention is how long a change stream keeps events unless it says otherwise, in seconds.
const DefaultStreamRetention = secondsPerDay

// Stream describes a change stream, which is a named selection of the changes of some tables. The
// names of change streams are separate from those of relations.
type Stream struct {
	ID      ID     `json:"id"`
	Version uint32 `json:"version"` // incremented by every change
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Owner   string `json:"owner"`
	Comment string `json:"comment,omitempty"`
	// Tables stays complete when a table is dropped, so that its last events can be read.
	Tables []StreamTable `json:"tables"`
	// Operations selects the events by the kind of write. Schema, rewrite and drop events are always delivered.
	Operations TriggerEvents `json:"operations"`
	// Retention is how long events are kept, in seconds.
	Retention int64 `json:"retention"`
	// RetentionPolicy is the name of the retention policy that has set Retention, if there is one.
	RetentionPolicy string `json:"retention_policy,omitempty"`
	// Start is the commit timestamp of CREATE CHANGE STREAM, or 0 while that is uncommitted. The stream has
	// the events from that timestamp on, including those of the creating transaction.
	Start uint64 `json:"start,omitempty"`
}

// StreamTable is one table of a change stream.
type StreamTable struct {
	// Table is the ID of the table's Object, which is also the key of its ChangeLog.
	Table ID `json:"table"`
	// Columns lists the columns that the row images contain. It is empty for all columns, including
	// later ones. Columns that have been dropped may still be listed.
	Columns []uint32 `json:"columns,omitempty"`
	// Where selects the rows, or is nil. It is immutable and calls only built-in functions.
	// WhereColumns lists the columns that it names.
	Where        *Expr    `json:"where,omitempty"`
	WhereColumns []uint32 `json:"where_columns,omitempty"`
	// Start is the commit timestamp at which the table was added, or 0 while that is uncommitted. The
	// stream omits the table's earlier changes and markers.
	Start uint64 `json:"start,omitempty"`
}

// Object identifies the stream in ACLs.
func (s *Stream) Object() Object { return Object{Kind: StreamObject, ID: s.ID} }

// RetentionPeriod returns how long the stream keeps events.
func (s *Stream) RetentionPeriod() time.Duration { return time.Duration(s.Retention) * time.Second }

// RetentionInterval returns the retention period as a SQL interval.
func (s *Stream) RetentionInterval() value.Value {
	return (&RetentionPolicy{DropAfter: s.Retention}).Interval()
}

// CheckOptions returns an error unless the stream's operations and retention are valid.
func (s *Stream) CheckOptions() error {
	if s.Operations == 0 || s.Operations&^AllEvents != 0 {
		return dberr.New(dberr.InvalidObjectDefinition, "change stream \"%s\" needs at least one valid operation", s.Name)
	}
	return checkRetentionPeriod(s.Retention)
}

// SelectsAs reports whether t and other have the same columns and the same row filter.
func (t *StreamTable) SelectsAs(other *StreamTable) bool {
	if t.Where == nil || other.Where == nil {
		return t.Where == other.Where && slices.Equal(t.Columns, other.Columns)
	}
	return bytes.Equal(t.Where.Bound, other.Where.Bound) && slices.Equal(t.Columns, other.Columns)
}

// CheckStreamName returns an error unless a new change stream can have the name. A topic must not have it
// either, because consumer groups name both in the same way.
func (s *Snapshot) CheckStreamName(schema, name string) error {
	switch c := s.Lookup(schema, name); {
	case IsTemp(schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary change streams are not supported")
	case s.StreamNamed(schema, name) != nil:
		return dberr.New(dberr.DuplicateObject, "change stream \"%s\" already exists", name)
	case c != nil && c.IsTopic():
		return dberr.New(dberr.DuplicateObject, "topic \"%s\" already exists", name)
	}
	return nil
}

// Table returns the stream's entry for the table with the given Object ID, or nil if it has none.
func (s *Stream) Table(id ID) *StreamTable {
	if i := slices.IndexFunc(s.Tables, func(t StreamTable) bool { return t.Table == id }); i >= 0 {
		return &s.Tables[i]
	}
	return nil
}

// Stream returns the change stream with the given ID, or nil if there is none.
func (s *Snapshot) Stream(id ID) *Stream { return Streams.Get(s, id.Key()) }

// StreamNamed returns the change stream with the given schema and name, or nil if there is none.
func (s *Snapshot) StreamNamed(schema, name string) *Stream {
	for _, st := range Streams.unsortedValues(s) {
		if st.Name == name && st.Schema == schema {
			return st
		}
	}
	return nil
}

// StreamsOf returns the change streams of the table with the given Object ID, sorted by key.
func (s *Snapshot) StreamsOf(table ID) []*Stream {
	return slices.DeleteFunc(Streams.All(s), func(st *Stream) bool { return st.Table(table) == nil })
}

func (s *Stream) header() header {
	return header{id: s.ID, typ: "change stream", name: s.Name, object: s.Object(), owner: &s.Owner, schema: &s.Schema, version: &s.Version}
}

func (s *Stream) walkReferences(w walker) {
	w.reportStart(&s.Start)
	for i := range s.Tables {
		t := &s.Tables[i]
		w.reportReference(objectTarget(Object{Kind: TableObject, ID: t.Table}), &t.Table, WeakDependency, "table")
		w.reportCapture(t.Table)
		w.reportStart(&t.Start)
		w.reportExpr(t.Where)
	}
}
