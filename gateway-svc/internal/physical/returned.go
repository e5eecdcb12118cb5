package physical

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// inOrder sorts the rows that shards have returned into the order in which they were sent, because
// clients assign the nth returned key to their nth object. The collection must have a primary key.
func (m *RowMaker) inOrder(sent []plan.Row, returned []*value.Batch) []*value.Batch {
	if len(sent) == 1 {
		return returned
	}
	places := make(map[string]int, len(sent))
	for i, r := range slices.Backward(sent) { // if two rows have the same key, the first is written
		places[string(r.Key)] = i
	}
	type row struct {
		in        *value.Batch
		at, place int
	}
	var rows []row
	var key []byte
	vals := make([]value.Value, len(m.keyAt))
	for _, b := range returned {
		for r := range b.N {
			for i, at := range m.keyAt {
				vals[i] = b.Cols[at].At(r)
			}
			key = m.Coll.AppendKey(key[:0], vals)
			place, ok := places[string(key)]
			if !ok {
				return returned // a shard replayed the result of an earlier attempt, which generated other keys
			}
			rows = append(rows, row{b, r, place})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return a.place - b.place })
	out := make([]*value.Batch, len(returned))
	for i, b := range returned {
		out[i] = value.NewBatch(b.Types(), b.N)
		for _, r := range rows[:b.N] {
			out[i].AppendRange(r.in, r.at, r.at+1)
		}
		rows = rows[b.N:]
	}
	return out
}
