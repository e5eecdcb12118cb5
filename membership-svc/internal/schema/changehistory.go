package schema

import (
	"encoding/json"
	"math"
	"reflect"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// These limits apply to the history of one change log. DDL never fails because of them. The oldest
// markers are discarded instead, and a consumer that still needs them loses its position.
const (
	maxMarkers     = 1024
	maxLayoutBytes = 128 << 10
)

// layoutOf returns the part of a descriptor that readers of its change log need.
func layoutOf(c *catalog.Collection) *catalog.Collection {
	return &catalog.Collection{
		Schema: c.Schema, Name: c.Name, Owner: c.Owner, Engine: c.Engine, Schemaless: c.Schemaless,
		PrimaryKey: c.PrimaryKey, HiddenKey: c.HiddenKey, PartitionBy: c.PartitionBy, Columns: storedColumns(c.Columns),
	}
}

// storedColumns returns the public columns with only the fields that decode and name their values.
func storedColumns(columns []catalog.Column) (stored []catalog.Column) {
	for i := range columns {
		if c := &columns[i]; c.State == catalog.Public {
			stored = append(stored, catalog.Column{ID: c.ID, Name: c.Name, Type: c.Type, Domain: c.Domain, Missing: c.Missing, State: c.State})
		}
	}
	return stored
}

// sameLayout reports whether two layouts give events the same form. The owner does not matter for that.
func sameLayout(a, b *catalog.Collection) bool {
	return a.Schema == b.Schema && a.Name == b.Name && slices.Equal(a.PrimaryKey, b.PrimaryKey) && reflect.DeepEqual(a.Columns, b.Columns)
}

// addMarker appends an uncommitted marker to a copy of a log's record. It replaces an earlier marker of the
// same transaction that would have the same position.
func addMarker(l *catalog.ChangeLog, kind catalog.MarkerKind, table *catalog.Collection) {
	layout := layoutOf(table)
	if n := len(l.Layouts); n == 0 || !sameLayout(l.Layouts[n-1], layout) || l.Layouts[n-1].Owner != layout.Owner {
		l.Layouts = append(slices.Clip(l.Layouts), layout)
	}
	l.Markers = slices.DeleteFunc(slices.Clone(l.Markers), func(m catalog.Marker) bool {
		return m.At == 0 && m.Kind == kind && m.Collection == table.ID
	})
	l.Markers = append(l.Markers, catalog.Marker{Kind: kind, Collection: table.ID, Layout: len(l.Layouts) - 1})
}

// excessMarkers returns how many of the oldest markers must be discarded to keep a log within the limits.
func excessMarkers(l *catalog.ChangeLog) int {
	excess, size := max(0, len(l.Markers)-maxMarkers), 0
	for i := len(l.Markers) - 1; i >= excess; i-- {
		if i == len(l.Markers)-1 || l.Markers[i].Layout != l.Markers[i+1].Layout {
			encoded, _ := json.Marshal(l.Layouts[l.Markers[i].Layout]) // A failure is reported when the entry is encoded.
			size += len(encoded)
		}
		if size > maxLayoutBytes {
			excess = i + 1
		}
	}
	return min(excess, l.ObsoleteMarkers(math.MaxUint64))
}

// putChangeLog stores the next revision of a log's record, of which l is a copy. It discards the given number of
// old markers, and the layouts and types that no remaining marker needs.
func (b *changeBuilder) putChangeLog(l *catalog.ChangeLog, discard int) {
	if discard > 0 {
		first := l.Markers[discard]
		if l.Forgotten = first.At; first.Kind == catalog.StartMarker { // A reader that has seen nothing yet stands just before it.
			l.Forgotten = max(first.At-1, l.Markers[discard-1].At)
		}
	}
	l.Markers = slices.Clone(l.Markers[discard:])
	var layouts []*catalog.Collection
	for i := range l.Markers {
		m := &l.Markers[i]
		if layout := l.Layouts[m.Layout]; len(layouts) == 0 || layouts[len(layouts)-1] != layout {
			layouts = append(layouts, layout)
		}
		m.Layout = len(layouts) - 1
	}
	l.Layouts = layouts
	if !l.Closed() { // The types of the current layout cannot be dropped.
		layouts = layouts[:len(layouts)-1]
	}
	known := l.WithOldTypes(b.s.Catalog)
	l.Types = nil
	for _, layout := range layouts {
		l.Types = appendTypes(l.Types, known, layout.Columns)
	}
	l.Revision++
	b.putRecord(catalog.ChangeLogs.Put(l))
}

// appendTypes appends the enum and composite types of some columns and of their fields, unless all has them already.
func appendTypes(all []*catalog.Type, s *catalog.Snapshot, columns []catalog.Column) []*catalog.Type {
	for i := range columns {
		t := catalog.Types.Get(s, catalog.ID(columns[i].Type.Ref).Key())
		if t != nil && !slices.ContainsFunc(all, func(kept *catalog.Type) bool { return kept.ID == t.ID }) {
			kept := &catalog.Type{ID: t.ID, Schema: t.Schema, Name: t.Name, Form: t.Form, Labels: t.Labels, Columns: storedColumns(t.Columns)}
			all = appendTypes(append(all, kept), s, t.Columns)
		}
	}
	return all
}
