package exec

import (
	"cmp"
	"strings"

	"nodedb.internal/services/sql/value"
)

// rowOrder returns a function that compares two rows of key columns as compareKeys does. It examines
// the type and the NULLs of each column once, instead of in every comparison.
func rowOrder(keys []Key, columns *value.Batch) func(i, j int32) int {
	order := func(_, _ int32) int { return 0 }
	for k := len(keys) - 1; k >= 0; k-- {
		order = keys[k].orderBefore(&columns.Cols[k], order)
	}
	return order
}

// orderBefore returns a function that compares two rows by the values of k in v, and by next if those are equal.
func (k *Key) orderBefore(v *value.Vec, next func(i, j int32) int) func(i, j int32) int {
	sign := 1
	if k.Desc {
		sign = -1
	}
	if !v.MayHaveNulls() {
		switch k.Type.Kind {
		case value.Int2, value.Int4, value.Int8, value.Date, value.Timestamp, value.Timestamptz, value.Time, value.Bool:
			numbers := v.Fixed()
			return func(i, j int32) int {
				if x, y := numbers[i], numbers[j]; x != y {
					return sign * cmp.Compare(x, y)
				}
				return next(i, j)
			}
		case value.Text, value.Varchar:
			return func(i, j int32) int {
				if c := strings.Compare(v.Text(int(i)), v.Text(int(j))); c != 0 {
					return sign * c
				}
				return next(i, j)
			}
		}
	}
	return func(i, j int32) int {
		if c := k.compare(v, int(i), v, int(j)); c != 0 {
			return c
		}
		return next(i, j)
	}
}

// mergeSort sorts rows and keeps the order of equal ones. The scratch space must be half as long as rows.
// With it the sort needs far fewer comparisons and moves than slices.SortStableFunc, which works in place.
func mergeSort(rows, scratch []int32, order func(i, j int32) int) {
	if len(rows) < 2 {
		return
	}
	middle := len(rows) / 2
	mergeSort(rows[:middle], scratch, order)
	mergeSort(rows[middle:], scratch, order)
	if order(rows[middle-1], rows[middle]) <= 0 {
		return
	}
	left, right, merged := append(scratch[:0], rows[:middle]...), rows[middle:], rows[:0]
	for len(left) > 0 && len(right) > 0 {
		if order(left[0], right[0]) <= 0 {
			merged, left = append(merged, left[0]), left[1:]
		} else {
			merged, right = append(merged, right[0]), right[1:]
		}
	}
	copy(rows[len(merged):], left) // The remaining rows of right are already in place.
}
