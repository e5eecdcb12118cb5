package exec

import "nodedb.internal/services/sql/value"

// GroupingSet is one of several ways in which an Aggregate groups the same rows. It lists, in
// ascending order, the positions of the grouping values that it omits. Its groups have NULL in
// those positions, and the set's 1-based number, an int4, as their last value.
type GroupingSet []int

// createTotalGroups creates the groups of the empty grouping sets, which exist even without input rows.
func (a *Aggregate) createTotalGroups() error {
	for n, set := range a.Sets {
		if len(set) == len(a.groupBy)-1 {
			if _, err := a.groupIn(n, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// groupIn returns the group number of a row of a.keys in the given set.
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
	return a.findOrCreateGroup(&a.key, 0)
}
