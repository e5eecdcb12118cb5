// Package ingest matches points, whose columns have the names that a client gave them, to a
// time-series collection.
//
// Bind resolves the names and converts the values. A row that does not fit is rejected with a
// reason, and never affects another row. If rows need a collection or columns that do not exist, the
// Binding supplies the DDL statement that creates them. The executor runs that statement as the
// client, binds the points again, and sends the remaining rows to the shards. This package itself
// checks no privileges and sends nothing.
package ingest

import (
	"cmp"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// Binding is a set of points that was matched to one version of a collection. It belongs to one
// goroutine.
type Binding struct {
	// Rows has every point at its original position, with the collection's column IDs and types.
	// Only the rows that Accepted returns are meaningful. Rows may share memory with the points.
	Rows series.Batch

	points *series.Points
	coll   *catalog.Collection
	// These have an element for each name of the points.
	columns  []*catalog.Column // nil if the collection has no such column
	badNames []*dberr.Error    // why no column can have that name

	reasons  []*dberr.Error // by row; nil until the first rejection
	rejected int
}

// noCollection stands for a collection that is yet to be created.
var noCollection = &catalog.Collection{
	Columns: []catalog.Column{{Name: timeColumn, Type: value.Of(value.Timestamptz), SeriesRole: catalog.TimeRole, State: catalog.Public}},
}

// Bind matches points to c, which is nil if the collection does not exist. It rejects the rows whose
// time is before oldest. Tags and fields without a column are left out of Rows, so the caller must
// either run DDL and bind again, or call RejectNewColumns.
func Bind(points *series.Points, c *catalog.Collection, oldest int64) *Binding {
	b := &Binding{
		Rows: series.Batch{Times: points.Times}, points: points, coll: cmp.Or(c, noCollection),
		columns: make([]*catalog.Column, len(points.Names)), badNames: make([]*dberr.Error, len(points.Names)),
	}
	byName := make(map[string]*catalog.Column, len(b.coll.Columns))
	for i := range b.coll.Columns {
		if col := &b.coll.Columns[i]; col.State == catalog.Public {
			byName[col.Name] = col
		}
	}
	for i, name := range points.Names {
		if b.columns[i] = byName[name]; b.columns[i] == nil {
			b.badNames[i] = checkName(name)
		}
	}
	for row, time := range points.Times {
		if time < oldest {
			b.rejectRow(row, errExpired)
		}
	}
	b.bindSeries()
	b.bindFields()
	return b
}

var (
	errExpired      = dberr.New(dberr.CheckViolation, "the point is older than the collection's retention policy allows")
	errTagsTooLarge = dberr.New(dberr.ProgramLimitExceeded, "the tags of the point take more than %d bytes", series.MaxTagsBytes)
)

// rejectRow rejects a row. A row keeps its first reason.
func (b *Binding) rejectRow(row int, reason *dberr.Error) {
	if b.reasons == nil {
		b.reasons = make([]*dberr.Error, b.points.Len())
	}
	if b.reasons[row] == nil {
		b.reasons[row] = reason
		b.rejected++
	}
}

// rejectSeries rejects the rows of each series that has a reason. seriesOf has each row's position
// in reasons.
func (b *Binding) rejectSeries(seriesOf []int32, reasons []*dberr.Error) {
	for row, at := range seriesOf {
		if reasons[at] != nil {
			b.rejectRow(row, reasons[at])
		}
	}
}

// RejectSeries rejects all rows of the series for which check returns a reason. It stops at the
// first error.
func (b *Binding) RejectSeries(check func(series.Tags) (reason *dberr.Error, err error)) (err error) {
	reasons := make([]*dberr.Error, len(b.Rows.Series))
	for at, tags := range b.Rows.Series {
		if reasons[at], err = check(tags); err != nil {
			return err
		}
	}
	b.rejectSeries(b.Rows.SeriesOf, reasons)
	return nil
}

// Reason returns why a row was rejected, or nil if it was not.
func (b *Binding) Reason(row int) *dberr.Error {
	if b.reasons == nil {
		return nil
	}
	return b.reasons[row]
}

// Rejected returns the number of rejected rows.
func (b *Binding) Rejected() int { return b.rejected }

// Accepted returns the rows that were not rejected, in ascending order.
func (b *Binding) Accepted() []int32 {
	rows := make([]int32, 0, b.points.Len()-b.rejected)
	for row := range b.points.Len() {
		if b.Reason(row) == nil {
			rows = append(rows, int32(row))
		}
	}
	return rows
}

// tag is a tag of a series whose name has been resolved.
type tag struct {
	column *catalog.Column
	value  string
}

// bindSeries fills in Rows.Series and Rows.SeriesOf. Series of the points that turn out to be equal
// become one.
func (b *Binding) bindSeries() {
	given := b.points.Series
	size := 0
	for _, tags := range given {
		size += len(tags)
	}
	encoded, ends, reasons := make([]byte, 0, size), make([]int, len(given)), make([]*dberr.Error, len(given))
	var tags []tag
	for at := range given {
		start := len(encoded)
		if tags, reasons[at] = b.resolveTags(tags[:0], given[at]); reasons[at] == nil {
			for _, t := range tags {
				encoded = series.AppendTag(encoded, t.column.ID, t.value)
			}
		}
		if len(encoded)-start > series.MaxTagsBytes {
			encoded, reasons[at] = encoded[:start], errTagsTooLarge
		}
		ends[at] = len(encoded)
	}
	b.rejectSeries(b.points.SeriesOf, reasons)

	all, start := series.Tags(encoded), 0
	positions, moved := make(map[series.Tags]int32, len(given)), make([]int32, len(given))
	b.Rows.Series = make([]series.Tags, 0, len(given))
	for at, end := range ends {
		position, seen := positions[all[start:end]]
		if !seen {
			position = int32(len(b.Rows.Series))
			positions[all[start:end]], b.Rows.Series = position, append(b.Rows.Series, all[start:end])
		}
		moved[at], start = position, end
	}
	b.Rows.SeriesOf = make([]int32, b.points.Len())
	for row, at := range b.points.SeriesOf {
		b.Rows.SeriesOf[row] = moved[at]
	}
}

// resolveTags appends the tags of a series that have a column, in the order of their column IDs.
func (b *Binding) resolveTags(dst []tag, given series.Tags) ([]tag, *dberr.Error) {
	ordered := true
	for name, text := range given.All() {
		col := b.columns[name]
		switch {
		case b.badNames[name] != nil:
			return dst, b.badNames[name]
		case col != nil && col.SeriesRole != catalog.TagRole:
			return dst, errRole(col, catalog.TagRole)
		}
		if err := value.CheckText(text); err != nil {
			return dst, errText(catalog.TagRole, b.points.Names[name], err)
		}
		if col != nil {
			ordered = ordered && (len(dst) == 0 || dst[len(dst)-1].column.ID < col.ID)
			dst = append(dst, tag{col, text})
		}
	}
	if ordered {
		return dst, nil
	}
	slices.SortFunc(dst, func(x, y tag) int { return cmp.Compare(x.column.ID, y.column.ID) })
	for i := 1; i < len(dst); i++ {
		if dst[i].column == dst[i-1].column {
			return dst, dberr.New(dberr.DuplicateColumn, "tag %q is specified more than once", dst[i].column.Name)
		}
	}
	return dst, nil
}

// bindFields fills in Rows.Columns and Rows.Fields.
func (b *Binding) bindFields() {
	for i, name := range b.points.Columns {
		given, col := &b.points.Fields[i], b.columns[name]
		if reason := b.checkField(name, given.Type); reason != nil {
			b.rejectValues(given, reason)
			continue
		}
		if given.Type.Kind == value.Text {
			b.checkTexts(given, b.points.Names[name])
		}
		if col == nil {
			continue
		}
		values := b.convertField(given, col)
		if at, repeated := slices.BinarySearch(b.Rows.Columns, col.ID); repeated {
			b.Rows.Fields[at] = coalesceVectors(&b.Rows.Fields[at], &values)
		} else {
			b.Rows.Columns, b.Rows.Fields = slices.Insert(b.Rows.Columns, at, col.ID), slices.Insert(b.Rows.Fields, at, values)
		}
	}
}

// checkField returns why no value of type t can be stored under a name, or nil.
func (b *Binding) checkField(name uint32, t value.Type) *dberr.Error {
	switch col := b.columns[name]; {
	case b.badNames[name] != nil:
		return b.badNames[name]
	case typeNames[t] == "":
		return dberr.New(dberr.FeatureNotSupported, "field %q has type %s, which ingestion does not support", b.points.Names[name], value.FormatType(t))
	case col != nil && col.SeriesRole != catalog.FieldRole:
		return errRole(col, catalog.FieldRole)
	}
	return nil
}

// rejectValues rejects the rows in which a field is not NULL.
func (b *Binding) rejectValues(field *value.Vec, reason *dberr.Error) {
	for row := range field.Len() {
		if !field.IsNull(row) {
			b.rejectRow(row, reason)
		}
	}
}

func (b *Binding) checkTexts(field *value.Vec, name string) {
	for row := range field.Len() {
		if err := value.CheckText(field.At(row).Str()); err != nil {
			b.rejectRow(row, errText(catalog.FieldRole, name, err))
		}
	}
}

// coalesceVectors returns the values of top, and those of bottom where top is NULL.
func coalesceVectors(bottom, top *value.Vec) value.Vec {
	out := value.NewVec(top.Type, top.Len())
	for row := range top.Len() {
		if top.IsNull(row) {
			out.Append(bottom.At(row))
		} else {
			out.Append(top.At(row))
		}
	}
	return out
}

var roleNames = map[catalog.SeriesRole]string{catalog.FieldRole: "field", catalog.TagRole: "tag", catalog.TimeRole: "time column"}

func errRole(col *catalog.Column, used catalog.SeriesRole) *dberr.Error {
	return dberr.New(dberr.DatatypeMismatch, "%q is written as a %s, but it is a %s", col.Name, roleNames[used], roleNames[col.SeriesRole])
}

func errText(role catalog.SeriesRole, name string, err error) *dberr.Error {
	return dberr.New(dberr.CodeOf(err), "%s %q: %s", roleNames[role], name, dberr.From(err).Message)
}
