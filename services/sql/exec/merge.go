package exec

import (
	"context"
	"io"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Merge merges inputs that are each sorted by Keys. Rows with equal keys are yielded in the order
// of their inputs.
type Merge struct {
	Inputs []Operator
	Keys   []Key
	C      *expr.Ctx

	heads []*mergeHead // min-heap of the inputs' current rows
	begun bool
	types []value.Type
}

type mergeHead struct {
	input    Operator
	number   int
	in, keys value.Batch
	row      int
	size     int // average row size of in, in bytes
}

var _ Operator = (*Merge)(nil)

// Next fills b with the next rows in order.
func (m *Merge) Next(ctx context.Context, b *value.Batch) error {
	if !m.begun {
		if err := m.initHeap(ctx); err != nil {
			return err
		}
	}
	b.Reset(m.types)
	if len(m.heads) == 0 {
		return io.EOF
	}
	bytes := 0
	for b.N < BatchRows && bytes < BatchBytes && len(m.heads) > 0 {
		h := m.heads[0]
		b.AppendRange(&h.in, h.row, h.row+1)
		bytes += h.size
		h.row++
		if h.row == h.in.N {
			ok, err := m.readBatch(ctx, h)
			if err != nil {
				return err
			}
			if !ok {
				last := len(m.heads) - 1
				m.heads[0] = m.heads[last]
				m.heads = m.heads[:last]
			}
		}
		m.siftDown(0)
	}
	return nil
}

func (m *Merge) initHeap(ctx context.Context) error {
	m.begun = true
	for i, in := range m.Inputs {
		h := &mergeHead{input: in, number: i}
		ok, err := m.readBatch(ctx, h)
		if err != nil {
			return err
		}
		if ok {
			m.types = typesOf(m.types, &h.in)
			m.heads = append(m.heads, h)
		}
	}
	for i := len(m.heads)/2 - 1; i >= 0; i-- {
		m.siftDown(i)
	}
	return nil
}

// readBatch reads the next non-empty batch of h. It returns false at the end of the input.
func (m *Merge) readBatch(ctx context.Context, h *mergeHead) (bool, error) {
	for {
		err := h.input.Next(ctx, &h.in)
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if h.in.N == 0 {
			continue
		}
		h.row, h.size = 0, h.in.Bytes()/h.in.N
		if err := evalKeys(m.C, m.Keys, keyTypes(m.Keys), &h.in, &h.keys); err != nil {
			return false, err
		}
		return true, nil
	}
}

func (m *Merge) less(i, j int) bool {
	a, b := m.heads[i], m.heads[j]
	c := compareKeys(m.Keys, &a.keys, a.row, &b.keys, b.row)
	return c < 0 || c == 0 && a.number < b.number
}

func (m *Merge) siftDown(i int) {
	for {
		c := 2*i + 1
		if c >= len(m.heads) {
			return
		}
		if c+1 < len(m.heads) && m.less(c+1, c) {
			c++
		}
		if !m.less(c, i) {
			return
		}
		m.heads[i], m.heads[c] = m.heads[c], m.heads[i]
		i = c
	}
}
