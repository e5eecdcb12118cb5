package executor

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/copyformat"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// nameResolver converts result values that only the catalog can format, such as object identifiers and
// enum values, because frontends do not have the catalog. A converted column becomes Text, or Bytea
// for the binary format.
type nameResolver struct {
	columns []int // indexes of the columns to convert
	cols    []rpcclient.Column
	formats []int16
	env     value.Env
	out     value.Batch
}

// newNameResolver returns the converter for rows with these columns, or nil if no column needs conversion.
func newNameResolver(cols []rpcclient.Column, formats []int16, c *expr.Ctx) *nameResolver {
	var columns []int
	for i := range cols {
		t := cols[i].Type
		if t.Ref != 0 || t.Kind == value.Record || t.Elem == value.Record || (t.Kind.IsReg() || t.Elem.IsReg()) && !inBinary(formats, i) {
			columns = append(columns, i)
		}
	}
	if columns == nil {
		return nil
	}
	n := &nameResolver{columns: columns, cols: cols, formats: formats, env: *c.Env}
	n.env.Types = c.Types
	if c.Catalog != nil {
		n.env.RegName = c.Catalog.RegName
	}
	return n
}

// keepDefined leaves columns of user-defined types unconverted, for a sink that knows those types.
func (n *nameResolver) keepDefined() {
	if n != nil {
		n.columns = slices.DeleteFunc(n.columns, func(i int) bool { return n.cols[i].Type.Ref != 0 })
	}
}

// resultFormats returns the format codes in which the rows are sent.
func (x *execution) resultFormats() []int16 {
	switch k, copies := x.sink.(*copySink); {
	case !copies:
		return x.req.Formats
	case k.o.Format == copyformat.Binary:
		return []int16{1}
	}
	return nil
}

// inBinary reports whether the client has requested the binary format for column i.
func inBinary(formats []int16, i int) bool {
	switch {
	case len(formats) == 1:
		return formats[0] == 1
	case i < len(formats):
		return formats[i] == 1
	}
	return false
}

// convertBatch returns b with its columns converted. The result is valid until the next call.
func (n *nameResolver) convertBatch(b *value.Batch) (_ *value.Batch, err error) {
	if n == nil {
		return b, nil
	}
	n.out.N = b.N
	n.out.Cols = append(n.out.Cols[:0], b.Cols...)
	for _, i := range n.columns {
		t, as := n.cols[i].Type, value.Of(value.Text)
		switch {
		case t.Kind == value.Enum: // The label is both the text and the binary form.
		case inBinary(n.formats, i):
			as = value.Of(value.Bytea)
		case slices.Equal(n.formats, []int16{rpcclient.EitherFormat}):
			as = value.ArrayOf(value.Bytea)
		}
		n.out.Cols[i] = value.NewVec(as, b.N)
		for r := range b.N {
			v := b.Cols[i].At(r)
			if !v.IsNull() {
				if v, err = n.formatValue(v, t, as.Kind); err != nil {
					return nil, err
				}
			}
			n.out.Cols[i].Append(v)
		}
	}
	return &n.out, nil
}

// formatValue returns the text of v, its binary form, or an Array of both.
func (n *nameResolver) formatValue(v value.Value, t value.Type, as value.Kind) (value.Value, error) {
	switch {
	case t.Kind == value.Enum:
		label, err := value.EnumLabel(v, &n.env)
		return value.NewText(label), err
	case as == value.Bytea:
		b, err := value.AppendBinaryOf(nil, v, t, &n.env)
		return value.NewString(as, string(b)), err
	case as == value.Text:
		return value.NewText(value.TextOf(v, &n.env)), nil
	}
	forms := []value.Value{value.NewString(value.Bytea, value.TextOf(v, &n.env))}
	if binary, err := n.formatValue(v, t, value.Bytea); err == nil {
		forms = append(forms, binary)
	}
	return value.NewArray(value.Of(value.Bytea), forms), nil
}
