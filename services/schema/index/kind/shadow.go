package kind

import (
	"context"
	"io"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Shadowed is an optional interface of a Kind whose indexes are searched through a Shadow.
//
// Such an index has no entries, and nothing of it is replicated. Each process feeds the rows that it
// stores into its own Shadow. docs/internals/search.md describes the whole mechanism.
type Shadowed interface {
	// HasShadow reports whether x has a shadow. The other methods are called only if it does.
	HasShadow(x *catalog.Index) bool
	// CheckRow validates the indexed values of a row before the row is written. indexed is false if
	// the shadow does not need the row, for example because the values are NULL.
	CheckRow(x *catalog.Index, parts []value.Value) (indexed bool, err error)
	// RowMemory estimates by how many bytes a shadow grows when a row with these values is added.
	RowMemory(x *catalog.Index, parts []value.Value) int64
	// NewShadow returns an empty shadow.
	NewShadow(x *catalog.Index) (Shadow, error)
	// LoadShadow reads what Shadow.Save wrote, and no more. Storage has verified a checksum. After
	// an error, such as an unknown format, storage rebuilds the shadow from the rows.
	LoadShadow(x *catalog.Index, r io.Reader) (Shadow, error)
}

// RowNumber identifies one version of a row in a Shadow.
type RowNumber uint32

// Shadow is an in-memory search structure over the rows of one index in one process. It knows
// nothing about keys, shards or transactions.
//
// One goroutine calls Add, Remove, Maintain and Save, so these never overlap. Any number of others
// call the remaining methods and run searches at the same time.
type Shadow interface {
	// Add adds a row that CheckRow has accepted, and returns its number. Searches can find the row
	// as soon as Add returns. Add must not retain parts. Numbers start at 0 and should be dense,
	// because storage keeps an array of them. A number can be reused once it has been removed.
	Add(parts []value.Value) RowNumber
	// Remove removes rows, which are given in ascending order. Storage collects many rows for one
	// call, and no search has accepted them since before the call.
	Remove(rows []RowNumber)
	// Maintain does a few milliseconds of deferred work, such as linking or merging, and reports
	// whether more remains. A new index becomes public only when nothing remains.
	Maintain() (more bool)
	// Save writes the whole shadow, including its numbers and its deferred work. w is buffered.
	Save(w io.Writer) error

	// Memory returns the bytes in use, without the free space that later rows will reuse. It must
	// be cheap.
	Memory() int64
	// Backlog returns the number of rows that wait for Maintain, for progress reports. It must be
	// cheap.
	Backlog() int
	// Prepare validates and compiles the terms of a search, which all must hold. Its errors reach
	// the client. It returns nil if the shadow cannot narrow the search, and storage then scans.
	Prepare(terms []plan.SearchTerm) (Search, error)
}

// Ranking says in which order a Search returns rows.
type Ranking uint8

const (
	// Unranked searches return a superset of the matching rows, in ascending order of their numbers.
	Unranked Ranking = iota
	// Approximate searches return rows roughly in the order of the first sort key of the read.
	// Storage reads up to twice as many rows as it needs, and sorts them.
	Approximate
	// Exact searches return rows in exactly the order of the first sort key, and equal keys have
	// equal ranks. The rows that they never return tie for the last place.
	Exact
)

// Search is a prepared search, for use by one goroutine. It holds no lock between calls.
type Search interface {
	Ranking() Ranking
	// Find appends hits to dst. A ranked search appends the best w.Limit accepted rows, best first.
	// An unranked one appends the first w.Limit accepted rows from w.From on. Fewer hits mean that
	// the shadow can find no more. If storage needs more rows, it calls Find again, with a larger
	// limit and an Accept that rejects the earlier hits, or with a larger From.
	Find(ctx context.Context, dst []Hit, w Wanted) ([]Hit, error)
}

// Wanted selects the hits of one call of Find.
type Wanted struct {
	Limit int
	From  RowNumber
	// Accept reports whether a row is visible and still wanted. It takes a few nanoseconds, takes
	// no lock and can be called with any number, but only by the goroutine that called Find.
	Accept func(RowNumber) bool
}

// Hit is a row that a search has found.
type Hit struct {
	Row RowNumber
	// Rank is lower for better rows: a distance, or a negated score. Unranked searches leave it 0.
	Rank float64
	// Error is how far the Rank of an approximate search can plausibly be from the exact one. It is
	// infinite if that is unknown.
	Error float64
}

// Counter is an optional interface of a Search that answers plan.SearchCounts. The kind defines what
// the counters mean. Counters of disjoint sets of rows must add up to those of their union.
type Counter interface {
	// Counters returns how many counters there are for the prepared terms.
	Counters() int
	// Count adds the counts of the accepted rows in the shadow to counts.
	Count(ctx context.Context, counts []int64, accept func(RowNumber) bool) error
	// CountRow adds the counts of one row with these indexed values to counts.
	CountRow(counts []int64, parts []value.Value)
}

// ShadowedBy returns k as a Shadowed if index x has a shadow, and otherwise nil.
func ShadowedBy(k Kind, x *catalog.Index) Shadowed {
	if s, ok := k.(Shadowed); ok && s.HasShadow(x) {
		return s
	}
	return nil
}
