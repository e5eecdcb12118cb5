package catalog

import "slices"

// View is the query of a view, or of a materialized one, which has rows like a table.
type View struct {
	// Query has the names that things had when it was defined. Each item of a FROM has an alias
	// that no other has, by which its columns are named; $n is the regclass of Sources[n-1].
	Query   string       `json:"query"`
	Sources []ViewSource `json:"sources,omitempty"`
	// Types are those of users that Query names, by their qualified names there.
	Types map[string]ID `json:"types,omitempty"`
	// Pinned are names that the query's meaning rests on, as those of USING. Within it a column
	// keeps such a name, and no other one gets it.
	Pinned []string `json:"pinned,omitempty"`
	// Fixed says why rows cannot be written through the view; empty: they can, if they can be
	// written to Sources[0]. Base then has the column of that for each of the view's, 0 for none.
	Fixed string   `json:"fixed,omitempty"`
	Base  []uint32 `json:"base,omitempty"`
	// Options are name=value, as in pg_class.
	Options []string `json:"options,omitempty"`
	// Unpopulated: it is materialized WITH NO DATA.
	Unpopulated bool `json:"unpopulated,omitempty"`
}

// ViewSource is a place where a view's query names a collection.
type ViewSource struct {
	ID    ID     `json:"id"`
	Alias string `json:"alias,omitempty"` // empty: it is no item of FROM
	// Unnamed: the alias was not given, and may follow the collection's name.
	Unnamed bool `json:"unnamed,omitempty"`
	// Keyed: GROUP BY relies on its primary key.
	Keyed bool `json:"keyed,omitempty"`
	// Columns are those that the query uses, Names what it calls these and the pinned ones.
	Columns []uint32          `json:"columns,omitempty"`
	Names   map[uint32]string `json:"names,omitempty"`
}

// SetView gives a view another query, or other options; Added are columns behind its others.
type SetView struct {
	View  *View    `json:"view"`
	Added []Column `json:"added,omitempty"`
}

// Kind is what messages call the collection.
func (c *Collection) Kind() string {
	switch {
	case c.IsSequence():
		return "sequence"
	case c.IsView():
		return "view"
	case c.View != nil:
		return "materialized view"
	}
	return "table"
}

// Uses reports whether v, which may be nil, names a collection, and its column unless that is 0.
func (v *View) Uses(id ID, column uint32) bool {
	return v != nil && slices.ContainsFunc(v.Sources, func(s ViewSource) bool {
		return s.ID == id && (column == 0 || slices.Contains(s.Columns, column))
	})
}

// Following returns v, which may be nil, with another collection in the place of one.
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
