package catalog

import "slices"

// View holds the query of a view or a materialized view. A materialized view also stores rows, like
// a table.
type View struct {
	// Query uses the names that objects had when the view was defined. Each FROM item has a unique
	// alias that qualifies its columns. $n stands for the regclass of Sources[n-1].
	Query   string       `json:"query"`
	Sources []ViewSource `json:"sources,omitempty"`
	// Types maps the qualified names of user-defined types in Query to their IDs.
	Types map[string]ID `json:"types,omitempty"`
	// Routines lists the user-defined functions that Query calls. It names Routines[n-1] "$routine n".
	Routines []ID `json:"routines,omitempty"`
	// Pinned lists the column names on which the query's meaning depends, such as those in USING.
	// Within the query, a column keeps such a name after a rename, and no other column gets it.
	Pinned []string `json:"pinned,omitempty"`
	// Fixed is the reason why the view is not updatable. If it is empty, the view is updatable
	// whenever Sources[0] is. Base then maps each column of the view to a column of that source, or
	// to 0.
	Fixed string   `json:"fixed,omitempty"`
	Base  []uint32 `json:"base,omitempty"`
	// Options holds the view's options as name=value, as in pg_class.reloptions.
	Options []string `json:"options,omitempty"`
	// Unpopulated is true for a materialized view WITH NO DATA.
	Unpopulated bool `json:"unpopulated,omitempty"`
	// Graph is set for a property graph.
	Graph *Graph `json:"graph,omitempty"`
	// Alert is set for an alert.
	Alert *Alert `json:"alert,omitempty"`
	// Streaming is set for a materialized view that is maintained as its tables change.
	Streaming *Streaming `json:"streaming,omitempty"`
}

// Streaming holds the properties of a streaming materialized view.
type Streaming struct {
	// FrozenBefore is set in a backup of a continuous aggregate, and in the aggregate that is restored
	// from it. The buckets that end at or before this SQL timestamp keep their rows, because retention may
	// have dropped the rows that they were computed from.
	FrozenBefore *int64 `json:"frozen_before,omitempty"`
}

// IsStreamingView reports whether the collection is a streaming materialized view.
func (c *Collection) IsStreamingView() bool { return c.View != nil && c.View.Streaming != nil }

// Tables returns the IDs of the collections in the query's FROM clauses. A collection that is named
// twice appears twice.
func (v *View) Tables() (ids []ID) {
	for _, s := range v.Sources {
		if s.Alias != "" {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// ViewSource is one reference to a collection in a view's query.
type ViewSource struct {
	ID    ID     `json:"id"`
	Alias string `json:"alias,omitempty"` // empty if it is not a FROM item
	// Unnamed is true if the alias was generated, so that it may follow a rename of the collection.
	Unnamed bool `json:"unnamed,omitempty"`
	// Keyed is true if GROUP BY relies on the collection's primary key.
	Keyed bool `json:"keyed,omitempty"`
	// Columns lists the columns that the query uses. Names holds the query's names for them and for
	// the pinned columns.
	Columns []uint32          `json:"columns,omitempty"`
	Names   map[uint32]string `json:"names,omitempty"`
}

// SetView replaces the query or the options of a view. Added lists the columns to append.
type SetView struct {
	View  *View    `json:"view"`
	Added []Column `json:"added,omitempty"`
}

// Kind returns the word for the collection in messages.
func (c *Collection) Kind() string {
	switch {
	case c.IsSequence():
		return "sequence"
	case c.IsTopic():
		return "topic"
	case c.IsGraph():
		return "property graph"
	case c.IsAlert():
		return "alert"
	case c.IsView():
		return "view"
	case c.View != nil:
		return "materialized view"
	}
	return "table"
}

// Uses reports whether the view refers to the given column of a collection. If column is 0, it
// reports whether the view refers to the collection at all. v may be nil.
func (v *View) Uses(id ID, column uint32) bool {
	return v != nil && slices.ContainsFunc(v.Sources, func(s ViewSource) bool {
		return s.ID == id && (column == 0 || slices.Contains(s.Columns, column))
	})
}

// Following returns a version of v in which collection from is replaced by collection to. v may be
// nil.
func (v *View) Following(from, to ID) *View {
	if !v.Uses(from, 0) {
		return v
	}
	n := *v
	n.Sources = slices.Clone(v.Sources)
	for i := range n.Sources {
		if n.Sources[i].ID == from {
			n.Sources[i].ID = to
		}
	}
	return &n
}

// Viewing returns the views that use a column.
func (s *Snapshot) Viewing(id ID, column uint32) []*Collection {
	return slices.DeleteFunc(s.Collections(), func(c *Collection) bool { return !c.View.Uses(id, column) })
}

// GroupingByKey returns the views whose GROUP BY relies on the primary key of a table.
func (s *Snapshot) GroupingByKey(id ID) []*Collection {
	return slices.DeleteFunc(s.Viewing(id, 0), func(v *Collection) bool {
		return !slices.ContainsFunc(v.View.Sources, func(from ViewSource) bool { return from.ID == id && from.Keyed })
	})
}
