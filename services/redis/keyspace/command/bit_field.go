package command

import (
	"bytes"
	"math"

	"nodedb.internal/services/redis/keyspace"
)

// bitField is one BITFIELD operation and the integer field that it applies to.
type bitField struct {
	offset, width int
	signed        bool
	sets, adds    bool // both false for GET
	operand       int64
	overflow      overflowRule
}

// overflowRule determines what happens to a value that does not fit its field.
type overflowRule uint8

const (
	overflowWraps overflowRule = iota
	overflowSaturates
	overflowFails
)

// bitFields parses the operations, and returns the string length that the writing operations need.
func (c *Call) bitFields() (fields []bitField, length int, ok bool) {
	rule := overflowWraps
	for i := 2; i < len(c.Args); {
		word, more := c.Args[i], len(c.Args)-i-1
		f := bitField{sets: Is(word, "set"), adds: Is(word, "incrby"), overflow: rule}
		switch {
		case Is(word, "overflow") && more >= 1:
			rule, ok = c.overflowRule(i + 1)
			i += 2
		case Is(word, "get") && more >= 2:
			ok = c.placeField(&f, i+1)
			fields, i = append(fields, f), i+3
		case (f.sets || f.adds) && more >= 3:
			if ok = c.placeField(&f, i+1); ok {
				f.operand, ok = c.parseIntArg(i + 3)
			}
			fields, length, i = append(fields, f), max(length, (f.offset+f.width+7)/8), i+4
		default:
			c.Error(errSyntax)
			ok = false
		}
		if !ok {
			return nil, 0, false
		}
	}
	return fields, length, true
}

func (c *Call) overflowRule(i int) (rule overflowRule, ok bool) {
	for rule, word := range []string{overflowWraps: "wrap", overflowSaturates: "sat", overflowFails: "fail"} {
		if Is(c.Args[i], word) {
			return overflowRule(rule), true
		}
	}
	c.Error("ERR Invalid OVERFLOW type specified")
	return 0, false
}

// placeField parses the type in argument i and the offset in the following argument.
func (c *Call) placeField(f *bitField, i int) (ok bool) {
	digits, signed := bytes.CutPrefix(c.Args[i], []byte("i"))
	if ok = signed; !signed {
		digits, ok = bytes.CutPrefix(digits, []byte("u"))
	}
	width, _ := parseInt(digits)
	if !ok || width < 1 || width > 64 || width == 64 && !signed {
		c.Error("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
		return false
	}
	f.width, f.signed = int(width), signed
	if digits, counted := bytes.CutPrefix(c.Args[i+1], []byte("#")); counted {
		f.offset, ok = c.bitOffset(digits, f.width)
	} else {
		f.offset, ok = c.bitOffset(digits, 1)
	}
	return ok
}

// wrap truncates n to the width of the field.
func (f *bitField) wrap(n int64) int64 {
	spare := 64 - f.width
	if f.signed {
		return n << spare >> spare
	}
	return int64(uint64(n) << spare >> spare)
}

func (f *bitField) get(b []byte) (n int64) {
	for i := range f.width {
		n = n<<1 | int64(bitAt(b, f.offset+i))
	}
	return f.wrap(n)
}

func (f *bitField) put(b []byte, n int64) {
	for i := range f.width {
		putBit(b, f.offset+i, byte(n>>(f.width-1-i))&1)
	}
}

// nextValue returns the field's value after the operation. ok is false if it overflows under OVERFLOW
// FAIL.
func (f *bitField) nextValue(old int64) (n int64, ok bool) {
	least, most := int64(0), int64(uint64(math.MaxUint64)>>(64-f.width))
	if f.signed {
		least = -1 << (f.width - 1)
		most = ^least
	}
	var high bool // direction of an overflow
	if f.adds {
		n, high = old+f.operand, f.operand > 0
		ok = n < old == (f.operand < 0)
	} else {
		// Redis treats an operand as too high, even if it is negative, when the field is unsigned or
		// the operand's distance from most overflows.
		n, high, ok = f.operand, !f.signed || most-f.operand < 0, true
	}
	switch {
	case ok && least <= n && n <= most, f.overflow == overflowWraps:
		return f.wrap(n), true
	case high:
		return most, f.overflow == overflowSaturates
	}
	return least, f.overflow == overflowSaturates
}

func bitfield(c *Call) {
	key := c.Args[1]
	fields, length, ok := c.bitFields()
	switch {
	case !ok:
		return
	case length > 0 && c.spec.Does&Writes == 0:
		c.Error("ERR BITFIELD_RO only supports the GET subcommand")
		return
	case length > keyspace.MaxValue:
		c.Error(errLongString)
		return
	}
	o := c.DB.Get(key)
	if length == 0 {
		o = c.getForRead(key)
	}
	b, ok := c.stringOf(o)
	if !ok {
		return
	}
	grown := length > len(b)
	if grown {
		b = c.padString(key, o, length).Bytes
	}
	written, altered := c.stepFields(b, fields)
	if grown || altered {
		c.DB.Changed(key)
	}
	if grown && written || altered {
		c.DB.Notify(keyspace.StringEvents, "setbit", key)
	}
}

// stepFields executes the operations and writes BITFIELD's reply. It reports whether any field was
// written, and whether any field changed.
func (c *Call) stepFields(b []byte, fields []bitField) (written, altered bool) {
	c.Array(len(fields))
	for _, f := range fields {
		old := f.get(b)
		if !f.sets && !f.adds {
			c.Int(old)
			continue
		}
		n, ok := f.nextValue(old)
		if !ok {
			c.Null()
			continue
		}
		f.put(b, n)
		if written, altered = true, altered || n != old; f.sets {
			n = old
		}
		c.Int(n)
	}
	return written, altered
}
