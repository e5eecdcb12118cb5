package exec

import (
	"context"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// SetCall is a compiled call of a set-returning function. It is immutable.
type SetCall struct {
	Start expr.SetFunc
	Types []value.Type // result column types
}

// CompileSet compiles a set-returning call.
func CompileSet(call *expr.Call) (SetCall, error) {
	f, err := expr.CompileSet(call)
	if err != nil {
		return SetCall{}, err
	}
	s := SetCall{Start: f}
	for _, c := range expr.SetColumns(call) {
		s.Types = append(s.Types, c.Type)
	}
	return s, nil
}

// ProjectSet runs set-returning calls in lockstep for each input row. It yields as many rows as the
// longest result, padding shorter results with NULLs. Each output row has the input columns
// followed by the columns of each call. With Ordinality, a final int8 column numbers the rows
// produced for each input row, starting at 1.
type ProjectSet struct {
	Input      Operator
	Calls      []SetCall
	Ordinality bool
	InputTypes []value.Type
	C          *expr.Ctx
	// Keep lists the columns of Input that the result has, and that InputTypes describes. The other
	// columns are for Calls only. Nil means all columns.
	Keep []int

	types []value.Type
	in    value.Batch
	kept  value.Batch // the kept columns of in, whose memory it shares
	row   int
	open  []expr.Rows // per call, for the current row; nil if exhausted
	begun bool
	n     int64
	vals  []value.Value
	err   error // deferred error from the row after those returned
}

var _ Operator = (*ProjectSet)(nil)

// Next fills b with the next rows. If a row fails, the rows before it are returned first.
func (p *ProjectSet) Next(ctx context.Context, b *value.Batch) error {
	if p.err != nil {
		return p.err
	}
	if p.types == nil {
		p.types = append(p.types, p.InputTypes...)
		for i := range p.Calls {
			p.types = append(p.types, p.Calls[i].Types...)
		}
		if p.Ordinality {
			p.types = append(p.types, value.Of(value.Int8))
		}
		p.open = make([]expr.Rows, len(p.Calls))
		p.vals = make([]value.Value, len(p.types))
	}
	b.Reset(p.types)
	for b.N < BatchRows {
		if p.row >= p.in.N {
			if b.N > 0 {
				return nil
			}
			if err := p.Input.Next(ctx, &p.in); err != nil {
				return err
			}
			pickColumns(&p.kept, &p.in, p.Keep)
			p.row, p.begun = 0, false
			continue
		}
		more := false
		if !p.begun {
			p.err = p.startCalls()
		}
		if p.err == nil {
			more, p.err = p.advanceCalls()
		}
		if p.err != nil && b.N > 0 {
			return nil
		} else if p.err != nil {
			return p.err
		}
		if !more {
			p.row++
			p.begun = false
			continue
		}
		p.appendRow(b)
		if b.Bytes() > BatchBytes/2 { // keep a value large enough to be shared in its own batch
			break
		}
	}
	return ctx.Err()
}

// appendRow adds the current input row to b, followed by the values that step has produced.
func (p *ProjectSet) appendRow(b *value.Batch) {
	for c := range b.Cols {
		if c < len(p.InputTypes) {
			b.Cols[c].AppendRange(&p.kept.Cols[c], p.row, p.row+1)
		} else {
			b.Cols[c].Append(p.vals[c])
		}
	}
	b.N++
}

func (p *ProjectSet) startCalls() error {
	for i := range p.Calls {
		rows, err := p.Calls[i].Start(p.C, &p.in, p.row)
		if err != nil {
			return err
		}
		p.open[i] = rows
	}
	p.begun, p.n = true, 0
	return nil
}

// advanceCalls stores the next row of each call in vals. It returns false if all calls are exhausted.
func (p *ProjectSet) advanceCalls() (bool, error) {
	any := false
	at := len(p.InputTypes)
	for i := range p.Calls {
		dst := p.vals[at : at+len(p.Calls[i].Types)]
		at += len(dst)
		if p.open[i] != nil {
			ok, err := p.open[i].Next(p.C, dst)
			if err != nil {
				return false, err
			}
			if ok {
				any = true
				continue
			}
			p.open[i] = nil
		}
		clear(dst)
	}
	p.n++
	if p.Ordinality {
		p.vals[at] = value.NewInt(value.Int8, p.n)
	}
	return any, nil
}
