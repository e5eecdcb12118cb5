package exec

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Sort reads all of Input and yields it in the order of Keys. The sort is stable. If Limit is
// positive, Sort yields only the first Limit rows and never keeps many more than that in memory
// (top-k).
type Sort struct {
	Input  Operator
	Keys   []Key
	Limit  int64
	C      *expr.Ctx
	Memory *Budget

	rows, keys value.Batch
	order      []int32
	at         int
	charged    int
	sorted     bool
	keyTypes   []value.Type
	types      []value.Type
}

var _ Operator = (*Sort)(nil)

// Next fills b with the next rows in order.
func (s *Sort) Next(ctx context.Context, b *value.Batch) error {
	if !s.sorted {
		if err := s.readInput(ctx); err != nil {
			return err
		}
	}
	b.Reset(s.types)
	n := min(len(s.order)-s.at, batchRows(&s.rows))
	if n == 0 {
		_ = s.Memory.Use(-s.charged, "sort")
		s.charged = 0
		s.rows, s.keys = value.Batch{}, value.Batch{}
		return io.EOF
	}
	b.Gather(&s.rows, s.order[s.at:s.at+n])
	s.at += n
	return nil
}

// slack is how many rows a top-k sort buffers beyond twice its limit before it sorts and discards
// the excess.
const slack = 4 * BatchRows

func (s *Sort) readInput(ctx context.Context) error {
	s.keyTypes = keyTypes(s.Keys)
	s.keys.Reset(s.keyTypes)
	first := true
	var bound bool // set once rows [0, Limit) hold the sorted top rows
	var sel []int32
	var in, inKeys value.Batch
	for {
		err := s.Input.Next(ctx, &in)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if in.N == 0 {
			continue
		}
		if first {
			s.types = in.Types()
			s.rows.Reset(s.types)
			first = false
		}
		if err := evalKeys(s.C, s.Keys, s.keyTypes, &in, &inKeys); err != nil {
			return err
		}
		if bound {
			sel = sel[:0]
			for i := range in.N {
				if compareKeys(s.Keys, &inKeys, i, &s.keys, int(s.Limit)-1) < 0 {
					sel = append(sel, int32(i))
				}
			}
			s.rows.Gather(&in, sel)
			s.keys.Gather(&inKeys, sel)
		} else {
			s.rows.AppendRange(&in, 0, in.N)
			s.keys.AppendRange(&inKeys, 0, in.N)
		}
		if err := s.chargeMemory(); err != nil {
			return err
		}
		if s.Limit > 0 && s.Limit < 1<<24 && int64(s.rows.N) > 2*s.Limit+slack {
			s.keepFirst()
			bound = true
			if err := s.chargeMemory(); err != nil {
				return err
			}
		}
	}
	s.sortRows()
	s.sorted = true
	return nil
}

func (s *Sort) chargeMemory() error {
	n := s.rows.Bytes() + s.keys.Bytes() + 8*s.rows.N
	d := n - s.charged
	s.charged = n
	return s.Memory.Use(d, "sort")
}

func (s *Sort) sortRows() {
	s.order = slices.Grow(s.order[:0], s.rows.N)
	for i := range s.rows.N {
		s.order = append(s.order, int32(i))
	}
	if len(s.order) > 1 {
		mergeSort(s.order, make([]int32, len(s.order)/2), rowOrder(s.Keys, &s.keys))
	}
	if s.Limit > 0 && int64(len(s.order)) > s.Limit {
		s.order = s.order[:s.Limit]
	}
}

// keepFirst sorts the buffered rows and discards all except the first Limit.
func (s *Sort) keepFirst() {
	s.sortRows()
	var rows, keys value.Batch
	rows.Reset(s.types)
	rows.Gather(&s.rows, s.order)
	keys.Reset(s.keyTypes)
	keys.Gather(&s.keys, s.order)
	s.rows, s.keys = rows, keys
}
