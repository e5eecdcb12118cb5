package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Search reads rows through the shadow of an index (see kind.Shadow). The shadow only proposes
// candidates, so Source must state the whole query: Filter rechecks every condition, and for a
// ranked search, OrderBy starts with the distance or score by which the shadow ranks.
//
// A ranked search with a Limit returns that many rows, sorted, whenever that many pass the filter.
// Without a Limit it returns every row that passes, in an order that is only as exact as the
// shadow's. A ranked search cannot have an Aggregate, and no search can lock rows.
type Search struct {
	Source Source
	Index  catalog.ID
	Terms  []SearchTerm
	// OnlyHits is set for a ranked search if Filter rejects all rows that the shadow does not
	// return. Otherwise such rows follow the hits.
	OnlyHits bool
	// Else finds all rows that can pass Filter without the shadow. Storage uses it when the shadow
	// is unavailable, cannot narrow the search, or would cost more.
	Else Access
}

// SearchTerm is a condition on, or a ranking by, one part of an index. The kind of the index defines
// the operators and their arguments.
type SearchTerm struct {
	Part     int
	Operator uint32
	Args     []value.Value
}

// MaxSearchTerms is how many terms a search can have.
const MaxSearchTerms = 1024

// SearchCounts returns the counters of kind.Counter for a shard's rows, as rows of two int8 columns:
// the position of a counter and its value. The gateway adds up the values of each position.
//
// If Source has a Filter, only the rows that pass it and that the terms find are counted. Of
// Source, only Table, Columns, Types and Filter are used.
type SearchCounts struct {
	Source Source
	Index  catalog.ID
	Terms  []SearchTerm
}

func (*Search) Kind() Kind       { return KindSearch }
func (*SearchCounts) Kind() Kind { return KindSearchCounts }

func (o *Search) About() About {
	a := o.Source.aboutRead().withScan(o.Else)
	a.AtLeader = true
	return a
}

func (o *SearchCounts) About() About {
	a := o.Source.aboutRead().withScan(Access{})
	a.AtLeader = true
	return a
}
