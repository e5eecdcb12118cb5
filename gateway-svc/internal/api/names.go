package api

import (
	"nodedb.internal/services/expr"
	"nodedb.internal/services/rpcclient"
	"nodedb.internal/services/value"
)

// names puts the names of objects in the place of their numbers: frontends do
// not know the catalog.
type names struct {
	columns []int // that have to be replaced
	env     value.Env
	out     value.Batch
}

// namer returns the names for rows of these columns, as far as the client wants
// text; nil if there are none.
func namer(cols []rpcclient.Column, formats []int16, c *expr.Ctx) *names {
	var columns []int
	for i := range cols {
		t := cols[i].Type
		if (t.Kind.IsReg() || t.Elem.IsReg() || t.Kind == value.Record) && !inBinary(formats, i) {
			columns = append(columns, i)
		}
	}
	if columns == nil {
		return nil
	}
	n := &names{columns: columns, env: *c.Env}
	if c.Catalog != nil {
		n.env.RegName = c.Catalog.RegName
	}
	return n
}

// inBinary reports whether a column is wanted in binary.
func inBinary(formats []int16, i int) bool {
	switch {
	case len(formats) == 1:
		return formats[0] == 1
	case i < len(formats):
		return formats[i] == 1
	}
	return false
}

// batch returns b with names; it is good until the next call.
func (n *names) batch(b *value.Batch) *value.Batch {
	if n == nil {
		return b
	}
	n.out.N = b.N
	n.out.Cols = append(n.out.Cols[:0], b.Cols...)
	for _, i := range n.columns {
		text := value.NewVec(value.Of(value.Text), b.N)
		for r := range b.N {
			v := b.Cols[i].At(r)
			if v.IsNull() {
				text.Append(value.Value{})
			} else {
				text.Append(value.NewText(value.TextOf(v, &n.env)))
			}
		}
		n.out.Cols[i] = text
	}
	return &n.out
}
