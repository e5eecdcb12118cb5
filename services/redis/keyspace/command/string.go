package command

import (
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

func init() {
	pairs := KeySpec{First: 1, Last: -1, Step: 2}
	registerCommands("string", []Spec{
		{Name: "get", Arity: 2, Does: Reads, Keys: oneKey, Run: func(c *Call) { c.writeString(c.getForRead(c.Args[1])) }, Summary: "Returns a string."},
		{Name: "set", Arity: -3, Does: Grows, Keys: oneKey, Run: setString, Summary: "Sets a key to a string, replacing any value."},
		{Name: "setex", Arity: 4, Does: Grows, Keys: oneKey, Run: setExpiring(inSeconds), Summary: "Sets a string with a time to live in seconds."},
		{Name: "psetex", Arity: 4, Does: Grows, Keys: oneKey, Run: setExpiring(inMilliseconds), Summary: "Sets a string with a time to live in milliseconds."},
		{Name: "setnx", Arity: 3, Does: Grows, Keys: oneKey, Run: msetnx, Summary: "Sets a string only if the key does not exist."},
		{Name: "getset", Arity: 3, Does: Reads | Grows, Keys: oneKey, Run: getset, Summary: "Sets a string, and returns the previous value."},
		{Name: "getdel", Arity: 2, Does: Reads | Removes, Keys: oneKey, Run: getdel, Summary: "Removes a string, and returns it."},
		{Name: "getex", Arity: -2, Does: Reads | Alters, Keys: oneKey, Run: getex, Summary: "Returns a string, and optionally sets its expiry time."},
		{Name: "mget", Arity: -2, Does: Reads, Keys: allKeys, Run: mget, Summary: "Returns several strings."},
		{Name: "mset", Arity: -3, Does: Grows, Keys: pairs, Run: mset, Summary: "Sets several strings at once."},
		{Name: "msetnx", Arity: -3, Does: Grows, Keys: pairs, Run: msetnx, Summary: "Sets several strings only if none of the keys exists."},
		{Name: "append", Arity: 3, Does: Grows, Keys: oneKey, Run: appendString, Summary: "Adds bytes to the end of a string."},
		{Name: "strlen", Arity: 2, Does: Reads, Keys: oneKey, Run: strlen, Summary: "Counts the bytes of a string."},
		{Name: "getrange", Arity: 4, Does: Reads, Keys: oneKey, Run: getrange, Summary: "Returns a part of a string."},
		{Name: "substr", Arity: 4, Does: Reads, Keys: oneKey, Run: getrange, Summary: "Alias of GETRANGE."},
		{Name: "setrange", Arity: 4, Does: Grows, Keys: oneKey, Run: setrange, Summary: "Overwrites a part of a string."},
		{Name: "incr", Arity: 2, Does: Reads | Grows, Keys: oneKey, Run: func(c *Call) { c.increment(1) }, Summary: "Adds 1 to an integer."},
		{Name: "decr", Arity: 2, Does: Reads | Grows, Keys: oneKey, Run: func(c *Call) { c.increment(-1) }, Summary: "Subtracts 1 from an integer."},
		{Name: "incrby", Arity: 3, Does: Reads | Grows, Keys: oneKey, Run: incrby, Summary: "Adds to an integer."},
		{Name: "decrby", Arity: 3, Does: Reads | Grows, Keys: oneKey, Run: decrby, Summary: "Subtracts from an integer."},
		{Name: "incrbyfloat", Arity: 3, Does: Reads | Grows, Keys: oneKey, Run: incrbyfloat, Summary: "Adds to a number that may have a fraction."},
		{Name: "lcs", Arity: -3, Does: Reads, Keys: twoKeys, Run: lcs, Summary: "Finds the longest subsequence that two strings have in common."},
	})
}

const errLongString = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"

// getForRead is DB.Get for commands that read the value. It publishes a keymiss event for a missing key.
func (c *Call) getForRead(key []byte) *object.Object {
	o := c.DB.Get(key)
	if o == nil {
		c.DB.Notify(keyspace.MissEvents, "keymiss", key)
	}
	return o
}

// stringOf returns the bytes of a string object, or nil if o is nil.
func (c *Call) stringOf(o *object.Object) (b []byte, ok bool) {
	switch {
	case o == nil:
		return nil, true
	case o.Items != nil:
		c.Error(errWrongType)
		return nil, false
	}
	return o.Bytes, true
}

// writeString writes GET's reply.
func (c *Call) writeString(o *object.Object) (ok bool) {
	b, ok := c.stringOf(o)
	if o == nil {
		c.Null()
	} else if ok {
		c.Bulk(b)
	}
	return ok
}

// putString sets a key to a string.
func (c *Call) putString(key, value []byte, expires int64) {
	c.DB.Put(key, object.Object{Bytes: value, Expires: expires})
	c.DB.Notify(keyspace.StringEvents, "set", key)
}

// replaceString replaces the bytes of the key's string o, creating the key if o is nil. The expiry time
// is kept.
func (c *Call) replaceString(key []byte, o *object.Object, value []byte) {
	if o == nil {
		o = c.DB.Put(key, object.Object{})
	}
	o.Bytes = append(o.Bytes[:0], value...)
	c.DB.Changed(key)
}

// padString pads the key's string o with zeros to the given length, creating the key if o is nil.
// The caller must call DB.Changed afterwards.
func (c *Call) padString(key []byte, o *object.Object, length int) *object.Object {
	if o == nil {
		o = c.DB.Put(key, object.Object{})
	}
	if more := length - len(o.Bytes); more > 0 {
		o.Bytes = append(o.Bytes, make([]byte, more)...)
	}
	return o
}

// requirePrivileges checks privileges that an option requires in addition to the command's Effect.
func (c *Call) requirePrivileges(rights catalog.Privileges) (ok bool) {
	if ok = rights&^c.Privileges == 0; !ok {
		c.Error(Forbidden(c.spec.Name))
	}
	return ok
}

// stringOptions holds the options of SET and GETEX.
type stringOptions struct {
	nx, xx, get bool
	// otherwise is set for KEEPTTL or PERSIST, the alternatives to an expiry time.
	otherwise bool
	time      int // argument index of the expiry time, or 0
	clock     clock
}

// stringOptions parses the options starting at argument from.
func (c *Call) stringOptions(from int, set bool) (o stringOptions, ok bool) {
	for i := from; i < len(c.Args); i++ {
		word := c.Args[i]
		switch clock, timed := clockOf(word); {
		case timed && i+1 < len(c.Args) && !o.otherwise && (o.time == 0 || o.clock == clock):
			i++
			o.time, o.clock = i, clock
		case set && Is(word, "nx") && !o.xx:
			o.nx = true
		case set && Is(word, "xx") && !o.nx:
			o.xx = true
		case set && Is(word, "get"):
			o.get = true
		case o.time == 0 && (set && Is(word, "keepttl") || !set && Is(word, "persist")):
			o.otherwise = true
		default:
			c.Error(errSyntax)
			return o, false
		}
	}
	return o, true
}

func setString(c *Call) {
	key := c.Args[1]
	opt, ok := c.stringOptions(3, true)
	var expires int64
	if ok && opt.time != 0 {
		expires, ok = c.parseExpiry(opt.time, opt.clock, 1)
	}
	if !ok || opt.get && !(c.requirePrivileges(catalog.SelectPrivilege) && c.writeString(c.getForRead(key))) {
		return
	}
	if opt.nx || opt.xx || opt.otherwise {
		old := c.DB.Get(key)
		if opt.nx && old != nil || opt.xx && old == nil {
			if !opt.get {
				c.Null()
			}
			return
		}
		if opt.otherwise && old != nil {
			expires = old.Expires
		}
	}
	if c.putString(key, c.Args[2], expires); opt.time != 0 {
		c.DB.Notify(keyspace.GenericEvents, "expire", key)
	}
	if !opt.get {
		c.OK()
	}
}

func setExpiring(k clock) func(*Call) {
	return func(c *Call) {
		if expires, ok := c.parseExpiry(2, k, 1); ok {
			c.putString(c.Args[1], c.Args[3], expires)
			c.DB.Notify(keyspace.GenericEvents, "expire", c.Args[1])
			c.OK()
		}
	}
}

func getset(c *Call) {
	if c.writeString(c.getForRead(c.Args[1])) {
		c.putString(c.Args[1], c.Args[2], 0)
	}
}

func getdel(c *Call) {
	if c.writeString(c.getForRead(c.Args[1])) {
		c.deleteKey(c.Args[1])
	}
}

func getex(c *Call) {
	key := c.Args[1]
	opt, ok := c.stringOptions(2, false)
	if !ok {
		return
	}
	o := c.getForRead(key)
	if o == nil || o.Items != nil {
		c.writeString(o)
		return
	}
	if opt.time == 0 {
		if c.Bulk(o.Bytes); opt.otherwise {
			c.removeExpiry(key, o)
		}
	} else if expires, ok := c.parseExpiry(opt.time, opt.clock, 1); ok {
		c.Bulk(o.Bytes)
		c.expireAt(key, o, expires)
	}
}

func mget(c *Call) {
	c.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		if o := c.getForRead(key); o != nil && o.Items == nil {
			c.Bulk(o.Bytes)
		} else {
			c.Null()
		}
	}
}

// checkPairs checks that the arguments starting at from come in pairs.
func (c *Call) checkPairs(from int) (ok bool) {
	if ok = len(c.Args[from:])%2 == 0; !ok {
		c.Error(WrongArity(c.spec.Name))
	}
	return ok
}

func (c *Call) putStrings() {
	for i := 1; i < len(c.Args); i += 2 {
		c.putString(c.Args[i], c.Args[i+1], 0)
	}
}

func mset(c *Call) {
	if c.checkPairs(1) {
		c.putStrings()
		c.OK()
	}
}

func msetnx(c *Call) {
	if !c.checkPairs(1) {
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		if c.DB.Get(c.Args[i]) != nil {
			c.Int(0)
			return
		}
	}
	c.putStrings()
	c.Int(1)
}

func appendString(c *Call) {
	o := c.DB.Get(c.Args[1])
	if b, ok := c.stringOf(o); ok {
		c.overwriteRange(o, int64(len(b)), c.Args[2], "append")
	}
}

func setrange(c *Call) {
	offset, ok := c.parseIntArg(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.Error("ERR offset is out of range")
		return
	}
	o := c.DB.Get(c.Args[1])
	if b, ok := c.stringOf(o); ok && len(c.Args[3]) == 0 {
		c.Count(len(b))
	} else if ok {
		c.overwriteRange(o, offset, c.Args[3], "setrange")
	}
}

// overwriteRange writes b at an offset of the first key's string o, creating the key if o is nil, and
// replies with the new length.
func (c *Call) overwriteRange(o *object.Object, offset int64, b []byte, event string) {
	if offset > int64(keyspace.MaxValue-len(b)) {
		c.Error(errLongString)
		return
	}
	key := c.Args[1]
	o = c.padString(key, o, int(offset)+len(b))
	copy(o.Bytes[offset:], b)
	c.Count(len(o.Bytes))
	c.DB.Changed(key)
	c.DB.Notify(keyspace.StringEvents, event, key)
}

func strlen(c *Call) {
	if b, ok := c.stringOf(c.getForRead(c.Args[1])); ok {
		c.Count(len(b))
	}
}

// twoIntegers parses arguments i and i+1 as integers.
func (c *Call) twoIntegers(i int) (a, b int64, ok bool) {
	if a, ok = c.parseIntArg(i); ok {
		b, ok = c.parseIntArg(i + 1)
	}
	return a, b, ok
}

// stringSpan converts the inclusive range from first to last to a half-open range in a string of
// length n. Negative positions count from the end, and positions before the start are clamped to 0.
func stringSpan(first, last, n int64) (from, to int64) {
	if first < 0 {
		first = max(first+n, 0)
	}
	if last < 0 {
		last = max(last+n, 0)
	}
	to = min(last, n-1) + 1
	return min(first, to), to
}

func getrange(c *Call) {
	first, last, ok := c.twoIntegers(2)
	if !ok {
		return
	}
	if b, ok := c.stringOf(c.getForRead(c.Args[1])); ok {
		from, to := stringSpan(first, last, int64(len(b)))
		if last < first && first < 0 {
			to = from
		}
		c.Bulk(b[from:to])
	}
}
