package scan

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// role says where the values of a column come from.
type role uint8

const (
	fieldRole role = iota
	timeRole       // the time as a SQL timestamp
	nanosRole      // the time in nanoseconds, for a Source that gives it the type int8
	tagRole
	idRole // the series ID, which a Source lists as catalog.RowID
)

type column struct {
	id    uint32
	role  role
	field int // the position in layout.fields
}

// layout maps the columns of a Source to what the store returns.
type layout struct {
	columns []column
	types   []value.Type
	fields  []store.Field
}

func newLayout(desc *catalog.Collection, src *plan.Source) (*layout, error) {
	if len(src.Columns) != len(src.Types) {
		return nil, dberr.New(dberr.Internal, "scan has %d columns and %d types", len(src.Columns), len(src.Types))
	}
	l := &layout{types: src.Types, columns: make([]column, len(src.Columns))}
	for i, id := range src.Columns {
		c, kind, want := column{id: id}, src.Types[i].Kind, value.Int8
		at := slices.IndexFunc(desc.Columns, func(c catalog.Column) bool { return c.ID == id })
		switch {
		case i > 0 && id <= src.Columns[i-1]:
			return nil, dberr.New(dberr.Internal, "the columns of a scan are out of order")
		case id == catalog.RowID:
			c.role = idRole
		case at < 0:
			return nil, dberr.New(dberr.Internal, "collection %q has no column %d", desc.Name, id)
		case desc.Columns[at].SeriesRole == catalog.TimeRole && kind == value.Int8:
			c.role = nanosRole
		case desc.Columns[at].SeriesRole == catalog.TimeRole:
			c.role, want = timeRole, desc.Columns[at].Type.Kind
		case desc.Columns[at].SeriesRole == catalog.TagRole:
			c.role, want = tagRole, desc.Columns[at].Type.Kind
		default:
			c.field, want = len(l.fields), desc.Columns[at].Type.Kind
			l.fields = append(l.fields, store.Field{Column: id, Class: codec.ClassOf(want)})
		}
		if kind != want {
			return nil, dberr.New(dberr.Internal, "column %d of collection %q is read as %s, but is %s", id, desc.Name, kind, want)
		}
		l.columns[i] = c
	}
	return l, nil
}

// bindRates returns the calls with the series ID as the third argument of each rate. If there
// is such a call, it adds that column to the layout.
func (l *layout) bindRates(calls []expr.AggCall) []expr.AggCall {
	calls = slices.Clone(calls)
	id := &expr.Column{Index: len(l.columns), Typ: value.Of(value.Int8)}
	for i := range calls {
		if !expr.IsRate(&calls[i]) {
			continue
		}
		calls[i].Args = append(slices.Clip(calls[i].Args), id)
		if len(l.columns) == id.Index {
			l.columns, l.types = append(l.columns, column{role: idRole}), append(slices.Clip(l.types), id.Typ)
		}
	}
	return calls
}

// readsOnlySeries reports whether an expression reads only tags and the series ID.
func (l *layout) readsOnlySeries(e expr.Expr) bool {
	only := true
	expr.Columns(e, func(c *expr.Column) {
		only = only && (l.hasRole(c, tagRole) || l.hasRole(c, idRole))
	})
	return only
}

// hasRole reports whether an expression is just a column with the given role.
func (l *layout) hasRole(e expr.Expr, r role) bool {
	c, ok := e.(*expr.Column)
	return ok && uint(c.Index) < uint(len(l.columns)) && l.columns[c.Index].role == r
}

// seriesValue returns the value of column i, which is a tag or the series ID.
func (l *layout) seriesValue(i int, s Series) value.Value {
	if l.columns[i].role == idRole {
		return value.NewInt(value.Int8, int64(s.ID))
	}
	if text, ok := s.Tags.Get(l.columns[i].id); ok {
		return value.NewString(l.types[i].Kind, text)
	}
	return value.Value{}
}

// decodedSegment holds the times and the fields of a segment.
type decodedSegment struct {
	series Series
	times  []int64 // nil if the layout has no time column
	fields []codec.Column
}

func (l *layout) decode(d *decodedSegment, segment *store.Segment, s Series) (err error) {
	d.series, d.times, d.fields = s, nil, codec.Resize(d.fields, len(l.fields))
	for _, c := range l.columns {
		switch c.role {
		case fieldRole:
			d.fields[c.field], err = segment.Column(c.field)
		case timeRole, nanosRole:
			d.times, err = segment.Times()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendRows appends the rows [from, to) of a segment to a batch.
func (l *layout) appendRows(b *value.Batch, d *decodedSegment, from, to int) {
	for i, c := range l.columns {
		vec, kind := &b.Cols[i], l.types[i].Kind
		switch c.role {
		case fieldRole:
			for row := from; row < to; row++ {
				vec.Append(d.fields[c.field].Value(row, kind))
			}
		case timeRole:
			for _, time := range d.times[from:to] {
				vec.Append(value.NewInt(kind, series.ToSQL(time)))
			}
		case nanosRole:
			for _, time := range d.times[from:to] {
				vec.Append(value.NewInt(kind, time))
			}
		default:
			v := l.seriesValue(i, d.series)
			for range to - from {
				vec.Append(v)
			}
		}
	}
	b.N += to - from
}
