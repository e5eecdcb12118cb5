package command

import (
	"cmp"
	"math"
	"math/rand/v2"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/redis/resp"
)

func init() {
	registerCommands("sorted-set", []Spec{
		{Name: "zadd", Arity: -4, Does: Grows | Signals, Keys: oneKey, Run: zadd, Summary: "Adds members to a sorted set, or sets their scores."},
		{Name: "zincrby", Arity: 4, Does: Reads | Grows | Signals, Keys: oneKey, Run: zadd, Summary: "Adds to the score of a member."},
		{Name: "zrem", Arity: -3, Does: Removes, Keys: oneKey, Run: zrem, Summary: "Removes members from a sorted set."},
		{Name: "zcard", Arity: 2, Does: Reads, Keys: oneKey, Run: zcard, Summary: "Counts the members of a sorted set."},
		{Name: "zscore", Arity: 3, Does: Reads, Keys: oneKey, Run: zscore, Summary: "Returns the score of a member."},
		{Name: "zmscore", Arity: -3, Does: Reads, Keys: oneKey, Run: zscore, Summary: "Returns the scores of members."},
		{Name: "zrank", Arity: 3, Does: Reads, Keys: oneKey, Run: zrank, Summary: "Returns the rank of a member, from the lowest score."},
		{Name: "zrevrank", Arity: 3, Does: Reads, Keys: oneKey, Run: zrank, Summary: "Returns the rank of a member, from the highest score."},
		{Name: "zrandmember", Arity: -2, Does: Reads, Keys: oneKey, Run: zrandmember, Summary: "Returns random members of a sorted set."},
		{Name: "zscan", Arity: -3, Does: Reads, Keys: oneKey, Run: zscan, Summary: "Returns members and their scores, some at a time."},
	})
	const pops = Reads | Removes
	beforeLast := KeySpec{First: 1, Last: -2, Step: 1}
	registerCommands("sorted-set", []Spec{
		{Name: "zpopmin", Arity: -2, Does: pops, Keys: oneKey, Run: zsetLow.pop, Summary: "Removes the members with the lowest scores, and returns them."},
		{Name: "zpopmax", Arity: -2, Does: pops, Keys: oneKey, Run: zsetHigh.pop, Summary: "Removes the members with the highest scores, and returns them."},
		{Name: "zmpop", Arity: -4, Does: pops, Keys: KeySpec{More: keysAfterCount(1)}, Run: func(c *Call) { zmpop(c, 1) },
			Summary: "Pops members of the first sorted set that has any."},
		{Name: "bzpopmin", Arity: -3, Does: pops | Blocks, Keys: beforeLast, Run: zsetLow.blockingPop, Ready: zsetReady,
			Summary: "Pops the member with the lowest score, and may wait for one."},
		{Name: "bzpopmax", Arity: -3, Does: pops | Blocks, Keys: beforeLast, Run: zsetHigh.blockingPop, Ready: zsetReady,
			Summary: "Pops the member with the highest score, and may wait for one."},
		{Name: "bzmpop", Arity: -5, Does: pops | Blocks, Keys: KeySpec{More: keysAfterCount(2)}, Run: func(c *Call) { zmpop(c, 2) }, Ready: zsetReady,
			Summary: "Does what ZMPOP does, and may wait for a member."},
	})
}

// noZSet represents a missing key. It is never modified.
var noZSet = new(object.ZSet)

// zsetOf returns the sorted set stored at a key, or noZSet if the key does not exist.
func (c *Call) zsetOf(key []byte) (*object.ZSet, bool) {
	z, ok := lookupItems[*object.ZSet](c, key)
	return cmp.Or(z, noZSet), ok
}

// zaddOptions holds the options of ZADD, and the subset that GEOADD has.
type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// parseOption parses an option that ZADD and GEOADD share, and returns false for any other argument.
func (o *zaddOptions) parseOption(arg []byte) bool {
	nx, xx, ch := Is(arg, "nx"), Is(arg, "xx"), Is(arg, "ch")
	o.nx, o.xx, o.ch = o.nx || nx, o.xx || xx, o.ch || ch
	return nx || xx || ch
}

func zadd(c *Call) {
	o, first := zaddOptions{incr: c.spec.Name == "zincrby"}, 2
	for ; first < len(c.Args); first++ {
		gt, lt, incr := Is(c.Args[first], "gt"), Is(c.Args[first], "lt"), Is(c.Args[first], "incr")
		if o.gt, o.lt, o.incr = o.gt || gt, o.lt || lt, o.incr || incr; !gt && !lt && !incr && !o.parseOption(c.Args[first]) {
			break
		}
	}
	switch n := len(c.Args) - first; {
	case n == 0 || n%2 != 0:
		c.Error(errSyntax)
	case o.nx && o.xx:
		c.Error("ERR XX and NX options at the same time are not compatible")
	case o.nx && (o.gt || o.lt) || o.gt && o.lt:
		c.Error("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && n > 2:
		c.Error("ERR INCR option supports a single increment-element pair")
	case !o.incr || c.requireEffects(Reads, c.Args[1]):
		scores := make([]float64, 0, 16)
		for i := first; i < len(c.Args); i += 2 {
			score, ok := c.parseFloatArg(i)
			if !ok {
				return
			}
			scores = append(scores, score)
		}
		o.addMembers(c, scores, first+1, 2)
	}
}

// addMembers sets the scores of the members, which are every step-th argument starting at first.
func (o zaddOptions) addMembers(c *Call, scores []float64, first, step int) {
	key := c.Args[1]
	z, ok := c.zsetOf(key)
	if !ok {
		return
	}
	if z == noZSet && !o.xx {
		z = createItems[*object.ZSet](c, key, object.KindZSet)
	}
	before, changes, event := z.Len(), 0, "zadd"
	for i, score := range scores {
		member := c.Args[first+i*step]
		old, found := z.Score(member)
		if found && o.incr {
			score += old
		}
		if math.IsNaN(score) && !o.nx {
			c.Error("ERR resulting score is not a number (NaN)")
			return
		}
		refused := !found && o.xx || found && (o.nx || o.gt && score <= old || o.lt && score >= old)
		if !refused && (!found || score != old) {
			z.Set(member, keptScore(score, z.Len()))
			changes++
		}
		if o.incr {
			event = "zincr"
			c.replyScore(score, !refused)
		}
	}
	if changes > 0 {
		c.recordChange(key, z, keyspace.ZSetEvents, event)
	}
	switch {
	case o.incr:
	case o.ch:
		c.Count(changes)
	default:
		c.Count(z.Len() - before)
	}
}

// keptScore returns the score as stored in a set of n members. Redis's encoding for up to 128
// members turns -0 into 0.
func keptScore(score float64, n int) float64 {
	if score == 0 && n <= 128 {
		return 0
	}
	return score
}

func (c *Call) replyScore(score float64, found bool) {
	if found {
		c.Double(score)
	} else {
		c.Null()
	}
}

func zrem(c *Call) {
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	before := z.Len()
	for _, member := range c.Args[2:] {
		if rank, found := z.Rank(member); found {
			z.Remove(rank)
		}
	}
	if c.Count(before - z.Len()); z.Len() < before {
		c.recordChange(c.Args[1], z, keyspace.ZSetEvents, "zrem")
	}
}

func zcard(c *Call) {
	if z, ok := c.zsetOf(c.Args[1]); ok {
		c.Count(z.Len())
	}
}

func zscore(c *Call) {
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	if c.spec.Name == "zmscore" {
		c.Array(len(c.Args) - 2)
	}
	for _, member := range c.Args[2:] {
		c.replyScore(z.Score(member))
	}
}

func zrank(c *Call) {
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	switch rank, found := z.Rank(c.Args[2]); {
	case !found:
		c.Null()
	case c.spec.Name == "zrevrank":
		c.Count(z.Len() - 1 - rank)
	default:
		c.Count(rank)
	}
}

func zrandmember(c *Call) {
	count, withScores, ok := int64(0), false, true
	if len(c.Args) > 2 {
		if count, withScores, ok = c.randomCount("withscores"); !ok {
			return
		}
	}
	switch z, ok := c.zsetOf(c.Args[1]); {
	case !ok:
	case len(c.Args) > 2:
		c.writeRandomSample(z.Len(), count, withScores, func(i int) {
			s := z.At(i)
			if c.String(s.Member); withScores {
				c.Double(s.Score)
			}
		})
	case z == noZSet:
		c.Null()
	default:
		c.String(z.At(rand.IntN(z.Len())).Member)
	}
}

func zscan(c *Call) {
	z, scan, ok := scanItems[*object.ZSet](c)
	if !ok {
		return
	}
	at, n := len(c.Buf), 0
	cursor := z.Scan(scan.Cursor, scan.Count, func(s object.Scored) {
		if matchesScan(c, &scan, s.Member) {
			var buf [32]byte
			c.String(s.Member)
			c.Bulk(resp.AppendDouble(buf[:0], s.Score))
			n += 2
		}
	})
	c.finishScanReply(at, n, cursor)
}

// zsetEnd is the end of a sorted set from which members are popped. Its value is the name of the
// keyspace event.
type zsetEnd string

const (
	zsetLow  zsetEnd = "zpopmin"
	zsetHigh zsetEnd = "zpopmax"
)

// popMembers pops n members and writes each with its score, as a two-element array if nested is set.
func (end zsetEnd) popMembers(c *Call, key []byte, z *object.ZSet, n int, nested bool) {
	for range n {
		rank := 0
		if end == zsetHigh {
			rank = z.Len() - 1
		}
		if nested {
			c.Array(2)
		}
		s := z.Remove(rank)
		c.String(s.Member)
		c.Double(s.Score)
	}
	if n > 0 {
		c.recordChange(key, z, keyspace.ZSetEvents, string(end))
	}
}

func (end zsetEnd) pop(c *Call) {
	count, ok := int64(1), true
	if len(c.Args) > 3 {
		c.Error(errSyntax)
		return
	}
	if len(c.Args) == 3 {
		if count, ok = c.notBelow(2, 0, errPositive); !ok {
			return
		}
	}
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	n, nested := int(min(count, int64(z.Len()))), c.V3 && len(c.Args) == 3
	if nested {
		c.Array(n)
	} else {
		c.Array(2 * n)
	}
	end.popMembers(c, c.Args[1], z, n, nested)
}

// firstZSet returns the first key that exists and its sorted set, or noZSet.
func (c *Call) firstZSet(keys [][]byte) (key []byte, z *object.ZSet, ok bool) {
	for _, key = range keys {
		if z, ok = c.zsetOf(key); !ok || z != noZSet {
			break
		}
	}
	return key, z, ok
}

func (end zsetEnd) blockingPop(c *Call) {
	timeout, ok := c.parseTimeoutArg(len(c.Args) - 1)
	if !ok {
		return
	}
	switch key, z, ok := c.firstZSet(c.Args[1 : len(c.Args)-1]); {
	case !ok:
	case z != noZSet:
		c.Array(3)
		c.Bulk(key)
		end.popMembers(c, key, z, 1, false)
	case !c.Block(timeout, c.Args):
		c.NullArray()
	}
}

// zmpopOptions parses the arguments starting with numkeys, which is argument at.
func zmpopOptions(c *Call, at int) (keys [][]byte, end zsetEnd, count int64, ok bool) {
	n, ok := c.notBelow(at, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return nil, "", 0, false
	}
	rest := c.Args[at+1:]
	if n >= int64(len(rest)) || !Is(rest[n], "min") && !Is(rest[n], "max") {
		c.Error(errSyntax)
		return nil, "", 0, false
	}
	if end, count = zsetLow, 1; Is(rest[n], "max") {
		end = zsetHigh
	}
	if keys, rest = rest[:n], rest[n+1:]; len(rest) >= 2 && Is(rest[0], "count") {
		count, ok = c.notBelow(len(c.Args)-len(rest)+1, 1, "ERR count should be greater than 0")
		rest = rest[2:]
	}
	if ok && len(rest) > 0 {
		c.Error(errSyntax)
		ok = false
	}
	return keys, end, count, ok
}

// zmpop implements ZMPOP, and BZMPOP if a timeout precedes argument at.
func zmpop(c *Call, at int) {
	keys, end, count, ok := zmpopOptions(c, at)
	timeout := timeoutFromMillis(0)
	if ok && at > 1 {
		timeout, ok = c.parseTimeoutArg(1)
	}
	if !ok {
		return
	}
	switch key, z, ok := c.firstZSet(keys); {
	case !ok:
	case z != noZSet:
		n := atMost(z.Len(), count)
		c.Array(2)
		c.Bulk(key)
		c.Array(n)
		end.popMembers(c, key, z, n, true)
	case at == 1 || !c.Block(timeout, c.Args):
		c.NullArray()
	}
}

func zsetReady(c *Call, key []byte) int {
	if o := c.DB.Get(key); o != nil && o.Kind() == object.KindZSet {
		return o.Items.Elements()
	}
	return 0
}
