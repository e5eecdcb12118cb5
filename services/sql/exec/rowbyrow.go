package exec

import (
	"context"
	"strings"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Locks reports whether an expression acquires or releases advisory locks, or calls a volatile
// user-defined function. Such an expression must not be evaluated for rows that a LIMIT discards,
// because job queues rely on that.
func Locks(e expr.Expr) (locks bool) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok && !locks {
			f := expr.Lookup(c.Func)
			locks = f != nil && f.Volatility == expr.Volatile && (c.Invoke != nil || strings.Contains(f.Name, "_advisory_"))
		}
		return !locks
	})
	return locks
}

// Paced returns an operator that yields input one row at a time if Locks holds for any of
// exprs. Otherwise it returns input unchanged.
func Paced(input Operator, exprs ...Compiled) Operator {
	for i := range exprs {
		if exprs[i].locks {
			return &rowByRow{input: input}
		}
	}
	return input
}

type rowByRow struct {
	input Operator
	in    value.Batch
	at    int
}

// Next fills b with one row.
func (s *rowByRow) Next(ctx context.Context, b *value.Batch) error {
	for ; s.at >= s.in.N; s.at = 0 {
		if err := s.input.Next(ctx, &s.in); err != nil {
			s.in.Truncate(0)
			b.Truncate(0)
			return err
		}
	}
	b.Reset(s.in.Types())
	b.AppendRange(&s.in, s.at, s.at+1)
	s.at++
	return nil
}
