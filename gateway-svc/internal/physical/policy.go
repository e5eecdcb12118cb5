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

// Security describes how row policies affect a plan.
type Security struct {
	// Privileges holds the privileges that determined which policies apply. The plan is stale for other
	// privileges. It is nil if none of the plan's tables has row security.
	Privileges *security.Snapshot
	// Binding is set if at least one policy applies.
	Binding bool
	// AtGateway is set if the gateway evaluates a policy, so that some nodes return rows that the
	// policy hides.
	AtGateway bool
}

// Constant reports whether x is a subquery whose value is the same throughout an execution.
func Constant(x expr.Expr) bool {
	q, ok := x.(*expr.Subquery)
	return ok && !q.Correlated && len(q.Left) == 0
}

// valueOf evaluates an expression that has no input row, and returns the result as a constant.
func valueOf(c *expr.Ctx, x expr.Expr) (expr.Expr, error) {
	f, err := exec.Compile(x)
	if err != nil {
		return nil, err
	}
	v, err := f.Eval(c, nil, 0)
	return &expr.Const{Value: v.Clone(), Typ: x.Type()}, err
}

// conflictPolicyChecker applies row policies that shards cannot evaluate to ON CONFLICT DO UPDATE. It
// computes the row that the shard would produce from the locked row, so that a rejected row is
// never written. Otherwise a constraint violation could reveal hidden rows.
type conflictPolicyChecker struct {
	n *Insert
	x *Execution
	// where and set are evaluated over pair, which holds the existing row followed by the proposed
	// row.
	where *exec.Compiled // nil if there is no WHERE clause
	set   []exec.Compiled
	at    []int // the positions of the columns that set assigns
	pair  *value.Batch
	one   *value.Batch
}

func newConflictPolicyChecker(w *inserter) (*conflictPolicyChecker, error) {
	m := w.n.Maker
	j := &conflictPolicyChecker{
		n: w.n, x: w.x,
		pair: value.NewBatch(slices.Concat(m.Types, m.Types), 1), one: value.NewBatch(m.Types, 1),
	}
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

// lockRow locks a row and returns its latest version, or nil if it has been deleted.
func (x *Execution) lockRow(ctx context.Context, source plan.Source, key plan.Key) (row []value.Value, err error) {
	source.Lock = plan.ForNoKeyUpdate
	rows, err := x.Remote.Read(ctx, &Request{Op: &plan.PointGet{Source: source, Keys: []plan.Key{key}}})
	if err != nil {
		return nil, err
	}
	err = exec.Drain(ctx, rows, func(b *value.Batch) error {
		if b.N > 0 {
			row = make([]value.Value, len(b.Cols))
			for i := range row {
				row[i] = b.Cols[i].At(0).Clone()
			}
		}
		return nil
	})
	return row, err
}

// checkUpdate returns an error unless the policies allow both the existing row and the updated row. It
// checks the existing row before it evaluates any expression on it.
func (j *conflictPolicyChecker) checkUpdate(old, proposed []value.Value) error {
	if err := j.checkRow(j.n.Replaced, old); err != nil {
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
	return j.checkRow(j.n.Replacing, changed)
}

func (j *conflictPolicyChecker) checkRow(policy *exec.Compiled, row []value.Value) error {
	j.one.Truncate(0)
	j.one.AppendRow(row)
	_, err := policy.Eval(j.x.C, j.one, 0)
	return err
}
