package physical

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Search makes a Read find its rows through the shadow of an index (see plan.Search). The access of
// the Read becomes the alternative that shards fall back on, so the Read must not rely on the order
// of that access. A Read by key ignores its Search.
type Search struct {
	Index    *catalog.Index
	Terms    []SearchTerm
	Ranked   bool // the shadow ranks rows by the first sort key
	OnlyHits bool
}

// SearchTerm is a plan.SearchTerm whose arguments are evaluated on each execution. They have no
// input row.
type SearchTerm struct {
	Part     int
	Operator uint32
	Args     []expr.Expr
}

// searchOp returns the operation that performs the search, or nil if no row can match.
func (r *Read) searchOp(x *Execution, src plan.Source) (plan.Op, error) {
	acc, none, err := r.Access.resolve(x)
	if none || err != nil {
		return nil, err
	}
	src.Sorted = 0
	op := &plan.Search{Source: src, Index: r.Search.Index.ID, Ranked: r.Search.Ranked, OnlyHits: r.Search.OnlyHits, Else: acc}
	// Filter repeats every condition, so the terms beyond the limit can be left out.
	for _, t := range r.Search.Terms[:min(len(r.Search.Terms), plan.MaxSearchTerms)] {
		args := make([]value.Value, len(t.Args))
		for i, e := range t.Args {
			if args[i], err = evalSearchArg(x, e); err != nil {
				return nil, err
			}
		}
		op.Terms = append(op.Terms, plan.SearchTerm{Part: t.Part, Operator: t.Operator, Args: args})
	}
	return op, nil
}

func evalSearchArg(x *Execution, e expr.Expr) (value.Value, error) {
	if c, ok := e.(*expr.Const); ok {
		return c.Value, nil
	}
	compiled, err := exec.Compile(e)
	if err != nil {
		return value.Value{}, err
	}
	return compiled.Eval(x.C, nil, 0)
}

// SearchCounts returns the sums of the counters of all shards. There are n counters. The filter of
// op must have passed through Bind.
func (x *Execution) SearchCounts(ctx context.Context, op *plan.SearchCounts, n int) ([]int64, error) {
	rows, err := x.Remote.Read(ctx, x.NewRequest(op))
	if err != nil {
		return nil, err
	}
	sums := make([]int64, n)
	return sums, exec.Drain(ctx, rows, func(b *value.Batch) error {
		for i := range b.N {
			at := b.Cols[0].At(i).Int()
			if at < 0 || at >= int64(n) {
				return dberr.New(dberr.Internal, "a shard returned counter %d of %d", at+1, n)
			}
			sums[at] += b.Cols[1].At(i).Int()
		}
		return nil
	})
}

// explainSearch names a Read that searches, and describes its alternative access.
func (r *Read) explainSearch(alternative string) *ExplainNode {
	n := &ExplainNode{Name: "index search"}
	n.Add("on", r.Coll.Name).Add("index", r.Search.Index.Name).Add("using", r.Search.Index.Method)
	if r.Search.Ranked {
		n.Add("ranked", "by the index")
	}
	if r.Access.Kind == ByIndex {
		alternative += " in " + r.Access.Index.Name
	}
	if r.Access.Kind != AllRows {
		n.Add("else", alternative)
	}
	return n
}
