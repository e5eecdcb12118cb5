package exec

import (
	"math/rand/v2"
	"slices"
	"testing"

	"nodedb.internal/services/sql/value"
)

func TestMergeSortAgreesWithStableSort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	choices := [][]value.Value{
		{value.NewInt(value.Int8, -1<<63), value.NewInt(value.Int8, 0), value.NewInt(value.Int8, 1<<63-1)},
		{value.NewText(""), value.NewText("a"), value.NewText("ab"), value.NewText("é")},
		{value.NewFloat(value.Float8, -2), value.NewFloat(value.Float8, -1), value.NewFloat(value.Float8, 1)},
	}
	for rows := range 200 {
		keys, columns := make([]Key, 1+random.IntN(3)), value.Batch{N: rows}
		for k := range keys {
			values := choices[random.IntN(len(choices))]
			keys[k] = Key{Compiled{Type: value.Of(values[0].Kind())}, random.IntN(2) == 0, random.IntN(2) == 0}
			if random.IntN(3) == 0 {
				values = append(slices.Clip(values), value.Value{})
			}
			column := value.NewVec(keys[k].Type, rows)
			for range rows {
				column.Append(values[random.IntN(len(values))])
			}
			columns.Cols = append(columns.Cols, column)
		}
		var got []int32
		for row := range int32(rows) {
			got = append(got, row)
		}
		want := slices.Clone(got)
		slices.SortStableFunc(want, func(i, j int32) int { return compareKeys(keys, &columns, int(i), &columns, int(j)) })
		if mergeSort(got, make([]int32, rows/2), rowOrder(keys, &columns)); !slices.Equal(got, want) {
			t.Fatalf("%d rows are ordered as %v, want %v", rows, got, want)
		}
	}
}
