package expr

import (
	"slices"

	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// sorted buffers all rows, removes duplicates for DISTINCT, and feeds them to another aggregate in
// sorted order. As in PostgreSQL, DISTINCT without ORDER BY sorts by the arguments.
type sorted struct {
	fn.Whole
	inner  Aggregate
	args   int // argument count of inner; the sort keys follow
	cmp    func(a, b []value.Value) int
	rows   [][]value.Value
	seen   map[uint64][]int32 // DISTINCT: rows by the hash of their arguments
	orders []func(a, b value.Value) int
	size   int
}

func newSorted(call *AggCall, inner Aggregate) Aggregate {
	s := &sorted{inner: inner, args: len(call.Args)}
	keys := make([]rowKey, 0, len(call.OrderBy)+s.args)
	for i, k := range call.OrderBy {
		keys = append(keys, rowKey{at: s.args + i, order: compare.Order(k.X.Type()), desc: k.Desc, nullsFirst: k.NullsFirst})
	}
	for i, a := range call.Args {
		o := compare.Order(a.Type())
		s.orders = append(s.orders, o)
		if call.Distinct {
			keys = append(keys, rowKey{at: i, order: o})
		}
	}
	if call.Distinct {
		s.seen = map[uint64][]int32{}
	}
	s.cmp = compareRows(keys)
	return s
}

// rowKey is a column that rows are sorted by.
type rowKey struct {
	at               int
	order            func(a, b value.Value) int
	desc, nullsFirst bool
}

func compareRows(keys []rowKey) func(a, b []value.Value) int {
	return func(a, b []value.Value) int {
		for _, k := range keys {
			x, y := a[k.at], b[k.at]
			switch {
			case x.IsNull() && y.IsNull():
				continue
			case x.IsNull() != y.IsNull():
				if x.IsNull() == k.nullsFirst {
					return -1
				}
				return 1
			}
			if o := k.order(x, y); o != 0 {
				if k.desc {
					return -o
				}
				return o
			}
		}
		return 0
	}
}

func (s *sorted) Add(_ *Ctx, args []value.Value) error {
	if s.seen != nil {
		h := uint64(0)
		for _, v := range args[:s.args] {
			h = value.Hash(h, v)
		}
		for _, i := range s.seen[h] {
			if s.equalRows(s.rows[i], args) {
				return nil
			}
		}
		s.seen[h] = append(s.seen[h], int32(len(s.rows)))
		s.size += 48
	}
	row := make([]value.Value, len(args))
	for i, v := range args {
		row[i] = v.Clone()
		s.size += v.Size()
	}
	s.size += 24
	s.rows = append(s.rows, row)
	return nil
}

func (s *sorted) equalRows(a, b []value.Value) bool {
	for i, order := range s.orders {
		if a[i].IsNull() != b[i].IsNull() || !a[i].IsNull() && order(a[i], b[i]) != 0 {
			return false
		}
	}
	return true
}

func (s *sorted) Final(c *Ctx) (value.Value, error) {
	slices.SortStableFunc(s.rows, s.cmp)
	for _, row := range s.rows {
		if err := s.inner.Add(c, row[:s.args]); err != nil {
			return null, err
		}
	}
	return s.inner.Final(c)
}

func (s *sorted) Size() int { return s.size + s.inner.Size() }
