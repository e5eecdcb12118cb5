package stats

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func number(n int) value.Value { return value.NewInt(value.Int8, int64(n)) }

// orders returns the decoded summaries of four shards. The columns are a key, a customer with three
// orders, the customer's region, a skewed state, and a long note that is mostly NULL.
func orders(t testing.TB, rows int) (shards []*Summary) {
	table := &catalog.Collection{PrimaryKey: []uint32{1}, Indexes: []catalog.Index{
		{ID: 9, Parts: []catalog.IndexPart{{Column: 3}, {Column: 2}, {}}},
	}}
	for i, k := range []value.Kind{value.Int8, value.Int8, value.Int8, value.Text, value.Text} {
		table.Columns = append(table.Columns, catalog.Column{ID: uint32(i + 1), Type: value.Of(k)})
	}
	for shard := range 4 {
		c := NewCollector(table, 1024, rand.New(rand.NewPCG(uint64(shard), 0)))
		c.Stretch(1)
		for i := shard; i < rows; i += 4 {
			state, note := "done", value.Value{}
			if i%5 == 0 {
				state, note = fmt.Sprint("open ", i%2500), value.NewText(fmt.Sprint(i, strings.Repeat("é", 100)))
			}
			c.Add([]value.Value{number(i), number(i / 3), number(i / 3 % 10), value.NewText(state), note}, 50)
		}
		s, err := Decode(c.Summary().Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		shards = append(shards, s)
	}
	return shards
}

func TestFigures(t *testing.T) {
	shards := orders(t, 30_000)
	all, half, small := Merge(shards, 1), Merge(shards[:2], 0.5), Merge(orders(t, 12), 1)
	for _, c := range []struct {
		name           string
		got, want, off float64
	}{
		{"rows", all.Rows, 30_000, 0},
		{"bytes", all.Bytes, 1_500_000, 0},
		{"keys", all.Distinct(0, 1), 30_000, 0},
		{"customers", all.Column(2).Distinct, 10_000, 0.15},
		{"regions", all.Distinct(9, 1), 10, 0},
		{"columns that depend on each other", all.Distinct(9, 2), 10_000, 0.15},
		{"an expression", all.Distinct(9, 3), 0, 0},
		{"NULLs", all.Column(5).Nulls, 0.8, 0},
		{"one key", all.Column(1).Equal(number(7)), 1.0 / 30_000, 0},
		{"a common value", all.Column(4).Equal(value.NewString(value.Varchar, "done")), 0.8, 0.05},
		{"a rare value", all.Column(4).Equal(value.NewText("open 5")), 0.0004, 0.2},
		{"a value that is not there", all.Column(3).Equal(number(10)), 1.0 / 30_000, 0},
		{"a range", all.Column(1).Below(value.NewInt(value.Int4, 9000)), 0.3, 0.1},
		{"a narrow range", all.Column(1).Below(number(9030)) - all.Column(1).Below(number(9000)), 0.001, 0.5},
		{"beyond the last key", 1 - all.Column(1).Below(number(40_000)), 1.0 / 256, 0},
		{"a range without NULLs", all.Column(5).Below(value.NewText("z")), 0.2, 0.01},
		{"a value of another type", all.Column(1).Below(value.NewText("z")), 0.5, 0},
		{"rows, by half the shards", half.Rows, 30_000, 0},
		{"keys, by half the shards", half.Column(1).Distinct, 30_000, 0},
		{"regions, by half the shards", half.Column(3).Distinct, 10, 0},
		{"a value of a small table", small.Column(2).Equal(number(1)), 0.25, 0},
		{"a range of a small table", small.Column(1).Below(number(3)), 0.25, 0},
		{"an empty table", Merge(orders(t, 0), 1).Rows, 0, 0},
	} {
		if !(math.Abs(c.got-c.want) <= c.want*(c.off+1e-9)) {
			t.Errorf("%s: got %v, want %v", c.name, c.got, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	whole := orders(f, 8)[0].Append(nil)
	for n := 0; n < len(whole); n += 17 {
		f.Add(whole[:len(whole)-n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b)
		if err != nil {
			return
		}
		if len(b) < len(whole) && bytes.HasPrefix(whole, b) {
			t.Fatal("a truncated summary was accepted")
		}
		for _, c := range Merge([]*Summary{s}, 1).columns {
			if math.IsNaN(c.Equal(number(1)) + c.Below(number(1))) {
				t.Fatal("a share is NaN")
			}
		}
	})
}
