package command

import (
	"bytes"
	"errors"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	reads := func(name string, q zrange, summary string) Spec {
		return Spec{Name: name, Arity: -4, Does: Reads, Keys: oneKey, Run: q.reply, Summary: summary}
	}
	registerCommands("sorted-set", []Spec{
		reads("zrange", zrange{open: true}, "Returns the members between two ranks, scores or strings."),
		reads("zrevrange", zrange{reverse: true}, "Returns the members between two ranks, from the highest."),
		reads("zrangebyscore", zrange{by: byScore}, "Returns the members between two scores."),
		reads("zrevrangebyscore", zrange{by: byScore, reverse: true}, "Returns the members between two scores, from the highest."),
		reads("zrangebylex", zrange{by: byLex}, "Returns the members between two strings."),
		reads("zrevrangebylex", zrange{by: byLex, reverse: true}, "Returns the members between two strings, from the highest."),
		{Name: "zrangestore", Arity: -5, Does: stores | Signals, Keys: twoKeys, Run: zrangestore, Summary: "Stores what ZRANGE returns."},
		{Name: "zcount", Arity: 4, Does: Reads, Keys: oneKey, Run: byScore.countRange, Summary: "Counts the members between two scores."},
		{Name: "zlexcount", Arity: 4, Does: Reads, Keys: oneKey, Run: byLex.countRange, Summary: "Counts the members between two strings."},
		{Name: "zremrangebyrank", Arity: 4, Does: Removes, Keys: oneKey, Run: byRank.removeRange, Summary: "Removes the members between two ranks."},
		{Name: "zremrangebyscore", Arity: 4, Does: Removes, Keys: oneKey, Run: byScore.removeRange, Summary: "Removes the members between two scores."},
		{Name: "zremrangebylex", Arity: 4, Does: Removes, Keys: oneKey, Run: byLex.removeRange, Summary: "Removes the members between two strings."},
	})
}

// zsetMeasure is the type of a range's bounds. Lexicographic bounds make sense only if all scores
// are equal.
type zsetMeasure uint8

const (
	byRank zsetMeasure = iota
	byScore
	byLex
)

// zsetBound is one end of a range.
type zsetBound struct {
	rank      int64
	score     float64
	text      []byte
	infinite  byte // '-' or '+' for an infinite lexicographic bound
	exclusive bool
}

// parseScoreBound parses a number as C's strtod does, which accepts more than parseFloat.
func parseScoreBound(b []byte) (float64, bool) {
	if b, _, _ = bytes.Cut(b, []byte{0}); len(b) == 0 {
		return 0, true
	}
	b = bytes.TrimLeft(b, " \t\n\v\f\r")
	if f, ok := parseFloat(b); ok {
		return f, true
	}
	f, err := strconv.ParseFloat(string(b), 64)
	return f, errors.Is(err, strconv.ErrRange) || err == nil && f == 0
}

func (by zsetMeasure) parseBound(c *Call, i int) (b zsetBound, ok bool) {
	arg := c.Args[i]
	b.text, b.exclusive = bytes.CutPrefix(arg, []byte("("))
	switch {
	case by == byRank:
		b.rank, ok = c.parseIntArg(i)
		return b, ok
	case by == byScore:
		if b.score, ok = parseScoreBound(b.text); !ok {
			c.Error("ERR min or max is not a float")
		}
		return b, ok
	case Is(arg, "-") || Is(arg, "+"):
		b.infinite = arg[0]
	case len(arg) > 0 && arg[0] == '[':
		b.text = arg[1:]
	case !b.exclusive:
		c.Error("ERR min or max not valid string range item")
		return b, false
	}
	return b, true
}

// boundRank returns the first rank of a range or, if upper is set, the rank after its end.
func (by zsetMeasure) boundRank(z *object.ZSet, b zsetBound, upper bool) int {
	beyond := b.exclusive != upper // members equal to the bound come before the edge
	switch n := int64(z.Len()); {
	case by == byRank:
		if b.rank < 0 {
			b.rank += n
		}
		if upper {
			return int(max(min(b.rank, n-1)+1, 0))
		}
		return int(max(min(b.rank, n), 0))
	case by == byScore:
		return z.Search(func(s object.Scored) bool { return s.Score > b.score || !beyond && s.Score == b.score })
	case b.infinite == '-':
		return 0
	case b.infinite == '+':
		return z.Len()
	}
	return z.Search(func(s object.Scored) bool { return s.Member > string(b.text) || !beyond && s.Member == string(b.text) })
}

// resolveRanks returns a key's sorted set, and the half-open range of ranks between the bounds in
// arguments low and high.
func (by zsetMeasure) resolveRanks(c *Call, key []byte, low, high int) (z *object.ZSet, from, to int, ok bool) {
	lower, ok := by.parseBound(c, low)
	if !ok {
		return nil, 0, 0, false
	}
	upper, ok := by.parseBound(c, high)
	if !ok {
		return nil, 0, 0, false
	}
	if z, ok = c.zsetOf(key); !ok {
		return nil, 0, 0, false
	}
	from = by.boundRank(z, lower, false)
	return z, from, max(from, by.boundRank(z, upper, true)), true
}

func (by zsetMeasure) countRange(c *Call) {
	if _, from, to, ok := by.resolveRanks(c, c.Args[1], 2, 3); ok {
		c.Count(to - from)
	}
}

func (by zsetMeasure) removeRange(c *Call) {
	z, from, to, ok := by.resolveRanks(c, c.Args[1], 2, 3)
	if !ok {
		return
	}
	for rank := to - 1; rank >= from; rank-- {
		z.Remove(rank)
	}
	if c.Count(to - from); to > from {
		c.recordChange(c.Args[1], z, keyspace.ZSetEvents, c.spec.Name)
	}
}

// zrange holds the parsed arguments of a command in the ZRANGE family.
type zrange struct {
	by            zsetMeasure
	reverse       bool
	open          bool // options may set by and reverse
	withScores    bool
	offset, limit int64 // a negative limit means no limit
}

// parseOptions parses the options starting at argument i.
func (q *zrange) parseOptions(c *Call, i int, stored bool) (ok bool) {
	for q.limit = -1; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case !stored && Is(word, "withscores"):
			q.withScores = true
		case i+2 < len(c.Args) && Is(word, "limit"):
			if q.offset, ok = c.parseIntArg(i + 1); ok {
				q.limit, ok = c.parseIntArg(i + 2)
			}
			if i += 2; !ok {
				return false
			}
		case q.open && !q.reverse && Is(word, "rev"):
			q.reverse = true
		case q.open && q.by == byRank && Is(word, "byscore"):
			q.by = byScore
		case q.open && q.by == byRank && Is(word, "bylex"):
			q.by = byLex
		default:
			c.Error(errSyntax)
			return false
		}
	}
	switch {
	case q.limit != -1 && q.by == byRank:
		c.Error("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	case q.withScores && q.by == byLex:
		c.Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
	default:
		return true
	}
	return false
}

// resolveRanks returns the sorted set whose key is argument at, and the requested range of ranks.
func (q *zrange) resolveRanks(c *Call, at int) (z *object.ZSet, from, to int, ok bool) {
	if !q.parseOptions(c, at+3, at > 1) {
		return nil, 0, 0, false
	}
	low, high := at+1, at+2
	if q.reverse && q.by != byRank {
		low, high = high, low
	}
	switch z, from, to, ok = q.by.resolveRanks(c, c.Args[at], low, high); {
	case !ok:
		return nil, 0, 0, false
	case q.by == byRank && q.reverse:
		return z, z.Len() - to, z.Len() - from, true
	case q.by == byRank:
		return z, from, to, true
	case q.offset < 0 || q.offset >= int64(to-from) || q.limit == 0:
		return z, 0, 0, true
	}
	skip := int(q.offset)
	n := atMost(to-from-skip, q.limit)
	if q.reverse {
		return z, to - skip - n, to - skip, true
	}
	return z, from + skip, from + skip + n, true
}

func (q zrange) reply(c *Call) {
	if z, from, to, ok := q.resolveRanks(c, 1); ok {
		c.replyRange(z, from, to, q.reverse, q.withScores)
	}
}

func (c *Call) replyRange(z *object.ZSet, from, to int, reverse, withScores bool) {
	if withScores && !c.V3 {
		c.Array(2 * (to - from))
	} else {
		c.Array(to - from)
	}
	for s := range z.Range(from, to, reverse) {
		if withScores && c.V3 {
			c.Array(2)
		}
		if c.String(s.Member); withScores {
			c.Double(s.Score)
		}
	}
}

func zrangestore(c *Call) {
	q := zrange{open: true}
	z, from, to, ok := q.resolveRanks(c, 2)
	if !ok {
		return
	}
	result := new(object.ZSet)
	for s := range z.Range(from, to, false) {
		if !c.spendOnElement(len(s.Member)) {
			return
		}
		result.Set(s.Bytes(), keptScore(s.Score, to-from))
	}
	c.storeMembers(c.Args[1], result, keyspace.ZSetEvents, "zrangestore")
}
