package physical

import (
	"context"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Security is what a plan has to do with row policies.
type Security struct {
	// Rights have said which policies apply, so that the plan is stale with others; nil if none of
	// its tables has row security.
	Rights *security.Rights
	// Binding: policies do apply.
	Binding bool
	// AtGateway: some nodes yield rows that a policy hides.
	AtGateway bool
}

// Constant reports whether x is a subquery that has one value for an execution.
func Constant(x expr.Expr) bool {
	q, ok := x.(*expr.Subquery)
	return ok && !q.Correlated && len(q.Left) == 0
}

// valueOf evaluates an expression that sees no row.
func valueOf(c *expr.Ctx, x expr.Expr) (expr.Expr, error) {
	f, err := exec.Compile(x)
	if err != nil {
		return nil, err
	}
	v, err := f.Eval(c, nil, 0)
	return &expr.Const{Value: v.Clone(), Typ: x.Type()}, err
}

// conflictJudge applies policies that shards cannot evaluate to ON CONFLICT DO UPDATE. It works out
// what the shard will make of a locked row, so that a refused one is never written: an error of a
// constraint would tell of hidden rows.
type conflictJudge struct {
	n      *Insert
	x      *Execution
	source plan.Source
	// These see the row that is there and then the proposed one, which is what pair holds.
	where *exec.Compiled // nil: none
	set   []exec.Compiled
	at    []int // the columns of set
	pair  *value.Batch
	one   *value.Batch
}

func newConflictJudge(w *inserter) (*conflictJudge, error) {
	m := w.n.Maker
	j := &conflictJudge{
		n: w.n, x: w.x, source: plan.SourceOf(m.Coll, m.IDs),
		pair: value.NewBatch(slices.Concat(m.Types, m.Types), 1), one: value.NewBatch(m.Types, 1),
	}
	j.source.Lock = plan.ForNoKeyUpdate
	for _, a := range w.conflict.Set {
		f, err := exec.Compile(a.Value)
		if err != nil {
			return nil, err
		}
		j.set, j.at = append(j.set, f), append(j.at, slices.Index(m.IDs, a.Column))
	}
	if w.conflict.Where == nil {
		return j, nil
	}
	f, err := exec.Compile(w.conflict.Where)
	j.where = &f
	return j, err
}

// lock locks a row and returns it as it is now; nil if it is gone.
func (j *conflictJudge) lock(ctx context.Context, key plan.Key) (row []value.Value, err error) {
	rows, err := j.x.Remote.Read(ctx, &Request{Op: &plan.PointGet{Source: j.source, Keys: []plan.Key{key}}})
	if err != nil {
		return nil, err
	}
	err = exec.Drain(ctx, rows, func(b *value.Batch) error {
		for i := 0; b.N > 0 && i < len(b.Cols); i++ {
			row = append(row, b.Cols[i].At(0).Clone())
		}
		return nil
	})
	return row, err
}

// allow fails unless the policies allow the row that is there, before anything is computed of it,
// and what it becomes.
func (j *conflictJudge) allow(old, proposed []value.Value) error {
	if err := j.demand(j.n.Replaced, old); err != nil {
		return err
	}
	j.pair.Truncate(0)
	j.pair.AppendRow(slices.Concat(old, proposed))
	if j.where != nil {
		if v, err := j.where.Eval(j.x.C, j.pair, 0); err != nil || !v.IsTrue() {
			return err
		}
	}
	changed := slices.Clone(old)
	for i, at := range j.at {
		v, err := j.set[i].Eval(j.x.C, j.pair, 0)
		if err != nil {
			return err
		}
		changed[at] = v.Clone()
	}
	return j.demand(j.n.Replacing, changed)
}

func (j *conflictJudge) demand(policy *exec.Compiled, row []value.Value) error {
	j.one.Truncate(0)
	j.one.AppendRow(row)
	_, err := policy.Eval(j.x.C, j.one, 0)
	return err
}
