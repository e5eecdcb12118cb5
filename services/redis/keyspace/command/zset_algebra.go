package command

import (
	"fmt"
	"math"
	"slices"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	read, stored := KeySpec{More: keysAfterCount(1)}, KeySpec{First: 1, Last: 1, Step: 1, More: keysAfterCount(2)}
	registerCommands("sorted-set", []Spec{
		{Name: "zunion", Arity: -3, Does: Reads, Keys: read, Run: zsetUnion.reply, Summary: "Returns the members that are in any of the given sorted sets."},
		{Name: "zinter", Arity: -3, Does: Reads, Keys: read, Run: zsetInter.reply, Summary: "Returns the members that are in all of the given sorted sets."},
		{Name: "zdiff", Arity: -3, Does: Reads, Keys: read, Run: zsetDiff.reply, Summary: "Returns the members of a sorted set that others lack."},
		{Name: "zunionstore", Arity: -4, Does: stores | Signals, Keys: stored, Run: zsetUnion.store, Summary: "Stores what ZUNION returns."},
		{Name: "zinterstore", Arity: -4, Does: stores | Signals, Keys: stored, Run: zsetInter.store, Summary: "Stores what ZINTER returns."},
		{Name: "zdiffstore", Arity: -4, Does: stores | Signals, Keys: stored, Run: zsetDiff.store, Summary: "Stores what ZDIFF returns."},
		{Name: "zintercard", Arity: -3, Does: Reads, Keys: read, Run: zintercard, Summary: "Counts what ZINTER returns."},
	})
}

// zsetOperation is an operation that combines sorted sets.
type zsetOperation uint8

const (
	zsetUnion zsetOperation = iota
	zsetInter
	zsetDiff
	zsetInterCount
)

// maxZSetSteps limits how many members one command visits and looks up. Because of weights,
// repeated keys cannot be deduplicated, so a short command could otherwise request hours of work.
const maxZSetSteps = 1 << 26

// zsetOperand is a sorted set, or a plain set whose members have the score 1. One of the two fields
// is empty.
type zsetOperand struct {
	zset   *object.ZSet
	set    *object.Set
	weight float64
}

func (o zsetOperand) len() int { return o.zset.Len() + o.set.Len() }

func (o zsetOperand) score(member []byte) (float64, bool) {
	if o.set.Has(member) {
		return 1, true
	}
	return o.zset.Score(member)
}

func (o zsetOperand) each(yield func(member []byte, score float64) bool) {
	for member := range o.set.Each {
		if !yield(member, 1) {
			return
		}
	}
	for s := range o.zset.Range(0, o.zset.Len(), false) {
		if !yield(s.Bytes(), s.Score) {
			return
		}
	}
}

// zsetAlgebra holds the parsed arguments of a command in this file.
type zsetAlgebra struct {
	call       *Call
	operands   []zsetOperand
	min, max   bool // if neither is set, scores are summed
	withScores bool
	limit      int64
	steps      int
}

// parseArguments parses the arguments starting with numkeys, which is argument at.
func (op zsetOperation) parseArguments(c *Call, at int) (a zsetAlgebra, ok bool) {
	a.call = c
	n, ok := c.parseIntArg(at)
	switch {
	case !ok:
		return a, false
	case n < 1:
		c.Error("ERR at least 1 input key is needed for '" + c.spec.Name + "' command")
		return a, false
	case n >= int64(len(c.Args)-at):
		c.Error(errSyntax)
		return a, false
	}
	for _, key := range c.Args[at+1:][:n] {
		operand := zsetOperand{noZSet, noSet, 1}
		if o := c.DB.Get(key); o != nil && o.Kind() == object.KindSet {
			operand.set = o.Items.(*object.Set)
		} else if operand.zset, ok = c.zsetOf(key); !ok {
			return a, false
		}
		a.operands = append(a.operands, operand)
	}
	if ok = a.parseOptions(c, op, at+1+int(n), at > 1); ok && op != zsetDiff {
		// Start with the smallest set as Redis does, so that sums are rounded identically.
		slices.SortStableFunc(a.operands, func(x, y zsetOperand) int { return x.len() - y.len() })
	}
	return a, ok
}

func (a *zsetAlgebra) parseOptions(c *Call, op zsetOperation, i int, stored bool) (ok bool) {
	weighs := op == zsetUnion || op == zsetInter
	for ; i < len(c.Args); i++ {
		switch word, left := c.Args[i], len(c.Args)-i-1; {
		case weighs && left >= len(a.operands) && Is(word, "weights"):
			for k := range a.operands {
				i++
				if a.operands[k].weight, ok = parseFloat(c.Args[i]); !ok {
					c.Error("ERR weight value is not a float")
					return false
				}
			}
		case weighs && left > 0 && Is(word, "aggregate"):
			i++
			if a.min, a.max = Is(c.Args[i], "min"), Is(c.Args[i], "max"); !a.min && !a.max && !Is(c.Args[i], "sum") {
				c.Error(errSyntax)
				return false
			}
		case op != zsetInterCount && !stored && Is(word, "withscores"):
			a.withScores = true
		case op == zsetInterCount && left > 0 && Is(word, "limit"):
			i++
			if a.limit, ok = c.notBelow(i, 0, errNegativeLimit); !ok {
				return false
			}
		default:
			c.Error(errSyntax)
			return false
		}
	}
	return true
}

// orZero replaces NaN with 0. NaN results from adding opposite infinities, or from weighting an
// infinity with 0.
func orZero(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

func (a *zsetAlgebra) aggregate(sofar, score float64) float64 {
	switch {
	case !a.min && !a.max:
		return orZero(sofar + score)
	case a.min && score < sofar, a.max && score > sofar:
		return score
	}
	return sofar
}

// spendOnMember counts the work for one member and reports whether the command may continue.
func (a *zsetAlgebra) spendOnMember(member []byte) bool {
	a.steps++
	return a.steps <= maxZSetSteps && a.call.spendOnElement(len(member))
}

// finishedWithinLimits reports whether the operation completed within its limits.
func (a *zsetAlgebra) finishedWithinLimits(c *Call) bool {
	if a.steps > maxZSetSteps {
		c.Error(fmt.Sprintf("ERR the command would look at more than %d members: use fewer keys", maxZSetSteps))
	}
	return a.steps <= maxZSetSteps && !c.Stopped()
}

func (a *zsetAlgebra) union(yield func([]byte, float64) bool) {
	var scores object.Dict[float64]
	for _, o := range a.operands {
		for member, score := range o.each {
			if !a.spendOnMember(member) {
				return
			}
			score = orZero(float64(score * o.weight))
			i, added := scores.Put(member)
			if !added {
				score = a.aggregate(*scores.Value(i), score)
			}
			*scores.Value(i) = score
		}
	}
	for i := 0; i < scores.Len() && yield(object.Scored{Member: scores.Name(i)}.Bytes(), *scores.Value(i)); i++ {
	}
}

// filterMembers yields the members of the first operand that are in all other operands or, if shared is
// false, in none of them.
func (a *zsetAlgebra) filterMembers(shared bool, yield func([]byte, float64) bool) {
members:
	for member, score := range a.operands[0].each {
		score = orZero(float64(score * a.operands[0].weight))
		for _, o := range a.operands[1:] {
			other, found := o.score(member)
			switch {
			case !a.spendOnMember(member):
				return
			case found != shared:
				continue members
			case found:
				score = a.aggregate(score, float64(other*o.weight))
			}
		}
		if !yield(member, score) {
			return
		}
	}
}

// computeResult returns the result as a new sorted set, or nil after an error.
func (op zsetOperation) computeResult(c *Call, at int) (z *object.ZSet, withScores bool) {
	a, ok := op.parseArguments(c, at)
	if !ok {
		return nil, false
	}
	z = new(object.ZSet)
	add := func(member []byte, score float64) bool {
		z.Set(member, score)
		return c.spendOnElement(len(member))
	}
	if op == zsetUnion {
		a.union(add)
	} else {
		a.filterMembers(op == zsetInter, add)
	}
	if !a.finishedWithinLimits(c) {
		return nil, false
	}
	return z, a.withScores
}

func (op zsetOperation) reply(c *Call) {
	if z, withScores := op.computeResult(c, 1); z != nil {
		c.replyRange(z, 0, z.Len(), false, withScores)
	}
}

func (op zsetOperation) store(c *Call) {
	z, _ := op.computeResult(c, 2)
	if z == nil {
		return
	}
	for rank := z.Search(func(s object.Scored) bool { return s.Score >= 0 }); rank < z.Len() && z.At(rank).Score == 0; rank++ {
		s := z.Remove(rank)
		if !c.spendOnElement(len(s.Member)) {
			return
		}
		z.Set(s.Bytes(), keptScore(s.Score, z.Len()+1))
	}
	c.storeMembers(c.Args[1], z, keyspace.ZSetEvents, c.spec.Name)
}

func zintercard(c *Call) {
	a, ok := zsetInterCount.parseArguments(c, 1)
	if !ok {
		return
	}
	var n int64
	a.filterMembers(true, func([]byte, float64) bool {
		n++
		return n != a.limit
	})
	if a.finishedWithinLimits(c) {
		c.Int(n)
	}
}
