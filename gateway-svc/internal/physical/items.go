package physical

import (
	"bytes"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// ItemCond is a condition that an inverted index serves. It is either an operator with its operand,
// or it combines the conditions in Of.
type ItemCond struct {
	Operator kind.Operator
	Operand  *exec.Compiled
	Text     string // the indexed column and the operator, for EXPLAIN

	Of  []ItemCond
	Any bool // one of the conditions must hold, instead of all
}

// An index only has to find a superset of the rows, so a read ignores the groups of items that
// exceed these limits. Each item costs an iterator in every shard.
const (
	maxItemGroups = 16
	maxItems      = 1024
)

// resolve evaluates an access that is not ByKey. none reports that no row can match.
func (a *Access) resolve(x *Execution) (acc plan.Access, none bool, err error) {
	if a.Items != nil {
		return a.resolveItems(x)
	}
	spans, _, err := a.spans(x, nil)
	if acc.Index = a.indexID(); len(spans) == 1 {
		acc.Span = spans[0]
	} else {
		acc.Spans = spans
	}
	return acc, len(spans) == 0, err
}

// resolveItems determines which items the rows need. If the operands of this execution require no
// item, the result is a scan of all rows.
func (a *Access) resolveItems(x *Execution) (acc plan.Access, none bool, err error) {
	k, ok := index.As[kind.Inverted](a.Index)
	if !ok {
		return acc, false, dberr.New(dberr.Internal, "index %q has no items", a.Index.Name)
	}
	groups, err := a.requiredItems(x, k, a.Items)
	if err != nil || matchesNothing(groups) {
		return acc, true, err
	}
	slices.SortStableFunc(groups, func(a, b [][]byte) int { return len(a) - len(b) })
	var items [][]byte
	for i, g := range groups {
		if i == maxItemGroups || len(items)+len(g) > maxItems {
			groups = groups[:i]
			break
		}
		items = append(items, g...)
	}
	if len(groups) == 0 {
		return acc, false, nil
	}
	items = distinctItems(items)
	acc = plan.Access{Index: a.Index.ID, Spans: make([]plan.Span, len(items)), Groups: make([][]uint32, len(groups))}
	for i, item := range items {
		acc.Spans[i] = plan.Span{Lower: item, Upper: value.PrefixEnd(item)}
	}
	for i, g := range groups {
		for _, item := range g {
			at, _ := slices.BinarySearchFunc(items, item, bytes.Compare)
			acc.Groups[i] = append(acc.Groups[i], uint32(at))
		}
	}
	return acc, false, nil
}

// requiredItems is like kind.Inverted.Required, for a whole condition.
func (a *Access) requiredItems(x *Execution, k kind.Inverted, c *ItemCond) ([][][]byte, error) {
	if c.Of == nil {
		v, err := c.Operand.Eval(x.C, nil, 0)
		if err != nil || v.IsNull() {
			return [][][]byte{nil}, err
		}
		return k.Required(a.Index, c.Operator, v), nil
	}
	var branches [][][][]byte
	for i := range c.Of {
		groups, err := a.requiredItems(x, k, &c.Of[i])
		if err != nil {
			return nil, err
		}
		branches = append(branches, groups)
	}
	if c.Any {
		return requiredByAny(branches), nil
	}
	return slices.Concat(branches...), nil
}

// requiredByAny returns groups that a row satisfies if it satisfies one of the branches. Each group
// is the union of one group of every branch.
func requiredByAny(branches [][][][]byte) [][][]byte {
	n := 1
	branches = slices.DeleteFunc(branches, matchesNothing)
	for _, b := range branches {
		if len(b) == 0 {
			return nil
		}
		n = max(n, min(len(b), maxItemGroups))
	}
	groups := make([][][]byte, n)
	for i := range groups {
		for _, b := range branches {
			groups[i] = append(groups[i], b[i%len(b)]...)
		}
		groups[i] = distinctItems(groups[i])
	}
	return groups
}

func matchesNothing(groups [][][]byte) bool {
	return slices.ContainsFunc(groups, func(g [][]byte) bool { return len(g) == 0 })
}

func distinctItems(items [][]byte) [][]byte {
	slices.SortFunc(items, bytes.Compare)
	return slices.CompactFunc(items, bytes.Equal)
}

// itemsOp returns the operation that reads rows by their items, or nil if no row can match.
func (a *Access) itemsOp(x *Execution, src plan.Source) (plan.Op, error) {
	acc, none, err := a.resolveItems(x)
	switch {
	case none || err != nil:
		return nil, err
	case acc.Index == 0:
		return &plan.Scan{Source: src}, nil
	}
	return &plan.Expand{Source: src, Index: acc.Index, Spans: acc.Spans, Groups: acc.Groups}, nil
}

func (c *ItemCond) text() string {
	if c.Of == nil {
		return c.Text
	}
	all := make([]string, len(c.Of))
	for i := range c.Of {
		all[i] = c.Of[i].text()
	}
	if all = slices.Compact(all); c.Any && len(all) > 1 {
		return "(" + strings.Join(all, " OR ") + ")"
	}
	return strings.Join(all, ", ")
}
