package physical

import (
	"context"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/security"
	"nodedb.internal/services/value"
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

// judgeEntry locks the key of a key-value collection, and tells whether it has an entry for which
// cond, over the columns of m, is true.
func (x *Execution) judgeEntry(ctx context.Context, m *RowMaker, key plan.Key, cond *exec.Compiled) (bool, error) {
	if err := x.lockEntry(ctx, m.Coll, key); err != nil {
		return false, err
	}
	entry := value.NewBatch(m.Types, 1)
	if err := x.readEntry(ctx, m.Coll, key, m.IDs, entry); err != nil || entry.N == 0 {
		return false, err
	}
	v, err := cond.Eval(x.C, entry, 0)
	return v.IsTrue(), err
}

// mayReplace fails if row i of rows would replace an entry against the policies.
func (n *Insert) mayReplace(ctx context.Context, x *Execution, key plan.Key, rows *value.Batch, i int) error {
	if n.Replaced == nil {
		return nil
	}
	there, err := x.judgeEntry(ctx, n.Maker, key, n.Replaced)
	if there && err == nil {
		_, err = n.Replacing.Eval(x.C, rows, i)
	}
	return err
}

// NotListed refuses to list a key-value collection for who is bound by its policies.
func NotListed(c *catalog.Collection) error {
	return dberr.New(dberr.FeatureNotSupported, "key-value collection \"%s\" cannot be listed under row-level security", c.Name).
		WithHint("Read its entries by their keys.")
}
