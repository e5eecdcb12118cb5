package optimize

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// NarrowInput returns the input of a traversal with additional conditions. It does not modify in.
func (opt *Optimizer) NarrowInput(in logical.TraversalInput, conds []expr.Expr) logical.TraversalInput {
	if len(conds) > 0 {
		in.Tables, in.Filtered = slices.Clone(in.Tables), true
		for i, r := range in.Tables {
			in.Tables[i] = opt.withConds(r, conds)
		}
	}
	return in
}

// narrowTraversal returns a copy of t in which each condition on a single input is applied to that
// input. It also returns the other conditions.
func (opt *Optimizer) narrowTraversal(t *logical.Traversal, conds []expr.Expr) (_ *logical.Traversal, rest []expr.Expr) {
	narrow := *t
	narrow.Inputs = slices.Clone(t.Inputs)
	for _, c := range conds {
		var used logical.ColumnSet
		opt.AddUsedColumns(&used, c)
		at := slices.IndexFunc(t.Inputs, func(in logical.TraversalInput) bool {
			usesOther := func(col logical.Column) bool { return used.Has(col.ID) && !in.Filterable.Has(col.ID) }
			return Overlap(used, in.Filterable) && !slices.ContainsFunc(t.Out, usesOther) && (in.IsEnd || !opt.isProbe(c))
		})
		if at < 0 || opt.HasVolatile(c) {
			rest = append(rest, c)
			continue
		}
		narrow.Inputs[at] = opt.NarrowInput(narrow.Inputs[at], []expr.Expr{c})
	}
	return &narrow, rest
}

// noteIgnoredDuplicates informs the traversals below r whose duplicate rows r ignores.
func (opt *Optimizer) noteIgnoredDuplicates(r logical.Rel) {
	if opt.HasTraversals {
		for _, in := range logical.DuplicateBlindInputs(r) {
			logical.IgnoreDuplicates(in)
		}
	}
}

func (lo *Lowerer) lowerTraversal(t *logical.Traversal, need logical.ColumnSet) (l Lowered, err error) {
	out := neededColumns(t, need)
	for _, c := range out {
		l.cols = append(l.cols, c.ID)
	}
	lo.Reads += 2 // A traversal may read any number of times.
	l.Node, err = t.Plan.Lower(t, traversalLowerer{lo}, out)
	return l, err
}

// traversalLowerer implements logical.TraversalLowerer.
type traversalLowerer struct{ lo *Lowerer }

func (t traversalLowerer) Estimate(r logical.Rel) logical.Estimate { return t.lo.estimate(r) }

// checkCanceled returns an error if the statement has ended or has no memory left for planning.
func (t traversalLowerer) checkCanceled() error { return t.lo.opt.Meter.Reach(0) }

func (t traversalLowerer) planLookup(r logical.Rel, keys []logical.Column) *logical.Lookup {
	// An estimate cannot fail. If the statement was canceled, LowerRead reports that.
	if keys == nil || t.checkCanceled() != nil {
		return nil
	}
	refs := make([]expr.Expr, len(keys))
	for i := range keys {
		refs[i] = keys[i].Ref()
	}
	return t.lo.planLookup(r, refs, false)
}

func (t traversalLowerer) EstimateLookup(r logical.Rel, keys []logical.Column) (logical.Estimate, bool) {
	if l := t.planLookup(r, keys); l != nil {
		return l.Estimate, true
	}
	return logical.Estimate{}, false
}

func (t traversalLowerer) LowerRead(r logical.Rel, keys, out []logical.Column) (read physical.KeyedRead, err error) {
	if err := t.checkCanceled(); err != nil {
		return read, err
	}
	if read.Whole, err = t.lowerColumns(r, out); err != nil {
		return read, err
	}
	l := t.planLookup(r, keys)
	if l == nil {
		return read, nil
	}
	l.Slot = t.NewSlot()
	whole := t.lo.estimate(r)
	read.Slot, read.Most = l.Slot, math.Ceil((whole.Work+whole.Rows*keepCost)/workPerKey(l))
	read.Rows, read.RowsPerKey, read.WorkPerKey = whole.Rows, l.Estimate.Rows, l.Estimate.Work
	if forced := t.lo.opt.LookupKeys; forced > 0 {
		read.Most = float64(forced)
	}
	read.Probed, err = t.lowerColumns(l.Rel, out)
	return read, err
}

func (t traversalLowerer) lowerColumns(r logical.Rel, out []logical.Column) (physical.Node, error) {
	var need logical.ColumnSet
	need.AddColumns(out)
	l, err := t.lo.lowerAndClose(r, need)
	if err == nil {
		l, err = t.lo.arrangeColumns(l, out)
	}
	return l.Node, err
}

func (t traversalLowerer) CompileArg(x expr.Expr) (exec.Compiled, error) {
	c, _, err := t.lo.Compile(x, nil)
	if err != nil {
		return exec.Compiled{}, err
	}
	return *c, nil
}

func (t traversalLowerer) NewSlot() int {
	t.lo.Plan.Slots++
	return t.lo.Plan.Slots - 1
}
