package plan

import (
	"strings"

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
	// Ranked is set if the shadow ranks rows by the first sort key. Otherwise only its hits can pass Filter.
	Ranked bool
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

// AwaitShadow waits until the shadow of an index, on the process that leads the shard, has all
// stored rows and no deferred work. It fails if the shadow cannot be built. It returns one row with
// one boolean, which is false if the caller must ask again.
type AwaitShadow struct {
	Table Table
	Index catalog.ID
}

func (*AwaitShadow) Kind() Kind     { return KindAwaitShadow }
func (o *AwaitShadow) About() About { return About{Class: Maintains, Table: o.Table} }

// ReportShadows returns a ShadowReport for each shadow of the storage process that receives it. It
// concerns no shard.
type ReportShadows struct{}

func (*ReportShadows) Kind() Kind   { return KindReportShadows }
func (*ReportShadows) About() About { return About{Class: Reads, Open: true} }

// ShadowState says whether a shadow serves searches.
type ShadowState string

const (
	ShadowBuilding ShadowState = "building" // Searches wait for it, and scan if that takes long.
	ShadowReady    ShadowState = "ready"
	ShadowFailed   ShadowState = "failed" // Searches scan.
)

// ShadowReport describes the shadow of one index in one process.
type ShadowReport struct {
	Collection, Index catalog.ID
	State             ShadowState
	Rows, DeadRows    int64
	Backlog           int64 // rows that it has yet to add, link or merge
	Bytes             int64
	// These are the memory that all shadows of the process use, that they may use, and that is left for new rows.
	NodeBytes, NodeLimit, NodeRoom int64
}

func (r *ShadowReport) numbers() []*int64 {
	return []*int64{&r.Rows, &r.DeadRows, &r.Backlog, &r.Bytes, &r.NodeBytes, &r.NodeLimit, &r.NodeRoom}
}

// ShadowReportRows returns the result of ReportShadows.
func ShadowReportRows(reports []ShadowReport) *value.Batch {
	types := []value.Type{value.Of(value.Text)}
	for range 2 + len(new(ShadowReport).numbers()) {
		types = append(types, value.Of(value.Int8))
	}
	b := value.NewBatch(types, len(reports))
	for _, r := range reports {
		row := []value.Value{value.NewText(string(r.State)), value.NewInt(value.Int8, int64(r.Collection)), value.NewInt(value.Int8, int64(r.Index))}
		for _, n := range r.numbers() {
			row = append(row, value.NewInt(value.Int8, *n))
		}
		b.AppendRow(row)
	}
	return b
}

// AppendShadowReports decodes the result of ReportShadows.
func AppendShadowReports(reports []ShadowReport, b *value.Batch) []ShadowReport {
	for i := range b.N {
		row := b.Row(nil, i)
		r := ShadowReport{State: ShadowState(strings.Clone(row[0].Str())), Collection: catalog.ID(row[1].Int()), Index: catalog.ID(row[2].Int())}
		for j, n := range r.numbers() {
			*n = row[3+j].Int()
		}
		reports = append(reports, r)
	}
	return reports
}
