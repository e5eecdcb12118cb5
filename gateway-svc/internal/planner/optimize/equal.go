package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// EqualityOperands returns the operands of a condition l = r. ok is true only if they can serve as
// the keys of a hash join.
func EqualityOperands(c expr.Expr) (l, r expr.Expr, ok bool) {
	call, ok := c.(*expr.Call)
	if !ok || len(call.Args) != 2 || expr.Comparison(call.Func) != expr.EQ {
		return nil, nil, false
	}
	l, r = call.Args[0], call.Args[1]
	return l, r, !logical.HasSubquery(c) && !expr.IsVolatile(c) && logical.IsKeyComparable(l.Type(), r.Type())
}

// member is a column of an item that belongs to an equivalence class.
type member struct {
	x     expr.Expr
	item  *item
	class int
}

// equalityMember returns one operand of an equality as a member. The result has no item if the operand is
// not a column.
func (k *joinBlock) equalityMember(c *cond, side int) member {
	if _, ok := StripRelabel(c.sides[side]).(*expr.Column); !ok || c.of[side] == 0 {
		return member{}
	}
	return member{x: c.sides[side], item: k.items[c.of[side].Only()]}
}

// maxMembers limits the number of columns in the equivalence classes of one join block.
const maxMembers = 128

// deriveImpliedConds adds the conditions that equalities imply. Columns that inner joins equate form an
// equivalence class: each member equals every other member, and a term on one member holds for all
// of them. The right side of any other join receives conditions through its ON clause, but
// contributes none.
func (k *joinBlock) deriveImpliedConds() {
	members := k.equivalenceClasses()
	said := make([][]term, len(members))
	for i, m := range members {
		said[i] = k.termsOf(m)
	}
	for i, a := range members {
		for n, b := range members {
			if a.class != b.class || n == i {
				continue
			}
			b.addImpliedConds(said[i])
			if n > i && a.item != b.item {
				if x := (&term{op: expr.EQ, x: b.x}).applyTo(a.x); x != nil {
					c := k.newCond(x)
					c.class, c.derived = a.class, true
				}
			}
		}
	}
	for _, c := range k.conds {
		for side := range 2 {
			to, from := k.equalityMember(c, side), k.equalityMember(c, 1-side)
			if c.on != nil && !c.on.NotIn && to.item == c.on && from.item != nil && from.item != c.on {
				to.addImpliedConds(k.termsOf(from))
			}
		}
	}
}

// equivalenceClasses computes the equivalence classes, and records the class in each condition that
// contributes to one.
func (k *joinBlock) equivalenceClasses() (members []member) {
	place := func(m member) int {
		at := slices.IndexFunc(members, func(o member) bool { return logical.SameExpr(o.x, m.x) })
		if at < 0 {
			at, m.class = len(members), len(members)+1
			members = append(members, m)
		}
		return at
	}
	in := map[*cond]int{}
	for _, c := range k.conds {
		a, b := k.equalityMember(c, 0), k.equalityMember(c, 1)
		if c.on != nil || a.item == nil || b.item == nil || a.item.Kind != exec.InnerJoin || b.item.Kind != exec.InnerJoin || len(members) >= maxMembers {
			continue
		}
		l, r := place(a), place(b)
		in[c] = l
		from, to := members[r].class, members[l].class
		for i := range members {
			if members[i].class == from {
				members[i].class = to
			}
		}
	}
	for c, at := range in {
		c.class = members[at].class
	}
	return members
}

// termsOf returns the terms that an item's own conditions impose on the member's column.
func (k *joinBlock) termsOf(m member) []term {
	return slices.DeleteFunc(k.lo.extractTerms(m.item.own, m.item.cols), func(t term) bool {
		return isNotNull(&t) || !logical.SameExpr(t.of, StripRelabel(m.x)) || logical.HasSubquery(m.item.own[t.cond])
	})
}

// maxImpliedConds is the number of conditions above which an item receives no more implied conditions.
const maxImpliedConds = 32

// addImpliedConds copies terms on an equivalent column to the member's item, rewritten for the member's
// column.
func (m member) addImpliedConds(terms []term) {
	for i := 0; i < len(terms) && len(m.item.own) <= maxImpliedConds; i++ {
		if x := terms[i].applyTo(m.x); x != nil && !logical.ContainsExpr(m.item.own, x) {
			m.item.own = append(m.item.own, x)
		}
	}
}
