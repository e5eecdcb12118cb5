package command

import (
	"bytes"
	"math"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("generic", []Spec{
		{Name: "expire", Arity: -3, Does: Alters, Keys: oneKey, Run: inSeconds.expire, Summary: "Sets a key's time to live in seconds."},
		{Name: "pexpire", Arity: -3, Does: Alters, Keys: oneKey, Run: inMilliseconds.expire, Summary: "Sets a key's time to live in milliseconds."},
		{Name: "expireat", Arity: -3, Does: Alters, Keys: oneKey, Run: atSecond.expire, Summary: "Sets a key's expiry time as a Unix time in seconds."},
		{Name: "pexpireat", Arity: -3, Does: Alters, Keys: oneKey, Run: atMillisecond.expire, Summary: "Sets a key's expiry time as a Unix time in milliseconds."},
		{Name: "ttl", Arity: 2, Does: Reads, Keys: oneKey, Run: inSeconds.replyTTL, Summary: "Returns the seconds that a key has left."},
		{Name: "pttl", Arity: 2, Does: Reads, Keys: oneKey, Run: inMilliseconds.replyTTL, Summary: "Returns the milliseconds that a key has left."},
		{Name: "expiretime", Arity: 2, Does: Reads, Keys: oneKey, Run: atSecond.replyTTL, Summary: "Returns the second at which a key expires."},
		{Name: "pexpiretime", Arity: 2, Does: Reads, Keys: oneKey, Run: atMillisecond.replyTTL, Summary: "Returns the millisecond at which a key expires."},
		{Name: "persist", Arity: 2, Does: Alters, Keys: oneKey, Run: func(c *Call) { c.Flag(c.removeExpiry(c.Args[1], c.DB.Get(c.Args[1]))) }, Summary: "Removes a key's expiry time."},
	})
}

// clock is a format for expiry times: a unit and an origin.
type clock struct {
	unit    int64 // in milliseconds
	fromNow bool  // otherwise relative to the Unix epoch
}

var (
	inSeconds      = clock{1000, true}
	inMilliseconds = clock{1, true}
	atSecond       = clock{1000, false}
	atMillisecond  = clock{1, false}
)

// clockOf parses an expiry option of SET (EX, PX, EXAT or PXAT).
func clockOf(word []byte) (k clock, is bool) {
	switch {
	case Is(word, "ex"):
		return inSeconds, true
	case Is(word, "px"):
		return inMilliseconds, true
	case Is(word, "exat"):
		return atSecond, true
	}
	return atMillisecond, Is(word, "pxat")
}

// originMillis returns the Unix time, in milliseconds, that values in this format are relative to.
func (k clock) originMillis(c *Call) int64 {
	if k.fromNow {
		return c.DB.Now()
	}
	return 0
}

// parseExpiry parses argument i, which must not be below least, and returns it as Unix time in
// milliseconds.
func (c *Call) parseExpiry(i int, k clock, least int64) (at int64, ok bool) {
	n, ok := c.parseIntArg(i)
	if !ok {
		return 0, false
	}
	origin := k.originMillis(c)
	if n < least || n < math.MinInt64/k.unit || n > (math.MaxInt64-origin)/k.unit {
		c.Error("ERR invalid expire time in '" + c.spec.Name + "' command")
		return 0, false
	}
	return origin + n*k.unit, true
}

// expireAt sets the expiry time of a key whose object is o. It deletes the key if that time has
// passed.
func (c *Call) expireAt(key []byte, o *object.Object, at int64) {
	if at <= c.DB.Now() {
		c.deleteKey(key)
		return
	}
	o.Expires = at
	c.DB.Changed(key)
	c.DB.Notify(keyspace.GenericEvents, "expire", key)
}

// removeExpiry removes the expiry time of a key whose object is o, and reports whether it had one.
func (c *Call) removeExpiry(key []byte, o *object.Object) bool {
	if o == nil || o.Expires == 0 {
		return false
	}
	o.Expires = 0
	c.DB.Changed(key)
	c.DB.Notify(keyspace.GenericEvents, "persist", key)
	return true
}

// expireOptions are the conditions of EXPIRE.
type expireOptions struct{ nx, xx, gt, lt bool }

func (c *Call) expireOptions() (o expireOptions, ok bool) {
	for _, word := range c.Args[3:] {
		switch {
		case Is(word, "nx"):
			o.nx = true
		case Is(word, "xx"):
			o.xx = true
		case Is(word, "gt"):
			o.gt = true
		case Is(word, "lt"):
			o.lt = true
		default:
			word, _, _ = bytes.Cut(word, []byte{0})
			c.Error("ERR Unsupported option " + string(bytes.TrimRight(word, "\r\n")))
			return o, false
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		c.Error("ERR NX and XX, GT or LT options at the same time are not compatible")
	case o.gt && o.lt:
		c.Error("ERR GT and LT options at the same time are not compatible")
	default:
		return o, true
	}
	return o, false
}

func (o expireOptions) allow(old, at int64) bool {
	if old == 0 {
		return !o.xx && !o.gt
	}
	return !o.nx && (!o.gt || at > old) && (!o.lt || at < old)
}

func (k clock) expire(c *Call) {
	opt, ok := c.expireOptions()
	if !ok {
		return
	}
	at, ok := c.parseExpiry(2, k, math.MinInt64)
	if !ok {
		return
	}
	o := c.DB.Get(c.Args[1])
	if ok = o != nil && opt.allow(o.Expires, at); ok {
		c.expireAt(c.Args[1], o, at)
	}
	c.Flag(ok)
}

func (k clock) replyTTL(c *Call) {
	switch o := c.getForRead(c.Args[1]); {
	case o == nil:
		c.Int(-2)
	case o.Expires == 0:
		c.Int(-1)
	default:
		c.Int((max(o.Expires-k.originMillis(c), 0) + k.unit/2) / k.unit)
	}
}
