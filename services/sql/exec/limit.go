package exec

import (
	"context"
	"io"

	"nodedb.internal/services/sql/value"
)

// Limit skips the first Offset rows of Input and yields the next Count rows. A negative Count means
// no limit.
type Limit struct {
	Input         Operator
	Count, Offset int64

	in value.Batch
	ts []value.Type
}

var _ Operator = (*Limit)(nil)

// Next fills b with the next rows within the limit.
func (l *Limit) Next(ctx context.Context, b *value.Batch) error {
	for {
		if l.Count == 0 {
			b.Truncate(0)
			return io.EOF
		}
		if l.Offset == 0 {
			if err := l.Input.Next(ctx, b); err != nil {
				return err
			}
			l.applyCount(b)
			return nil
		}
		if err := l.Input.Next(ctx, &l.in); err != nil {
			b.Truncate(0)
			return err
		}
		if int64(l.in.N) <= l.Offset {
			l.Offset -= int64(l.in.N)
			continue
		}
		l.ts = typesOf(l.ts, &l.in)
		b.Reset(l.ts)
		b.AppendRange(&l.in, int(l.Offset), l.in.N)
		l.Offset = 0
		l.applyCount(b)
		return nil
	}
}

func (l *Limit) applyCount(b *value.Batch) {
	if l.Count < 0 {
		return
	}
	if int64(b.N) > l.Count {
		b.Truncate(int(l.Count))
	}
	l.Count -= int64(b.N)
}
