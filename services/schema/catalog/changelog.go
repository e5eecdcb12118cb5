package catalog

import (
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
)

// ChangeLogs is the record kind of ChangeLog. Only the metadata leader writes these records.
var ChangeLogs = defineKind(Kind[ChangeLog]{
	name: "change log", key: func(l *ChangeLog) string { return l.Table.Key() }, id: func(l *ChangeLog) ID { return l.ID },
	check: (*ChangeLog).check, references: (*ChangeLog).walkReferences,
})

// ChangeLog describes the log in which the shards store the changes of one table. It has what readers
// need to decode old changes, so it outlives rewrites of the table, the table itself and the capture of
// its changes. It is dropped when the log has been trimmed and no record names the table any more.
type ChangeLog struct {
	// ID is the value of Collection.Log while the table is captured.
	ID ID `json:"id"`
	// Table is the ID of the table's Object, which survives a rewrite.
	Table ID `json:"table"`
	// Revision is incremented by every change of the record, and whenever a record starts or stops
	// needing the log.
	Revision uint64 `json:"revision"`
	// Markers is the history of the table, oldest first. It is never empty.
	Markers []Marker `json:"markers"`
	// Layouts holds the definitions that Markers refer to. A layout has the table's name, owner, engine,
	// key and columns, without defaults, constraints, indexes or policies. Its ID is 0.
	Layouts []*Collection `json:"layouts"`
	// Types holds the user-defined types that superseded layouts use, as they were last seen.
	Types []*Type `json:"types,omitempty"`
	// Forgotten is the timestamp up to which the history has been discarded, or 0. A reader that needs
	// a change at or before it has lost its position.
	Forgotten uint64 `json:"forgotten,omitempty"`
	// LastOwner is the ID of the role that owned the table when it was dropped, or 0 while the table exists.
	// The owner's name in a layout must not decide about access, because another role can get that name.
	LastOwner ID `json:"last_owner,omitempty"`
}

// MarkerKind says what has happened to a captured table.
type MarkerKind string

// Readers report a marker as an event whose operation is the kind, except for StartMarker and StopMarker.
const (
	StartMarker    MarkerKind = "start"    // capture was turned on
	SchemaMarker   MarkerKind = "schema"   // the table's name, schema or columns changed
	RewriteMarker  MarkerKind = "rewrite"  // the rows were copied to a new collection, without being logged
	TruncateMarker MarkerKind = "truncate" // an empty collection replaced the table
	DropMarker     MarkerKind = "drop"     // the table was dropped
	StopMarker     MarkerKind = "stop"     // capture was turned off
)

// IsEvent reports whether readers deliver markers of this kind to their clients.
func (k MarkerKind) IsEvent() bool { return k != StartMarker && k != StopMarker }

// Marker is one entry in the history of a captured table. No two markers of a log have the same At,
// Kind and Collection.
type Marker struct {
	// At is the commit timestamp of the DDL. It is 0 while the DDL is uncommitted.
	At   uint64     `json:"at,omitempty"`
	Kind MarkerKind `json:"kind"`
	// Collection is the ID of the table's collection after the DDL, or the last one if it was dropped.
	// Within a commit, a marker comes before the rows of that collection, but a drop comes last.
	Collection ID `json:"collection"`
	// Layout is the index in ChangeLog.Layouts of the table's definition after the DDL.
	Layout int `json:"layout"`
}

// TrimChangeLog tells the metadata leader that every shard has removed the changes of a table up to
// and including a timestamp. The leader discards the history that only those changes needed.
type TrimChangeLog struct {
	Table ID     `json:"table"`
	UpTo  uint64 `json:"up_to"`
}

// ChangeLogOf returns the log of the table with the given Object ID, or nil if it has none.
func (s *Snapshot) ChangeLogOf(table ID) *ChangeLog { return ChangeLogs.Get(s, table.Key()) }

// Last returns the newest marker.
func (l *ChangeLog) Last() Marker { return l.Markers[len(l.Markers)-1] }

// Closed reports whether the table was dropped or is no longer captured.
func (l *ChangeLog) Closed() bool { return l.Last().Kind == DropMarker || l.Last().Kind == StopMarker }

// StartedAt returns the timestamp since which the table has been captured without interruption, or
// Forgotten if the history does not reach back that far.
func (l *ChangeLog) StartedAt() uint64 {
	for _, m := range slices.Backward(l.Markers) {
		if m.Kind == StartMarker {
			return m.At
		}
	}
	return l.Forgotten
}

// LayoutAt returns the definition with which to decode a change of a collection that committed at
// timestamp at. It returns nil if the history does not reach back that far.
func (l *ChangeLog) LayoutAt(collection ID, at uint64) *Collection {
	for _, m := range slices.Backward(l.Markers) {
		if m.Collection == collection && m.At != 0 && m.At <= at {
			return l.Layouts[m.Layout]
		}
	}
	return nil
}

// WithOldTypes returns s together with the dropped types that the log's layouts use. The result serves
// as the value.Types with which to format old changes.
func (l *ChangeLog) WithOldTypes(s *Snapshot) *Snapshot {
	var b *Builder
	for _, t := range l.Types {
		if s.Type(t.ID) != nil {
			continue
		}
		if b == nil {
			b = Edit(s)
		}
		b.setRecord(Types.Put(t))
	}
	if b == nil {
		return s
	}
	return b.Snapshot(s.Version)
}

// MinChangeRetention is how long a log keeps changes if no change stream reads it.
const MinChangeRetention = 5 * time.Minute

// ChangeRetention returns how long the log of a table keeps changes that no consumer needs. That is
// the longest retention of the table's change streams.
func (s *Snapshot) ChangeRetention(table ID) (longest time.Duration) {
	for _, st := range Streams.unsortedValues(s) {
		if st.Table(table) != nil {
			longest = max(longest, st.RetentionPeriod())
		}
	}
	if longest == 0 {
		return MinChangeRetention
	}
	return longest
}

// Obsolete reports whether a TrimChangeLog up to the timestamp would change the log's record.
func (s *Snapshot) Obsolete(l *ChangeLog, upTo uint64) bool {
	return l.ObsoleteMarkers(upTo) > 0 || s.Exhausted(l, upTo)
}

// Exhausted reports whether a log gets no changes after a timestamp, and no record names its table.
func (s *Snapshot) Exhausted(l *ChangeLog, after uint64) bool {
	return l.Closed() && l.Last().At != 0 && l.Last().At <= after && !s.AllCapturedTables()[l.Table]
}

// LastLayout returns the newest layout of a captured table, even if the table has been dropped. It returns
// nil if the table has no log.
func (s *Snapshot) LastLayout(table ID) *Collection {
	if l := s.ChangeLogOf(table); l != nil {
		return l.Layouts[l.Last().Layout]
	}
	return nil
}

// ObsoleteMarkers returns how many of the oldest markers are not needed for the changes after a timestamp.
func (l *ChangeLog) ObsoleteMarkers(upTo uint64) (n int) {
	for n+1 < len(l.Markers) && l.Markers[n+1].At != 0 && l.Markers[n+1].At <= upTo {
		n++
	}
	return n
}

func (l *ChangeLog) walkReferences(w walker) {
	for i := range l.Markers {
		w.reportStart(&l.Markers[i].At)
	}
}

func (l *ChangeLog) check() error {
	lacksLayout := func(m Marker) bool { return m.Layout < 0 || m.Layout >= len(l.Layouts) || l.Layouts[m.Layout] == nil }
	if len(l.Markers) == 0 || slices.ContainsFunc(l.Markers, lacksLayout) || slices.Contains(l.Types, nil) {
		return dberr.New(dberr.DataCorrupted, "the change log of table %d has an incomplete history", l.Table)
	}
	return nil
}
