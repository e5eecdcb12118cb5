package command

import (
	"math"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	const pushes = Grows | Signals
	registerCommands("list", []Spec{
		{Name: "lpush", Arity: -3, Does: pushes, Keys: oneKey, Run: pushList(object.Left, true), Summary: "Adds values at the left end of a list."},
		{Name: "rpush", Arity: -3, Does: pushes, Keys: oneKey, Run: pushList(object.Right, true), Summary: "Adds values at the right end of a list."},
		{Name: "lpushx", Arity: -3, Does: pushes, Keys: oneKey, Run: pushList(object.Left, false), Summary: "Like LPUSH, but only if the list exists."},
		{Name: "rpushx", Arity: -3, Does: pushes, Keys: oneKey, Run: pushList(object.Right, false), Summary: "Like RPUSH, but only if the list exists."},
		{Name: "linsert", Arity: 5, Does: pushes, Keys: oneKey, Run: linsert, Summary: "Inserts a value before or after another value in a list."},
		{Name: "lset", Arity: 4, Does: Grows, Keys: oneKey, Run: lset, Summary: "Replaces the value at an index of a list."},
		{Name: "lrem", Arity: 4, Does: Removes, Keys: oneKey, Run: lrem, Summary: "Removes occurrences of a value from a list."},
		{Name: "ltrim", Arity: 4, Does: Removes, Keys: oneKey, Run: ltrim, Summary: "Removes all but a part of a list."},
		{Name: "llen", Arity: 2, Does: Reads, Keys: oneKey, Run: llen, Summary: "Counts the values of a list."},
		{Name: "lindex", Arity: 3, Does: Reads, Keys: oneKey, Run: lindex, Summary: "Returns the value at an index of a list."},
		{Name: "lrange", Arity: 4, Does: Reads, Keys: oneKey, Run: lrange, Summary: "Returns a part of a list."},
		{Name: "lpos", Arity: -3, Does: Reads, Keys: oneKey, Run: lpos, Summary: "Returns the indexes of a value in a list."},
	})
}

// pushValues adds values to the key's list l, creating the list if l is nil, and returns the new length.
func (c *Call) pushValues(key []byte, l *object.List, at object.End, values ...[]byte) int {
	if l == nil {
		l = createItems[*object.List](c, key, object.KindList)
	}
	for _, v := range values {
		l.Push(at, v)
	}
	if at == object.Left {
		c.recordChange(key, l, keyspace.ListEvents, "lpush")
	} else {
		c.recordChange(key, l, keyspace.ListEvents, "rpush")
	}
	return l.Len()
}

func pushList(at object.End, creates bool) func(*Call) {
	return func(c *Call) {
		if l, ok := lookupItems[*object.List](c, c.Args[1]); ok && (l != nil || creates) {
			c.Count(c.pushValues(c.Args[1], l, at, c.Args[2:]...))
		} else if ok {
			c.Int(0)
		}
	}
}

func linsert(c *Call) {
	after := Is(c.Args[2], "after")
	if !after && !Is(c.Args[2], "before") {
		c.Error(errSyntax)
		return
	}
	l, ok := lookupItems[*object.List](c, c.Args[1])
	if l == nil {
		if ok {
			c.Int(0)
		}
		return
	}
	place := -1
	for i, v := range l.Values(object.Left, 0) {
		if v == string(c.Args[3]) {
			place = i
			break
		}
	}
	if place < 0 {
		c.Int(-1)
		return
	}
	if after {
		place++
	}
	l.Insert(place, c.Args[4])
	c.recordChange(c.Args[1], l, keyspace.ListEvents, "linsert")
	c.Count(l.Len())
}

// listIndex parses argument 2 as a list index, which counts from the end if negative. It returns -1
// if the index is out of range.
func (c *Call) listIndex(l *object.List) (place int, ok bool) {
	i, ok := c.parseIntArg(2)
	if i < 0 {
		i += int64(l.Len())
	}
	if i < 0 || i >= int64(l.Len()) {
		return -1, ok
	}
	return int(i), ok
}

func lset(c *Call) {
	l, ok := lookupItems[*object.List](c, c.Args[1])
	if l == nil {
		if ok {
			c.Error(errNoSuchKey)
		}
	} else if i, ok := c.listIndex(l); ok && i < 0 {
		c.Error("ERR index out of range")
	} else if ok {
		l.Set(i, c.Args[3])
		c.recordChange(c.Args[1], l, keyspace.ListEvents, "lset")
		c.OK()
	}
}

func lindex(c *Call) {
	l, ok := lookupItems[*object.List](c, c.Args[1])
	i := -1
	if l != nil {
		i, ok = c.listIndex(l)
	}
	if ok && i < 0 {
		c.Null()
	} else if ok {
		c.String(l.At(i))
	}
}

func llen(c *Call) {
	if l, ok := lookupItems[*object.List](c, c.Args[1]); ok {
		c.Count(l.Len())
	}
}

func lrem(c *Call) {
	count, ok := c.parseIntArg(2)
	if !ok {
		return
	}
	l, ok := lookupItems[*object.List](c, c.Args[1])
	if !ok {
		return
	}
	n, from, limit := 0, object.End(count < 0), max(count, -count)
	if limit <= 0 || limit > int64(l.Len()) {
		limit = int64(l.Len())
	}
	if l != nil {
		n = l.Remove(c.Args[3], from, int(limit))
	}
	if c.Count(n); n > 0 {
		c.recordChange(c.Args[1], l, keyspace.ListEvents, "lrem")
	}
}

// listPart returns the key's list and the range of n values that arguments 2 and 3 select.
func (c *Call) listPart() (l *object.List, from, n int, ok bool) {
	first, last, ok := c.twoIntegers(2)
	if ok {
		l, ok = lookupItems[*object.List](c, c.Args[1])
	}
	length := int64(l.Len())
	if first < 0 {
		first = max(first+length, 0)
	}
	if last < 0 {
		last += length
	}
	if last = min(last, length-1); first > last {
		return l, 0, 0, ok
	}
	return l, int(first), int(last - first + 1), ok
}

// writeValues writes an array of n values of a list.
func (c *Call) writeValues(l *object.List, from object.End, skip, n int) {
	if c.Array(n); n == 0 {
		return
	}
	for _, v := range l.Values(from, skip) {
		c.String(v)
		if n--; n == 0 {
			break
		}
	}
}

func lrange(c *Call) {
	if l, from, n, ok := c.listPart(); ok {
		c.writeValues(l, object.Left, from, n)
	}
}

func ltrim(c *Call) {
	l, from, n, ok := c.listPart()
	if !ok {
		return
	}
	if c.OK(); l != nil {
		l.Trim(object.Left, from)
		l.Trim(object.Right, l.Len()-n)
		c.recordChange(c.Args[1], l, keyspace.ListEvents, "ltrim")
	}
}

// lposOptions holds the options of LPOS. A count or maxlen of 0 means no limit, and a count of -1
// means that COUNT was not given.
type lposOptions struct{ rank, count, maxlen int64 }

func (c *Call) lposOptions() (o lposOptions, ok bool) {
	o, ok = lposOptions{rank: 1, count: -1}, true
	for i := 3; ok && i < len(c.Args); i += 2 {
		switch word, more := c.Args[i], i+1 < len(c.Args); {
		case more && Is(word, "rank"):
			if o.rank, ok = c.parseNegatableInt(i + 1); ok && o.rank == 0 {
				c.Error("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
					"or use negative to start from the end of the list")
				return o, false
			}
		case more && Is(word, "count"):
			o.count, ok = c.notBelow(i+1, 0, "ERR COUNT can't be negative")
		case more && Is(word, "maxlen"):
			o.maxlen, ok = c.notBelow(i+1, 0, "ERR MAXLEN can't be negative")
		default:
			c.Error(errSyntax)
			return o, false
		}
	}
	return o, ok
}

// parseNegatableInt parses argument i as an integer that can be negated without overflow.
func (c *Call) parseNegatableInt(i int) (n int64, ok bool) {
	if n, ok = c.parseIntArg(i); ok && n == math.MinInt64 {
		c.Error("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
		return 0, false
	}
	return n, ok
}

func lpos(c *Call) {
	opt, ok := c.lposOptions()
	if !ok {
		return
	}
	l, ok := lookupItems[*object.List](c, c.Args[1])
	if !ok {
		return
	}
	at, skip := len(c.Buf), max(opt.rank, -opt.rank)-1
	var seen, found int64
	if l != nil {
		for i, v := range l.Values(object.End(opt.rank < 0), 0) {
			if v == string(c.Args[2]) {
				if skip--; skip < 0 {
					c.Count(i)
					found++
				}
			}
			if seen++; seen == opt.maxlen || found > 0 && (opt.count < 0 || found == opt.count) {
				break
			}
		}
	}
	if opt.count >= 0 {
		c.ArrayAt(at, int(found))
	} else if found == 0 {
		c.Null()
	}
}
