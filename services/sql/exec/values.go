package exec

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Values yields rows computed from expressions that do not refer to an input row.
type Values struct {
	Rows  [][]Compiled
	Types []value.Type
	C     *expr.Ctx

	at int
}

var _ Operator = (*Values)(nil)

// Next fills b with the next rows.
func (v *Values) Next(_ context.Context, b *value.Batch) error {
	b.Reset(v.Types)
	if v.at == len(v.Rows) {
		return io.EOF
	}
	for ; v.at < len(v.Rows) && b.N < BatchRows; v.at++ {
		if b.N > 0 && slices.ContainsFunc(v.Rows[v.at], func(c Compiled) bool { return c.locks }) {
			break // A volatile function must see the earlier rows written. See Paced.
		}
		for i := range b.Cols {
			x, err := v.Rows[v.at][i].Eval(v.C, nil, 0)
			if err != nil {
				return err
			}
			b.Cols[i].Append(x)
		}
		b.N++
	}
	return nil
}
