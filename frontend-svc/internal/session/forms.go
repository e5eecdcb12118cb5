package session

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// Formatted is an Output whose client may request columns in binary format.
type Formatted interface {
	// InBinary reports whether a column of the current result is sent in binary.
	InBinary(column int) bool
}

// sendRows passes rows of a portal to out. Some columns of a cursor arrive in both text and binary
// form (see rpcclient.EitherFormat). For those, it selects the form that out wants.
func sendRows(out Output, cols []rpcclient.Column, b *value.Batch, from, to int) error {
	both := func(i int) bool { return b.Cols[i].Type.Elem == value.Bytea && cols[i].Type.Elem != value.Bytea }
	var chosen *value.Batch
	for i := 0; i < len(cols) && len(cols) == len(b.Cols); i++ {
		if both(i) {
			chosen = &value.Batch{N: to - from, Cols: slices.Clone(b.Cols)}
			break
		}
	}
	if chosen == nil {
		return out.Rows(b, from, to)
	}
	for i := range cols {
		t, form := b.Cols[i].Type, 0
		if f, ok := out.(Formatted); both(i) && ok && f.InBinary(i) {
			t, form = value.Of(value.Bytea), 1
		} else if both(i) {
			t = value.Of(value.Text)
		}
		chosen.Cols[i] = value.NewVec(t, chosen.N)
		for r := from; r < to; r++ {
			v := b.Cols[i].At(r)
			if both(i) && !v.IsNull() {
				forms := value.ArrayElems(v, nil)
				if form >= len(forms) {
					return dberr.New(dberr.UndefinedFunction, "no binary output function available for column %q", cols[i].Name)
				}
				v = forms[form].As(t.Kind)
			}
			chosen.Cols[i].Append(v)
		}
	}
	return out.Rows(chosen, 0, chosen.N)
}
