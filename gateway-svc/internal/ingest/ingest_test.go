package ingest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

func float(f float64) value.Value { return value.NewFloat(value.Float8, f) }
func integer(n int64) value.Value { return value.NewInt(value.Int8, n) }

// point is a row of a test. Its tags are pairs of name and value.
type point struct {
	tags   []string
	fields map[string]value.Value
}

// pointsOf returns points whose times are their positions. Every row has names and a series of its own.
func pointsOf(rows ...point) *series.Points {
	p := &series.Points{}
	for row, r := range rows {
		var tags []byte
		for pair := range slices.Chunk(r.tags, 2) {
			tags, p.Names = series.AppendTag(tags, uint32(len(p.Names)), pair[1]), append(p.Names, pair[0])
		}
		p.Series, p.SeriesOf, p.Times = append(p.Series, series.Tags(tags)), append(p.SeriesOf, int32(row)), append(p.Times, int64(row))
		for name, v := range r.fields {
			field := value.NewVec(v.Type(), len(rows))
			for i := range rows {
				field.Append(map[bool]value.Value{true: v}[i == row])
			}
			p.Columns, p.Fields, p.Names = append(p.Columns, uint32(len(p.Names))), append(p.Fields, field), append(p.Names, name)
		}
	}
	return p
}

func field(name string, v value.Value) point { return point{fields: map[string]value.Value{name: v}} }

func cpu() *catalog.Collection {
	text := value.Of(value.Text)
	return &catalog.Collection{Schema: "s", Name: "cpu", Columns: []catalog.Column{
		{ID: 1, Name: "time", Type: value.Of(value.Timestamptz), SeriesRole: catalog.TimeRole, State: catalog.Public},
		{ID: 2, Name: "host", Type: text, SeriesRole: catalog.TagRole, State: catalog.Public},
		{ID: 3, Name: "rack", Type: text, SeriesRole: catalog.TagRole, State: catalog.Public},
		{ID: 4, Name: "usage", Type: value.Of(value.Float8), State: catalog.Public},
		{ID: 5, Name: "note", Type: text, State: catalog.Public},
	}}
}

func TestOnlyExactConversionsSucceed(t *testing.T) {
	for _, c := range []struct {
		from value.Value
		to   value.Kind
		want string // empty if it is not exact
	}{
		{integer(1), value.Float8, "1"}, {integer(1 << 53), value.Float8, "9.007199254740992e+15"},
		{integer(1<<53 + 1), value.Float8, ""}, {integer(math.MaxInt64), value.Float8, ""},
		{integer(1<<24 + 1), value.Float4, ""}, {integer(-32768), value.Int2, "-32768"}, {integer(32768), value.Int2, ""},
		{integer(1 << 31), value.Int4, ""}, {integer(1), value.Bool, ""}, {integer(1), value.Text, ""}, {integer(1), value.Timestamptz, ""},
		{float(2), value.Int8, "2"}, {float(2.5), value.Int8, ""}, {float(1 << 63), value.Int8, ""}, {float(70000), value.Int2, ""},
		{float(math.NaN()), value.Int8, ""}, {float(math.Inf(1)), value.Int8, ""},
		{float(0.1), value.Float4, "0.1"}, {float(0.123456789), value.Float4, ""}, {float(1e300), value.Float4, ""}, {float(1e-300), value.Float4, ""},
		{value.NewText("1"), value.Int8, ""}, {value.NewBool(true), value.Int8, ""},
	} {
		got := ""
		if v, exact := convertNumber(c.from, c.to); exact {
			got = value.TextOf(v, &value.Env{ExtraFloatDigits: 1})
		}
		if got != c.want {
			t.Errorf("%s as %s: got %q, want %q", value.TextOf(c.from, nil), value.FormatType(value.Of(c.to)), got, c.want)
		}
	}
}

func TestABadRowCostsNoOtherRow(t *testing.T) {
	usage := map[string]value.Value{"usage": float(1)}
	for name, c := range map[string]struct {
		bad  point
		want dberr.Code
	}{
		"text in a float field":  {field("usage", value.NewText("high")), dberr.DatatypeMismatch},
		"tag written as a field": {field("host", value.NewText("a")), dberr.DatatypeMismatch},
		"field written as a tag": {point{[]string{"note", "a"}, usage}, dberr.DatatypeMismatch},
		"field named time":       {field("time", integer(1)), dberr.DatatypeMismatch},
		"system column":          {field("xmin", float(1)), dberr.ReservedName},
		"empty name":             {field("", float(1)), dberr.InvalidName},
		"long name":              {field(strings.Repeat("n", 64), float(1)), dberr.NameTooLong},
		"zero byte in a field":   {field("note", value.NewText("a\x00")), dberr.CharacterNotInRepertoire},
		"bad UTF-8 in a new tag": {point{[]string{"zone", "\xff"}, usage}, dberr.CharacterNotInRepertoire},
		"repeated tag":           {point{[]string{"host", "a", "host", "b"}, usage}, dberr.DuplicateColumn},
	} {
		b := Bind(pointsOf(field("usage", integer(7)), c.bad, field("usage", float(0.5))), cpu(), math.MinInt64)
		if ddl := b.DDL("", ""); ddl != "" || !slices.Equal(b.Accepted(), []int32{0, 2}) || b.Reason(1).Code != c.want {
			t.Errorf("%s: accepted %v, reason %v, DDL %q", name, b.Accepted(), b.Reason(1), ddl)
		}
		rows := b.Rows.SelectRows(b.Accepted())
		if values := &rows.Fields[slices.Index(rows.Columns, 4)]; values.At(0).Float() != 7 || values.At(1).Float() != 0.5 {
			t.Errorf("%s: the values are %v and %v", name, values.At(0), values.At(1))
		}
	}
}

func TestTheOrderOfTagsDoesNotMatter(t *testing.T) {
	b := Bind(pointsOf(point{tags: []string{"rack", "r", "host", "h"}}, point{tags: []string{"host", "h", "rack", "r"}}), cpu(), 1)
	want := series.Tags(series.AppendTag(series.AppendTag(nil, 2, "h"), 3, "r"))
	if !slices.Equal(b.Rows.Series, []series.Tags{want}) || !slices.Equal(b.Accepted(), []int32{1}) {
		t.Errorf("got the series %q and the rows %v", b.Rows.Series, b.Accepted())
	}
}

func TestTheFirstRowDecidesANewColumn(t *testing.T) {
	points := pointsOf(
		point{[]string{"Zone", "z"}, map[string]value.Value{"n": integer(1)}},
		field("n", float(2)),
		point{[]string{"unused", "u"}, map[string]value.Value{"n": float(2.5)}},
		field("Zone", float(1)),
	)
	for c, want := range map[*catalog.Collection]string{
		nil:   `CREATE TIMESERIES IF NOT EXISTS s.cpu ("time" timestamptz, "Zone" text TAG, n int8)`,
		cpu(): `ALTER TABLE s.cpu ADD COLUMN IF NOT EXISTS "Zone" text TAG, ADD COLUMN IF NOT EXISTS n int8`,
	} {
		b := Bind(points, c, math.MinInt64)
		if got := b.DDL("s", "cpu"); got != want || !slices.Equal(b.Accepted(), []int32{0, 1}) {
			t.Errorf("got %s and the rows %v, want %s", got, b.Accepted(), want)
		}
	}
}

func TestARowBeyondTheColumnLimitAddsNoColumn(t *testing.T) {
	wide := point{fields: map[string]value.Value{}}
	for i := range catalog.MaxSeriesColumns {
		wide.fields[fmt.Sprint("f", i)] = float(1)
	}
	b := Bind(pointsOf(wide, field("n", float(1))), cpu(), math.MinInt64)
	if got := b.DDL("", ""); got != "ALTER TABLE s.cpu ADD COLUMN IF NOT EXISTS n float8" || b.Reason(0) != errTooManyColumns {
		t.Errorf("got %.200s and the reason %v", got, b.Reason(0))
	}
}

// BenchmarkBind binds 5,000 rows of 100 series, with 10 tags and 10 fields.
func BenchmarkBind(b *testing.B) {
	const rows, hosts, columns = 5000, 100, 10
	c, p := &catalog.Collection{}, &series.Points{}
	for i := range uint32(2 * columns) {
		col := catalog.Column{ID: i + 1, Name: fmt.Sprint("c", i), Type: value.Of(value.Text), SeriesRole: catalog.TagRole, State: catalog.Public}
		if i >= columns {
			col.Type, col.SeriesRole = value.Of(value.Float8), catalog.FieldRole
			p.Columns, p.Fields = append(p.Columns, i), append(p.Fields, value.NewVec(col.Type, rows))
		}
		c.Columns, p.Names = append(c.Columns, col), append(p.Names, col.Name)
	}
	for host := range hosts {
		var tags []byte
		for i := range uint32(columns) {
			tags = series.AppendTag(tags, i, fmt.Sprint("value_", host))
		}
		p.Series = append(p.Series, series.Tags(tags))
	}
	for row := range rows {
		p.SeriesOf, p.Times = append(p.SeriesOf, int32(row%hosts)), append(p.Times, int64(row))
		for i := range p.Fields {
			p.Fields[i].Append(float(1))
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		if bound := Bind(p, c, math.MinInt64); bound.DDL("", "") != "" || len(bound.Accepted()) != rows {
			b.Fatal("rows were rejected")
		}
	}
}
