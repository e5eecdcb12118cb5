package exec

import (
	"context"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Filter passes on the rows for which Cond is true.
type Filter struct {
	Input Operator
	Cond  Compiled
	C     *expr.Ctx

	in  value.Batch
	sel []int32
	ts  []value.Type
	err error // deferred error from the row after those returned
}

var _ Operator = (*Filter)(nil)

// Next fills b with the next matching rows. If a row fails, the rows before it are returned first.
func (f *Filter) Next(ctx context.Context, b *value.Batch) error {
	for {
		if f.err != nil {
			return f.err
		}
		if err := f.Input.Next(ctx, &f.in); err != nil {
			b.Truncate(0)
			return err
		}
		f.sel = f.sel[:0]
		for i := range f.in.N {
			v, err := f.Cond.Eval(f.C, &f.in, i)
			if err != nil {
				f.err = err
				break
			}
			if v.IsTrue() {
				f.sel = append(f.sel, int32(i))
			}
		}
		if len(f.sel) == 0 {
			if err := ctx.Err(); err != nil {
				return err
			}
			continue
		}
		if len(f.sel) == f.in.N {
			*b, f.in = f.in, *b
			return nil
		}
		f.ts = typesOf(f.ts, &f.in)
		b.Reset(f.ts)
		b.Gather(&f.in, f.sel)
		return nil
	}
}

// typesOf returns the types of b's columns, reusing dst.
func typesOf(dst []value.Type, b *value.Batch) []value.Type {
	dst = dst[:0]
	for i := range b.Cols {
		dst = append(dst, b.Cols[i].Type)
	}
	return dst
}
