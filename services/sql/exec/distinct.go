package exec

import (
	"context"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Distinct yields the first row for each distinct value of On, plus up to More further rows with
// that value. If On is empty, all columns are compared.
type Distinct struct {
	Input  Operator
	On     []Compiled
	More   int64
	C      *expr.Ctx
	Memory *Budget

	seen     *table
	left     []int64 // per distinct value, how many of More remain
	in, keys value.Batch
	types    []value.Type
	sel      []int32
	charged  int
}

var _ Operator = (*Distinct)(nil)

// Next fills b with rows that were not seen before.
func (d *Distinct) Next(ctx context.Context, b *value.Batch) error {
	for {
		if err := d.Input.Next(ctx, &d.in); err != nil {
			b.Truncate(0)
			return err
		}
		keys := &d.in
		if len(d.On) > 0 {
			if d.types == nil {
				d.types = Types(d.On)
			}
			if err := evalAll(d.C, d.On, d.types, &d.in, &d.keys); err != nil {
				return err
			}
			keys = &d.keys
		}
		if d.seen == nil {
			d.seen = newTable(keys.Types())
		}
		d.sel = d.sel[:0]
		for i := range d.in.N {
			switch k, fresh := d.seen.add(keys, i); {
			case fresh && d.More > 0:
				d.left = append(d.left, d.More)
			case fresh:
			case d.More > 0 && d.left[k] > 0:
				d.left[k]--
			default:
				continue
			}
			d.sel = append(d.sel, int32(i))
		}
		n := d.seen.bytes() + 8*len(d.left)
		if err := d.Memory.Use(n-d.charged, "DISTINCT"); err != nil {
			return err
		}
		d.charged = n
		switch len(d.sel) {
		case 0:
			continue
		case d.in.N:
			*b, d.in = d.in, *b
		default:
			b.Reset(d.in.Types())
			b.Gather(&d.in, d.sel)
		}
		return nil
	}
}
