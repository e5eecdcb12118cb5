package document

import (
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// limit detects when a read has found all the rows that its Source.Limit needs.
type limit struct {
	most, met int64 // counts of rows or groups; most is 0 if all rows are needed
	// keys are equal for rows that must be read together: the rows of one group, or rows that still
	// have to be sorted among themselves.
	keys   []exec.Compiled
	last   []value.Value // the keys' values in the previous row
	groups bool
}

func newLimit(src *plan.Source) (l limit, err error) {
	var keys []expr.Expr
	switch {
	case src.Limit == 0:
		return l, nil
	case src.Aggregate == nil && !needsSort(src):
		return limit{most: src.Limit}, nil
	case src.Sorted <= 0:
		return l, nil
	case src.Aggregate != nil:
		keys, l.groups = src.Aggregate.GroupBy, true
	default:
		for _, k := range src.OrderBy[:src.Sorted] {
			keys = append(keys, k.X)
		}
	}
	l.most, l.last = src.Limit, make([]value.Value, len(keys))
	l.keys, err = compileAll(keys)
	return l, err
}

// needsSort reports whether the rows must be sorted after they are read.
func needsSort(src *plan.Source) bool { return src.Sorted < len(src.OrderBy) }

// countRow counts the last row of b. It reports whether that row is needed, and whether more rows may
// be.
func (l *limit) countRow(c *expr.Ctx, b *value.Batch) (needed, more bool, err error) {
	if len(l.keys) == 0 && !l.groups {
		l.met++
		return true, l.met != l.most, nil
	}
	changed := l.met == 0
	for i := range l.keys {
		v, err := l.keys[i].Eval(c, b, b.N-1)
		if err != nil {
			return false, false, err
		}
		if was := l.last[i]; v.IsNull() != was.IsNull() || !v.IsNull() && value.Compare(v, was) != 0 {
			changed, l.last[i] = true, v.Clone()
		}
	}
	if changed && l.met >= l.most {
		return false, false, nil
	}
	if changed || !l.groups {
		l.met++
	}
	return true, true, nil
}
