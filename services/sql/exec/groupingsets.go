package exec

import "nodedb.internal/services/sql/value"

// GroupingSet is one of several ways in which an Aggregate groups the same rows: the places,
// ascending, of the grouping values that it does without. Its groups have NULL there, and its
// number, from 1, as their last value, an int4.
type GroupingSet []int

// totals makes the groups of the sets that group by nothing: they are there without any row.
func (a *Aggregate) totals() error {
	for n, set := range a.Sets {
		if len(set) == len(a.groupBy)-1 {
			if _, err := a.groupIn(n, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// groupIn returns the group that a row of a.keys has in a set.
func (a *Aggregate) groupIn(set, row int) (int, error) {
	a.key.Reset(a.keyTypes)
	without, last := a.Sets[set], len(a.groupBy)-1
	for i := range last {
		var v value.Value
		if len(without) > 0 && without[0] == i {
			without = without[1:]
		} else {
			v = a.keys.Cols[i].At(row)
		}
		a.key.Cols[i].Append(v)
	}
	a.key.Cols[last].Append(value.NewInt(value.Int4, int64(set+1)))
	a.key.N = 1
	return a.group(&a.key, 0)
}
