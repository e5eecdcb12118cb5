package exec

import (
	"context"
	"io"

	"nodedb.internal/services/sql/value"
)

// UnionAll yields the rows of its inputs one input after the other.
type UnionAll struct {
	Inputs []Operator
}

var _ Operator = (*UnionAll)(nil)

// Next fills b with the next rows of the first input that has any left.
func (u *UnionAll) Next(ctx context.Context, b *value.Batch) error {
	for len(u.Inputs) > 0 {
		err := u.Inputs[0].Next(ctx, b)
		if err != io.EOF {
			return err
		}
		u.Inputs = u.Inputs[1:]
	}
	b.Truncate(0)
	return io.EOF
}

// SetOp implements INTERSECT, or EXCEPT if Except is set. NULLs compare as equal. If All is set,
// duplicates are counted.
type SetOp struct {
	Left, Right Operator
	Except, All bool
	Types       []value.Type
	Memory      *Budget

	keys    *table
	counts  []int32 // per key, occurrences on the right not yet consumed
	built   bool
	in      value.Batch
	sel     []int32
	charged int
}

var _ Operator = (*SetOp)(nil)

// Next fills b with the next rows.
func (s *SetOp) Next(ctx context.Context, b *value.Batch) error {
	if !s.built {
		s.keys = newTable(s.Types)
		for {
			err := s.Right.Next(ctx, &s.in)
			if err == io.EOF {
				break
			}
			if err != nil {
				return err
			}
			for i := range s.in.N {
				s.counts[s.keyNumber(i)]++
			}
			if err := s.chargeMemory(); err != nil {
				return err
			}
		}
		s.built = true
	}
	for {
		if err := s.Left.Next(ctx, &s.in); err != nil {
			b.Truncate(0)
			return err
		}
		s.sel = s.sel[:0]
		for i := range s.in.N {
			if s.shouldYield(s.keyNumber(i)) {
				s.sel = append(s.sel, int32(i))
			}
		}
		if err := s.chargeMemory(); err != nil {
			return err
		}
		if len(s.sel) > 0 {
			b.Reset(s.Types)
			b.Gather(&s.in, s.sel)
			return nil
		}
	}
}

// used marks a key that an operation without ALL has already yielded or must not yield.
const used = -1

func (s *SetOp) shouldYield(k int) bool {
	n := &s.counts[k]
	if s.All {
		if *n > 0 {
			*n--
			return !s.Except
		}
		return s.Except
	}
	if *n == used {
		return false
	}
	keep := (*n > 0) != s.Except
	*n = used
	return keep
}

func (s *SetOp) keyNumber(row int) int {
	k, fresh := s.keys.add(&s.in, row)
	if fresh {
		s.counts = append(s.counts, 0)
	}
	return k
}

func (s *SetOp) chargeMemory() error {
	n := s.keys.bytes() + 4*len(s.counts)
	d := n - s.charged
	s.charged = n
	return s.Memory.Use(d, "set operation")
}
