package fulltext

import (
	"slices"

	"nodedb.internal/services/sql/value/tsearch"
)

// Matches reports whether a vector satisfies a query, as the operator @@ does.
func Matches(v tsearch.Vector, q tsearch.Query) bool {
	matches, _ := MatchesWithin(v, q, nil)
	return matches
}

// MatchesWithin is Matches for work that can be interrupted.
func MatchesWithin(v tsearch.Vector, q tsearch.Query, interrupt Interrupt) (bool, error) {
	m := matcher{query: q, vector: v, pacer: pacer{interrupt: interrupt}}
	matches := q.Len() > 0 && m.matches(0)
	return matches, m.err
}

// occurrence is a place where a term of a query occurs in a document.
type occurrence struct {
	index    int32 // in the caller's list of words
	position int32
}

// matcher evaluates a query against a vector or, if terms is set, against a range of words.
type matcher struct {
	pacer
	query  tsearch.Query
	vector tsearch.Vector

	// terms holds the occurrences of each item of the query in ascending order. Only those with an
	// index between first and last count.
	terms       [][]occurrence
	first, last int32
}

// matchesRange reports whether the words from first to last satisfy the query.
func (m *matcher) matchesRange(first, last int) bool {
	m.first, m.last = int32(first), int32(last)
	return m.matches(0)
}

// matches evaluates the subtree at item i.
func (m *matcher) matches(i int) bool {
	if !m.spend(1) {
		return false
	}
	switch item := m.query.Item(i); item.Op {
	case tsearch.Not:
		return !m.matches(i + 1)
	case tsearch.And:
		return m.matches(item.Left) && m.matches(i+1)
	case tsearch.Or:
		return m.matches(item.Left) || m.matches(i+1)
	case tsearch.Phrase:
		var buffer [64]int32
		set, _ := m.locate(i, buffer[:0])
		return !set.unknown && !set.isEmpty()
	default:
		return m.contains(i, item)
	}
}

// inRange returns the occurrences of item i that count.
func (m *matcher) inRange(i int) []occurrence {
	byIndex := func(o occurrence, index int32) int { return int(o.index - index) }
	from, _ := slices.BinarySearchFunc(m.terms[i], m.first, byIndex)
	to, _ := slices.BinarySearchFunc(m.terms[i], m.last+1, byIndex)
	return m.terms[i][from:to]
}

// contains reports whether a term occurs. A lexeme without positions has every weight.
func (m *matcher) contains(i int, term tsearch.Item) bool {
	if m.terms != nil {
		return len(m.inRange(i)) > 0
	}
	from, to := m.vector.Find(term.Lexeme, term.Prefix)
	m.spend(to - from)
	for entry := from; entry < to; entry++ {
		_, positions := m.vector.At(entry)
		if positions == "" {
			return true
		}
		for j := range positions.Len() {
			if term.Weights.Allows(positions.At(j).Weight()) {
				return true
			}
		}
	}
	return false
}

// positionSet tells where a subtree matches inside a phrase.
type positionSet struct {
	// ends lists the last position of each match in ascending order.
	ends []int32
	// negated means that the subtree matches everywhere except at ends.
	negated bool
	// width is the distance from the first to the last position of a match.
	width int32
	// unknown means that the answer depends on a lexeme that has no positions.
	unknown bool
}

func (s positionSet) isEmpty() bool { return len(s.ends) == 0 && !s.negated && !s.unknown }

// locate returns where the subtree at item i matches. The set's positions are appended to stack,
// which is returned too.
func (m *matcher) locate(i int, stack []int32) (positionSet, []int32) {
	item, base := m.query.Item(i), len(stack)
	if !m.spend(1) {
		return positionSet{}, stack
	}
	switch item.Op {
	case tsearch.Term:
		stack, known := m.appendPositions(stack, i, item)
		return positionSet{ends: stack[base:], unknown: !known}, stack
	case tsearch.Not:
		set, stack := m.locate(i+1, stack)
		set.negated = !set.negated
		return set, stack
	}
	left, stack := m.locate(item.Left, stack)
	if left.isEmpty() && item.Op != tsearch.Or {
		return positionSet{}, stack[:base]
	}
	right, stack := m.locate(i+1, stack)
	switch {
	case right.isEmpty() && (item.Op != tsearch.Or || left.isEmpty()):
		return positionSet{}, stack[:base]
	case left.unknown || right.unknown:
		return positionSet{unknown: true}, stack[:base]
	}
	m.spend(len(stack) - base)
	top := len(stack)
	set, stack := combine(item, left, right, stack)
	stack = append(stack[:base], stack[top:]...)
	set.ends, m.bytes = stack[base:], max(m.bytes, 4*cap(stack))
	return set, stack
}

// appendPositions appends the distinct positions of a term. It returns false if they are unknown.
func (m *matcher) appendPositions(dst []int32, i int, term tsearch.Item) ([]int32, bool) {
	base := len(dst)
	if m.terms != nil {
		for _, o := range m.inRange(i) {
			dst = append(dst, o.position)
		}
	} else {
		from, to := m.vector.Find(term.Lexeme, term.Prefix)
		for entry := from; entry < to; entry++ {
			_, positions := m.vector.At(entry)
			if positions == "" {
				return dst[:base], false
			}
			for j := range positions.Len() {
				if p := positions.At(j); term.Weights.Allows(p.Weight()) {
					dst = append(dst, int32(p.Number()))
				}
			}
		}
		if to-from > 1 {
			slices.Sort(dst[base:])
		}
	}
	m.spend(len(dst) - base)
	return dst[:base+len(slices.Compact(dst[base:]))], true
}

// combine applies a binary operator to two sets and appends the resulting positions to dst. A phrase
// shifts its left operand by the distance. AND and OR align the starts of their operands.
func combine(op tsearch.Item, left, right positionSet, dst []int32) (positionSet, []int32) {
	if left.isEmpty() {
		left.width = 0
	}
	if right.isEmpty() {
		right.width = 0
	}
	set := positionSet{width: max(left.width, right.width)}
	leftShift, rightShift := set.width-left.width, set.width-right.width
	if op.Op == tsearch.Phrase {
		leftShift, rightShift = int32(op.Distance)+right.width, 0
		set.width = left.width + leftShift
	}
	holds := func(inLeft, inRight bool) bool {
		if op.Op == tsearch.Or {
			return inLeft != left.negated || inRight != right.negated
		}
		return inLeft != left.negated && inRight != right.negated
	}
	// The result lists the positions that differ from those which neither operand lists.
	set.negated = holds(false, false)
	for l, r := left.ends, right.ends; len(l) > 0 || len(r) > 0; {
		inLeft := len(r) == 0 || len(l) > 0 && l[0]+leftShift <= r[0]+rightShift
		inRight := len(l) == 0 || len(r) > 0 && r[0]+rightShift <= l[0]+leftShift
		var position int32
		if inLeft {
			position, l = l[0]+leftShift, l[1:]
		}
		if inRight {
			position, r = r[0]+rightShift, r[1:]
		}
		if holds(inLeft, inRight) != set.negated {
			dst = append(dst, position)
		}
	}
	return set, dst
}
