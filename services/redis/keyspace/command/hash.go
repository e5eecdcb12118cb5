package command

import (
	"math/rand/v2"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("hash", []Spec{
		{Name: "hset", Arity: -4, Does: Grows, Keys: oneKey, Run: hset, Summary: "Sets fields of a hash, and counts the new ones."},
		{Name: "hmset", Arity: -4, Does: Grows, Keys: oneKey, Run: hset, Summary: "Sets fields of a hash."},
		{Name: "hsetnx", Arity: 4, Does: Grows, Keys: oneKey, Run: onHash(hsetnx), Summary: "Sets a field only if it does not exist."},
		{Name: "hincrby", Arity: 4, Does: Reads | Grows, Keys: oneKey, Run: hincrby, Summary: "Adds to the integer in a field."},
		{Name: "hincrbyfloat", Arity: 4, Does: Reads | Grows, Keys: oneKey, Run: hincrbyfloat, Summary: "Adds to the number in a field."},
		{Name: "hdel", Arity: -3, Does: Removes, Keys: oneKey, Run: onHash(hdel), Summary: "Removes fields of a hash."},
		{Name: "hget", Arity: 3, Does: Reads, Keys: oneKey, Run: onHash(hget), Summary: "Returns the value of a field."},
		{Name: "hmget", Arity: -3, Does: Reads, Keys: oneKey, Run: onHash(hmget), Summary: "Returns the values of several fields."},
		{Name: "hexists", Arity: 3, Does: Reads, Keys: oneKey, Run: onHash(hexists), Summary: "Checks whether a hash has a field."},
		{Name: "hstrlen", Arity: 3, Does: Reads, Keys: oneKey, Run: onHash(hstrlen), Summary: "Counts the bytes of a field's value."},
		{Name: "hlen", Arity: 2, Does: Reads, Keys: oneKey, Run: onHash(func(c *Call, h *object.Hash) { c.Count(h.Len()) }), Summary: "Counts the fields of a hash."},
		{Name: "hkeys", Arity: 2, Does: Reads, Keys: oneKey, Run: replyHash(true, false), Summary: "Returns all fields of a hash."},
		{Name: "hvals", Arity: 2, Does: Reads, Keys: oneKey, Run: replyHash(false, true), Summary: "Returns all values of a hash."},
		{Name: "hgetall", Arity: 2, Does: Reads, Keys: oneKey, Run: replyHash(true, true), Summary: "Returns all fields of a hash with their values."},
		{Name: "hrandfield", Arity: -2, Does: Reads, Keys: oneKey, Run: hrandfield, Summary: "Returns random fields of a hash."},
		{Name: "hscan", Arity: -3, Does: Reads, Keys: oneKey, Run: hscan, Summary: "Iterates over the fields of a hash."},
	})
}

// onHash builds a command that first looks up the hash at its key. The hash is nil if the key does
// not exist.
func onHash(run func(*Call, *object.Hash)) func(*Call) {
	return func(c *Call) {
		if h, ok := lookupItems[*object.Hash](c, c.Args[1]); ok {
			run(c, h)
		}
	}
}

// setFields stores field-value pairs in the key's hash h, creating the hash if h is nil.
func (c *Call) setFields(h *object.Hash, event string, pairs ...[]byte) (added int) {
	if h == nil {
		h = createItems[*object.Hash](c, c.Args[1], object.KindHash)
	}
	for i := 0; i < len(pairs); i += 2 {
		if h.Set(pairs[i], pairs[i+1]) {
			added++
		}
	}
	c.recordChange(c.Args[1], h, keyspace.HashEvents, event)
	return added
}

func hset(c *Call) {
	if !c.checkPairs(2) {
		return
	}
	h, ok := lookupItems[*object.Hash](c, c.Args[1])
	if !ok {
		return
	}
	if added := c.setFields(h, "hset", c.Args[2:]...); c.spec.Name == "hset" {
		c.Count(added)
	} else {
		c.OK()
	}
}

func hsetnx(c *Call, h *object.Hash) {
	if _, found := h.Get(c.Args[2]); found {
		c.Int(0)
	} else {
		c.Count(c.setFields(h, "hset", c.Args[2:]...))
	}
}

func hincrby(c *Call) {
	by, ok := c.parseIntArg(3)
	if !ok {
		return
	}
	h, ok := lookupItems[*object.Hash](c, c.Args[1])
	if !ok {
		return
	}
	old, found := h.Get(c.Args[2])
	n, ok := parseInt([]byte(old))
	if found && !ok {
		c.Error("ERR hash value is not an integer")
	} else if n, ok = c.addChecked(n, by); ok {
		c.setFields(h, "hincrby", c.Args[2], strconv.AppendInt(nil, n, 10))
		c.Int(n)
	}
}

func hincrbyfloat(c *Call) {
	by := parseLongDouble(c.Args[3])
	switch {
	case by == nil:
		c.Error(errNotFloat)
		return
	case by.IsInf():
		c.Error("ERR value is NaN or Infinity")
		return
	}
	h, ok := lookupItems[*object.Hash](c, c.Args[1])
	if !ok {
		return
	}
	old, found := h.Get(c.Args[2])
	if !found {
		old = "0"
	}
	if n := parseLongDouble([]byte(old)); n == nil {
		c.Error("ERR hash value is not a float")
	} else if text, ok := c.longSum(n, by); ok {
		c.setFields(h, "hincrbyfloat", c.Args[2], text)
		c.Bulk(text)
	}
}

func hdel(c *Call, h *object.Hash) {
	n := 0
	for _, field := range c.Args[2:] {
		if h != nil && h.Delete(field) {
			n++
		}
	}
	if c.Count(n); n > 0 {
		c.recordChange(c.Args[1], h, keyspace.HashEvents, "hdel")
	}
}

func hget(c *Call, h *object.Hash) {
	for _, field := range c.Args[2:] {
		if value, found := h.Get(field); found {
			c.String(value)
		} else {
			c.Null()
		}
	}
}

func hmget(c *Call, h *object.Hash) {
	c.Array(len(c.Args) - 2)
	hget(c, h)
}

func hexists(c *Call, h *object.Hash) {
	_, found := h.Get(c.Args[2])
	c.Flag(found)
}

func hstrlen(c *Call, h *object.Hash) {
	value, _ := h.Get(c.Args[2])
	c.Count(len(value))
}

// writeField writes the field at index i, its value, or both.
func (c *Call) writeField(h *object.Hash, i int, withField, withValue bool) {
	field, value := h.At(i)
	if withField {
		c.String(field)
	}
	if withValue {
		c.String(value)
	}
}

func replyHash(fields, values bool) func(*Call) {
	return onHash(func(c *Call, h *object.Hash) {
		if fields && values {
			c.Map(h.Len())
		} else {
			c.Array(h.Len())
		}
		for i := range h.Len() {
			c.writeField(h, i, fields, values)
		}
	})
}

func hrandfield(c *Call) {
	count, pairs, ok := int64(0), false, true
	if len(c.Args) > 2 {
		if count, pairs, ok = c.randomCount("withvalues"); !ok {
			return
		}
	}
	switch h, ok := lookupItems[*object.Hash](c, c.Args[1]); {
	case !ok:
	case len(c.Args) > 2:
		c.writeRandomSample(h.Len(), count, pairs, func(i int) { c.writeField(h, i, true, pairs) })
	case h == nil:
		c.Null()
	default:
		c.writeField(h, rand.IntN(h.Len()), true, false)
	}
}

func hscan(c *Call) {
	h, s, ok := scanItems[*object.Hash](c)
	if !ok {
		return
	}
	at, n := len(c.Buf), 0
	next := h.Scan(s.Cursor, s.Count, func(i int) {
		if field, _ := h.At(i); matchesScan(c, &s, field) {
			c.writeField(h, i, true, true)
			n += 2
		}
	})
	c.finishScanReply(at, n, next)
}
