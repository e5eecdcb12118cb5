package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
)

// Ingest writes rows to a time-series collection. Affected is the number of rows stored.
//
// If the batch would create more series than the collection allows, the operation fails and
// stores nothing. With Partial it stores the rows of all other series instead, and returns
// one row for each refused series: its Tags (bytea) and the reason (text).
type Ingest struct {
	Table   Table
	Rows    *series.Batch
	Partial bool
}

// SeriesSelection chooses rows of a time-series collection by their tags and their time.
// Its expressions refer to the columns of the operation's Source, and only to tags.
type SeriesSelection struct {
	// Policy is the row policy, and Tags is the statement's condition. Either may be nil. The
	// shard evaluates each once per series, and evaluates Tags only for a series that passed Policy,
	// so that an error in Tags cannot reveal a hidden series.
	Policy, Tags expr.Expr
	// From and To are the range [From, To), in nanoseconds since the Unix epoch.
	From, To int64
}

// SeriesScan reads the selected rows, in no particular order, and then applies Source to them.
type SeriesScan struct {
	Source Source
	SeriesSelection
	// CountBlocks appends a batch without columns to the result, and then one row with three
	// int8 values for EXPLAIN ANALYZE: the blocks decoded, the blocks answered from their
	// headers, and the blocks skipped.
	CountBlocks bool
}

// SeriesDelete deletes the selected rows that were written before it. Of Source it uses only
// Table, Columns and Types. Affected is the number of rows deleted.
//
// With Expire it enforces retention: it drops the whole slices that end at or before To, ignores
// the rest of the selection, and does not count rows.
type SeriesDelete struct {
	Source Source
	SeriesSelection
	Expire bool
}

func (*Ingest) Kind() Kind       { return KindIngest }
func (*SeriesScan) Kind() Kind   { return KindSeriesScan }
func (*SeriesDelete) Kind() Kind { return KindSeriesDelete }

func (o *Ingest) About() About {
	return About{Class: Writes, Table: o.Table, RequiresAny: catalog.InsertPrivilege, Engine: catalog.TimeSeries}
}

func (o *SeriesScan) About() About {
	return About{Class: Reads, Table: o.Source.Table, RequiresAny: toRead, Engine: catalog.TimeSeries, AtLeader: true}
}

func (o *SeriesDelete) About() About {
	return About{Class: Removes, Table: o.Source.Table, RequiresAny: catalog.DeletePrivilege | catalog.TruncatePrivilege, Engine: catalog.TimeSeries}
}

// Items returns the series of the batch, because all rows of a series belong to one vshard.
func (o *Ingest) Items() Items {
	return &ingestedSeries{o, o.Rows.Bytes() / max(1, len(o.Rows.Series))}
}

func (o *Ingest) Only(is []int) Op { c := *o; c.Rows = o.Rows.SelectSeries(is); return &c }

// ingestedSeries reports the same average size for every series of a batch.
type ingestedSeries struct {
	op   *Ingest
	size int
}

func (s *ingestedSeries) Len() int { return len(s.op.Rows.Series) }

func (s *ingestedSeries) At(i int) (uint16, int) {
	return catalog.SeriesVShard(s.op.Table.ID, s.op.Rows.Series[i]), s.size
}
