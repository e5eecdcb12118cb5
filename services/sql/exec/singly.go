package exec

import (
	"context"
	"strings"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Locks tells whether an expression takes or releases advisory locks. It must not do so for rows
// that a LIMIT leaves out: queues of jobs rely on that.
func Locks(e expr.Expr) (locks bool) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok && !locks {
			f := expr.Lookup(c.Func)
			locks = f != nil && f.Volatility == expr.Volatile && strings.Contains(f.Name, "_advisory_")
		}
		return !locks
	})
	return locks
}

// Paced returns the input for expressions: row by row if one of them Locks.
func Paced(input Operator, exprs ...Compiled) Operator {
	for i := range exprs {
		if exprs[i].locks {
			return &singly{input: input}
		}
	}
	return input
}

type singly struct {
	input Operator
	in    value.Batch
	at    int
}

// Next fills b with one row.
func (s *singly) Next(ctx context.Context, b *value.Batch) error {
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
