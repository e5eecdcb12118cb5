package exec

import (
	"context"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Projection is a compiled list of result columns. It is immutable.
type Projection struct {
	Exprs []Compiled
	Types []value.Type
	// takes marks the column references that may be moved out of the input instead of copied. Only
	// one reference to each input column is marked.
	takes []bool
	// computed has the positions of the other expressions, and hasVariableSize is set if the type of
	// one of them has no fixed size.
	computed        []int
	hasVariableSize bool
}

// NewProjection compiles the columns.
func NewProjection(es []expr.Expr) (*Projection, error) {
	cs, err := CompileAll(es)
	if err != nil {
		return nil, err
	}
	p := &Projection{Exprs: cs, Types: Types(cs), takes: make([]bool, len(cs))}
	seen := map[int]bool{}
	for i := range cs {
		if c := cs[i].Column; c >= 0 && !seen[c] {
			seen[c], p.takes[i] = true, true
		} else if c < 0 {
			p.computed, p.hasVariableSize = append(p.computed, i), p.hasVariableSize || !cs[i].Type.Kind.IsFixed()
		}
	}
	return p, nil
}

// Project computes columns from each row.
type Project struct {
	Input Operator
	*Projection
	C *expr.Ctx

	in  value.Batch
	at  int   // first row of in that is not projected yet
	err error // deferred error from that row
}

var _ Operator = (*Project)(nil)

// Next fills b with the next projected rows. If a row fails, the rows before it are returned first.
func (p *Project) Next(ctx context.Context, b *value.Batch) error {
	if p.err != nil {
		return p.err
	}
	if p.at >= p.in.N {
		p.at = 0
		if err := p.Input.Next(ctx, &p.in); err != nil {
			p.in.Truncate(0)
			b.Truncate(0)
			return err
		}
	}
	b.Reset(p.Types)
	n := p.computeColumns(b)
	if n == 0 && p.err != nil {
		return p.err
	}
	if n == p.in.N {
		p.moveColumns(b)
	} else {
		for i := range p.Exprs {
			if c := p.Exprs[i].Column; c >= 0 {
				b.Cols[i].AppendRange(&p.in.Cols[c], p.at, p.at+n)
			}
		}
		p.at += n
	}
	b.N = n
	return nil
}

// computeColumns evaluates the expressions that are not plain column references, for as many rows from
// p.at as fit in a batch, and returns the row count. If the next row failed, its error is left in
// p.err.
//
// It goes row by row, because the batch can be full after any row. Values that were computed for later
// rows would have to be computed again.
func (p *Project) computeColumns(b *value.Batch) int {
	if len(p.computed) == 0 {
		return p.in.N - p.at
	}
	for n := range p.in.N - p.at {
		bytes := 0
		for done, i := range p.computed {
			v, err := p.Exprs[i].Eval(p.C, &p.in, p.at+n)
			if err != nil {
				for _, i := range p.computed[:done] {
					b.Cols[i].Truncate(n)
				}
				p.err = err
				return n
			}
			b.Cols[i].Append(v)
			if p.hasVariableSize {
				bytes += b.Cols[i].Bytes()
			}
		}
		if bytes > BatchBytes {
			return n + 1
		}
	}
	return p.in.N - p.at
}

// moveColumns transfers the plain column references from the input to b, for all rows.
func (p *Project) moveColumns(b *value.Batch) {
	for i := range p.Exprs {
		if c := p.Exprs[i].Column; c >= 0 && !p.takes[i] {
			b.Cols[i].AppendVec(&p.in.Cols[c])
		}
	}
	// Columns are moved last, because the copies above still read them.
	for i := range p.Exprs {
		if p.takes[i] {
			c := p.Exprs[i].Column
			b.Cols[i], p.in.Cols[c] = p.in.Cols[c], b.Cols[i]
			b.Cols[i].Type = p.Types[i]
		}
	}
	p.at = p.in.N
}
