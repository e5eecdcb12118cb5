package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// PointGet reads rows by primary key. Keys are encoded primary keys, which must all belong to this
// shard. Rows are returned in the order of Keys, and missing rows are skipped.
type PointGet struct {
	Source Source
	Keys   Keys
}

// Key is an encoded primary key and the vshard that its partition key hashes to.
type Key struct {
	VShard uint16
	Key    []byte
}

// Row is a row to write. It consists of the key and a tuple, encoded by value.AppendTuple, of all
// columns that are not NULL, including the key columns.
type Row struct {
	VShard uint16
	Key    []byte
	Tuple  []byte
}

// PointInsert inserts one row. If the key already exists, it fails with UniqueViolation, unless
// Conflict specifies another action.
type PointInsert struct{ Write }

// PointUpsert writes one row, replacing any row with the same key.
type PointUpsert struct{ Write }

// BatchInsert inserts several rows into one shard.
type BatchInsert struct{ Write }

// Write holds the fields that all insert operations share.
type Write struct {
	Table    Table
	Rows     Rows
	Conflict *Conflict
	// Overwrite replaces existing rows (UPSERT).
	Overwrite bool
	Returning *Returning
}

// Conflict is an ON CONFLICT clause on the primary key. Without Set, it means DO NOTHING. With an
// Arbiter, the key of the single written row identifies the row that conflicted in that unique
// index. If that row is gone or its unique key has changed, nothing is done and Affected is -1.
//
// Expressions see the existing row's Columns, followed by the proposed row's (EXCLUDED) Columns.
type Conflict struct {
	Columns []uint32
	Set     []Assign
	Where   expr.Expr
	Checks  []RowCheck
	Arbiter catalog.ID
}

// Assign sets a column that is not part of the key.
type Assign struct {
	Column uint32
	Value  expr.Expr
}

// RowCheck is a constraint on a new row: either Expr must not be false, or the column NotNull must
// not be NULL. Expr is evaluated over the operation's Columns, with the values of the new row.
type RowCheck struct {
	Name    string
	Expr    expr.Expr // nil for a NotNull check
	NotNull uint32
}

// Returning projects the rows that an operation wrote. Deleted rows are returned with their old
// values.
type Returning struct {
	Columns []uint32
	Project []expr.Expr
}

// These operations read the rows of a collection in one shard. Scan reads all rows. RangeScan reads
// the rows whose primary key is in Span. IndexLookup reads the rows whose index entries are in
// Span, in index order.
type (
	Scan      struct{ Source Source }
	RangeScan struct {
		Source  Source
		Span    Span
		Reverse bool
	}
	IndexLookup struct {
		Source  Source
		Index   catalog.ID
		Span    Span
		Reverse bool
	}
)

// Expand reads the rows in several spans of an index, in index order, or in reverse order if
// Reverse is set. Source applies to the combined rows of all spans.
type Expand struct {
	Source  Source
	Index   catalog.ID // 0 means the primary key
	Spans   []Span     // ascending and disjoint; an empty list matches no rows
	Reverse bool
	Top     int64      // maximum rows per span after filtering; 0 means all
	Groups  [][]uint32 // as in Access; Reverse and Top do not apply then
}

// Update holds the fields that all update operations share. Set is evaluated over Source.Columns, and
// applied to the rows of Source that pass its filter.
type Update struct {
	Source    Source
	Set       []Assign
	Checks    []RowCheck
	Returning *Returning
}

// PointUpdate updates rows by key. BulkUpdate updates the rows that a full scan, a key range or an
// index span finds.
type (
	PointUpdate struct {
		Update
		Keys Keys
	}
	BulkUpdate struct {
		Update
		Access Access
	}
)

// PointDelete deletes rows by key. BulkDelete deletes the rows that Access finds and that pass the
// filter.
type (
	PointDelete struct {
		Source    Source
		Keys      Keys
		Returning *Returning
	}
	BulkDelete struct {
		Source    Source
		Access    Access
		Returning *Returning
	}
)

// Access says how a bulk write finds its rows: by an index's span, or by a span
// of the primary key. The zero Access is all rows.
type Access struct {
	Index catalog.ID // 0 means the primary key
	Span  Span
	// Spans is used instead of Span if it is not empty. The spans are ascending and do not overlap.
	Spans []Span
	// Groups is set for an inverted index (see kind.Inverted). Each of Spans then holds the entries of
	// one item, which is its lower bound, and each group lists positions in Spans. The access finds
	// the rows that have an item of every group, once each and in no particular order.
	Groups [][]uint32
}

// Truncate removes all rows and index entries of the collection in this shard. For a collection in
// state catalog.Building, it does so only once per version, and that version becomes the minimum
// schema version.
type Truncate struct{ Table Table }

// BackfillIndex adds index entries for at most Rows existing rows, starting after the key After. It
// returns one row: the key after which to continue (bytea, NULL at the end) and the number of rows
// read (int8).
type BackfillIndex struct {
	Table Table
	Index catalog.ID
	After []byte
	Rows  int64
}

// DropIndex removes all entries of an index in this shard.
type DropIndex struct {
	Collection catalog.ID
	Index      catalog.ID
}

func (*PointGet) Kind() Kind      { return KindPointGet }
func (*PointInsert) Kind() Kind   { return KindPointInsert }
func (*PointUpsert) Kind() Kind   { return KindPointUpsert }
func (*BatchInsert) Kind() Kind   { return KindBatchInsert }
func (*Scan) Kind() Kind          { return KindScan }
func (*RangeScan) Kind() Kind     { return KindRangeScan }
func (*IndexLookup) Kind() Kind   { return KindIndexLookup }
func (*Expand) Kind() Kind        { return KindExpand }
func (*PointUpdate) Kind() Kind   { return KindPointUpdate }
func (*BulkUpdate) Kind() Kind    { return KindBulkUpdate }
func (*PointDelete) Kind() Kind   { return KindPointDelete }
func (*BulkDelete) Kind() Kind    { return KindBulkDelete }
func (*Truncate) Kind() Kind      { return KindTruncate }
func (*BackfillIndex) Kind() Kind { return KindBackfillIndex }
func (*DropIndex) Kind() Kind     { return KindDropIndex }

func (o *PointGet) About() About {
	a := o.Source.aboutRead().withKeys(o.Keys)
	a.Few = len(o.Keys) <= 1024
	return a
}
func (o *Scan) About() About { return o.Source.aboutRead().withScan(Access{}) }
func (o *RangeScan) About() About {
	a := o.Source.aboutRead().withScan(Access{Span: o.Span})
	a.Reverse = o.Reverse
	return a
}
func (o *IndexLookup) About() About {
	a := o.Source.aboutRead().withScan(Access{Index: o.Index, Span: o.Span})
	a.Reverse = o.Reverse
	return a
}
func (o *Expand) About() About {
	a := o.Source.aboutRead().withScan(Access{Index: o.Index, Spans: o.Spans, Groups: o.Groups})
	if len(o.Spans) == 0 {
		a.Access.Span = Span{Lower: []byte{0}, Upper: []byte{0}} // an empty span, because the zero Span covers all keys
	}
	a.Reverse, a.Top = o.Reverse, o.Top
	return a
}
func (o *PointInsert) About() About { return o.Write.about() }
func (o *PointUpsert) About() About { return o.Write.about() }
func (o *BatchInsert) About() About { return o.Write.about() }
func (o *PointUpdate) About() About { return o.Update.about().withKeys(o.Keys) }
func (o *BulkUpdate) About() About  { return o.Update.about().withScan(o.Access) }
func (o *PointDelete) About() About {
	return About{Class: Removes, Table: o.Source.Table, RequiresAny: toDelete, Source: &o.Source, Returning: o.Returning}.withKeys(o.Keys)
}
func (o *BulkDelete) About() About {
	return About{Class: Removes, Table: o.Source.Table, RequiresAny: toDelete, Source: &o.Source, Returning: o.Returning}.withScan(o.Access)
}
func (o *Truncate) About() About {
	return About{Class: Removes, Table: o.Table, RequiresAny: catalog.TruncatePrivilege, Source: &Source{Table: o.Table}}.withScan(Access{})
}
func (o *BackfillIndex) About() About {
	return About{Class: Maintains, Table: o.Table}.withScan(accessAfter(o.After))
}
func (o *DropIndex) About() About { return About{Class: Maintains} }

func (o *PointGet) Items() Items    { return &o.Keys }
func (o *PointUpdate) Items() Items { return &o.Keys }
func (o *PointDelete) Items() Items { return &o.Keys }
func (w *Write) Items() Items       { return &w.Rows }

func (o *PointGet) Only(is []int) Op    { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }
func (o *PointUpdate) Only(is []int) Op { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }
func (o *PointDelete) Only(is []int) Op { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }
func (o *PointInsert) Only(is []int) Op { c := *o; c.Rows = selectIndexes(o.Rows, is); return &c }
func (o *PointUpsert) Only(is []int) Op { c := *o; c.Rows = selectIndexes(o.Rows, is); return &c }
func (o *BatchInsert) Only(is []int) Op { c := *o; c.Rows = selectIndexes(o.Rows, is); return &c }
