package fulltext

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/sql/value/tsearch"
)

// flatNode is a node of a query in which nested ANDs and nested ORs are merged, so that their
// operands can be matched in any order. The operands of the other operators are listed from right
// to left.
type flatNode struct {
	tsearch.Node
	operands []*flatNode
	// substituted is set on a replacement, which is not rewritten again.
	substituted bool
}

// Rewrite replaces every occurrence of target in a query with substitute, as ts_rewrite does.
func Rewrite(query, target, substitute tsearch.Query, interrupt Interrupt) (tsearch.Query, error) {
	if query.Len() == 0 || target.Len() == 0 {
		return query, nil
	}
	r := rewriter{pacer: pacer{interrupt: interrupt}, target: flatten(target.Tree(), true), substitute: substitute.Tree(), substituteSize: substitute.Len()}
	root := flatten(query.Tree(), true)
	r.sort(root)
	r.sort(r.target)
	switch root = r.rewrite(root); {
	case r.err != nil:
		return "", r.err
	case root == nil:
		return tsearch.EmptyQuery, nil
	}
	return tsearch.PackQuery(root.toBinary())
}

func flatten(n *tsearch.Node, merge bool) *flatNode {
	flat := &flatNode{Node: *n}
	flat.addOperands(n, merge)
	return flat
}

func (f *flatNode) addOperands(n *tsearch.Node, merge bool) {
	for _, operand := range [...]*tsearch.Node{n.Right, n.Left} {
		switch {
		case operand == nil:
		case merge && operand.Op == f.Op && (f.Op == tsearch.And || f.Op == tsearch.Or):
			f.addOperands(operand, merge)
		default:
			f.operands = append(f.operands, flatten(operand, merge))
		}
	}
}

// toBinary turns the node into a tree again. It nests operands in the order that PostgreSQL does.
func (f *flatNode) toBinary() *tsearch.Node {
	if f.Op == tsearch.Term {
		return &f.Node
	}
	root := &tsearch.Node{Op: f.Op, Distance: f.Distance, Right: f.operands[0].toBinary()}
	if f.Op == tsearch.Not {
		return root
	}
	root.Left = f.operands[1].toBinary()
	for _, operand := range slices.Backward(f.operands[2:]) {
		root = &tsearch.Node{Op: f.Op, Right: root, Left: operand.toBinary()}
	}
	return root
}

type rewriter struct {
	pacer
	target         *flatNode
	substitute     *tsearch.Node
	substituteSize int
	added          int // nodes of all replacements
}

// compare orders nodes as PostgreSQL does, which ignores weights and prefix flags.
func (r *rewriter) compare(a, b *flatNode) int {
	switch {
	case !r.spend(1):
		return 0
	case a.Op != b.Op:
		return cmp.Compare(b.Op, a.Op)
	case a.Op == tsearch.Term:
		return cmp.Or(cmp.Compare(int32(tsearch.Checksum(b.Lexeme)), int32(tsearch.Checksum(a.Lexeme))), strings.Compare(a.Lexeme, b.Lexeme))
	case len(a.operands) != len(b.operands):
		return len(b.operands) - len(a.operands)
	}
	return cmp.Or(slices.CompareFunc(a.operands, b.operands, r.compare), b.Distance-a.Distance)
}

func (r *rewriter) sort(n *flatNode) {
	for _, operand := range n.operands {
		r.sort(operand)
	}
	if r.spend(1) && n.Op != tsearch.Phrase {
		slices.SortStableFunc(n.operands, r.compare)
	}
}

// newSubstitute returns a copy of the substitute, or nil if that is empty.
func (r *rewriter) newSubstitute() *flatNode {
	if r.added += r.substituteSize; r.added > tsearch.MaxItems && r.err == nil {
		r.err = tsearch.ErrQueryTooLarge()
	}
	if r.substitute == nil || r.err != nil {
		return nil
	}
	n := flatten(r.substitute, false)
	n.substituted = true
	return n
}

// rewrite returns the rewritten node, or nil if nothing remains of it.
func (r *rewriter) rewrite(n *flatNode) *flatNode {
	switch {
	case n.substituted || r.err != nil:
		return n
	case r.compare(n, r.target) == 0:
		return r.newSubstitute()
	case n.Op == tsearch.Term:
		return n
	case n.Op == r.target.Op && len(n.operands) > len(r.target.operands):
		r.replaceOperands(n)
	}
	kept := n.operands[:0]
	for _, operand := range n.operands {
		if operand = r.rewrite(operand); operand != nil {
			kept = append(kept, operand)
		}
	}
	switch n.operands = kept; {
	case len(kept) == 0:
		return nil
	case len(kept) == 1 && n.Op != tsearch.Not:
		return kept[0]
	}
	return n
}

// replaceOperands replaces the target's operands in n, if n has all of them.
func (r *rewriter) replaceOperands(n *flatNode) {
	var others []*flatNode
	wanted := r.target.operands
	for _, operand := range n.operands {
		if len(wanted) > 0 && r.compare(operand, wanted[0]) == 0 {
			wanted = wanted[1:]
		} else {
			others = append(others, operand)
		}
	}
	if len(wanted) > 0 {
		return
	}
	if substitute := r.newSubstitute(); substitute != nil {
		others = append(others, substitute)
	}
	n.operands = others
	r.sort(n)
}
