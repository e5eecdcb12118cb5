package script

import "math"

// msgpackLibrary writes and reads MessagePack (github.com/msgpack/msgpack/blob/master/spec.md) without
// its binary and extension types.
func msgpackLibrary() fields {
	return fields{
		"_NAME": "cmsgpack", "_VERSION": "lua-cmsgpack 0.4.0", "pack": packAll,
		"unpack":       func(c call) { unpackSome(c, 0, 0) },
		"unpack_one":   func(c call) { unpackSome(c, 1, c.integerOr(1, 0)) },
		"unpack_limit": func(c call) { unpackSome(c, c.integerArg(1), c.integerOr(2, 0)) },
	}
}

// maxPacked is the nesting depth at which tables are encoded as nil.
const maxPacked = 16

func packAll(c call) {
	c.checkArg(len(c.args) > 0, -1, "MessagePack pack needs input.")
	var buf []byte
	for _, v := range c.args {
		buf = c.appendMsgpack(buf, v, 0)
	}
	c.push(string(buf))
}

// appendTagged appends a tag, followed by the given number of low bytes of n in big-endian order.
func appendTagged(buf []byte, tag byte, n uint64, bytes int) []byte {
	buf = append(buf, tag)
	for i := bytes - 1; i >= 0; i-- {
		buf = append(buf, byte(n>>(8*i)))
	}
	return buf
}

// appendLength appends the length n. If n is below fits, it is embedded in the tag short. Otherwise
// it follows the tag long (16 bits) or long+1 (32 bits).
func appendLength(buf []byte, n, fits int, short, long byte) []byte {
	switch {
	case n < fits:
		return append(buf, short|byte(n))
	case n <= math.MaxUint16:
		return appendTagged(buf, long, uint64(n), 2)
	}
	return appendTagged(buf, long+1, uint64(n), 4)
}

func (m *machine) appendMsgpack(buf []byte, v value, nesting int) []byte {
	m.spendSteps(4)
	m.chargeGrowth(len(buf), 4)
	switch x := v.(type) {
	case bool:
		if x {
			return append(buf, 0xc3)
		}
		return append(buf, 0xc2)
	case float64:
		return packNumber(buf, x)
	case string:
		if len(x) >= 32 && len(x) <= math.MaxUint8 {
			return m.appendCharged(append(buf, 0xd9, byte(len(x))), x)
		}
		return m.appendCharged(appendLength(buf, len(x), 32, 0xa0, 0xda), x)
	case *table:
		if nesting == maxPacked {
			break
		}
		if last, count, ok := m.arrayExtent(x); ok && last == count {
			buf = appendLength(buf, count, 16, 0x90, 0xdc)
			for i := range count {
				buf = m.appendMsgpack(buf, x.at(i+1), nesting+1)
			}
			return buf
		}
		buf = appendLength(buf, m.countPairs(x), 16, 0x80, 0xde)
		for key, v := range m.pairs(x) {
			buf = m.appendMsgpack(m.appendMsgpack(buf, key, nesting+1), v, nesting+1)
		}
		return buf
	}
	return append(buf, 0xc0)
}

func packNumber(buf []byte, f float64) []byte {
	n := truncateToInt(f)
	switch {
	case float64(n) != f && float64(float32(f)) == f:
		return appendTagged(buf, 0xca, uint64(math.Float32bits(float32(f))), 4)
	case float64(n) != f:
		return appendTagged(buf, 0xcb, math.Float64bits(f), 8)
	case n >= -32 && n <= 127:
		return append(buf, byte(n))
	}
	for order := byte(0); ; order++ {
		if bytes := 1 << order; n > 0 && n>>(8*bytes) == 0 {
			return appendTagged(buf, 0xcc+order, uint64(n), bytes)
		} else if n>>(8*bytes-1) == -1 {
			return appendTagged(buf, 0xd0+order, uint64(n), bytes)
		}
	}
}

// unpackSome pushes the values starting at offset. If offset or limit is not 0, it first pushes the
// offset of the remaining input, or -1 if nothing remains.
func unpackSome(c call, limit, offset int) {
	s := c.peekStringArg(0)
	if limit < 0 || offset < 0 {
		c.fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(s))
	} else if offset > len(s) {
		c.fail("Start offset %d greater than input length %d.", offset, len(s))
	}
	u, first, all := unpacker{c.machine, s[offset:]}, len(c.stack), limit == 0 && offset == 0
	if !all {
		c.push(integerValue(-1))
	}
	for n := 0; u.rest != "" && (all || n < limit); n++ {
		if n == maxResults {
			c.fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		c.push(u.readValue(0))
	}
	if !all && u.rest != "" {
		c.stack[first] = integerValue(len(s) - len(u.rest))
	}
}

type unpacker struct {
	*machine
	rest string
}

func (u *unpacker) requireBytes(n uint64) int {
	if n > uint64(len(u.rest)) {
		u.fail("Missing bytes in input.")
	}
	return int(n)
}

func (u *unpacker) readBytes(n uint64) (s string) {
	s, u.rest = u.rest[:u.requireBytes(n)], u.rest[n:]
	return s
}

func (u *unpacker) readUint(bytes uint64) (n uint64) {
	for _, b := range []byte(u.readBytes(bytes)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (u *unpacker) readValue(nesting int) value {
	if u.spendSteps(4); nesting > maxNesting {
		u.fail("stack overflow (the input is nested too deeply)")
	}
	switch tag := u.readUint(1); {
	case tag < 0x80 || tag >= 0xe0:
		return integerValue(int(int8(tag)))
	case tag < 0x90:
		return u.readMap(tag&15, nesting)
	case tag < 0xa0:
		return u.readArray(tag&15, nesting)
	case tag < 0xc0:
		return u.copySubstring(u.readBytes(tag & 31))
	case tag == 0xc0:
		return nil
	case tag == 0xc2 || tag == 0xc3:
		return tag == 0xc3
	case tag == 0xca:
		return float64(math.Float32frombits(uint32(u.readUint(4))))
	case tag == 0xcb:
		return math.Float64frombits(u.readUint(8))
	case tag >= 0xcc && tag <= 0xcf:
		return float64(int64(u.readUint(1 << (tag - 0xcc)))) // the largest values become negative, as in Redis
	case tag >= 0xd0 && tag <= 0xd3:
		bytes := uint64(1) << (tag - 0xd0)
		return float64(int64(u.readUint(bytes)<<(64-8*bytes)) >> (64 - 8*bytes))
	case tag >= 0xd9 && tag <= 0xdb:
		return u.copySubstring(u.readBytes(u.readUint(1 << (tag - 0xd9))))
	case tag == 0xdc || tag == 0xdd:
		return u.readArray(u.readUint(2<<(tag-0xdc)), nesting)
	case tag == 0xde || tag == 0xdf:
		return u.readMap(u.readUint(2<<(tag-0xde)), nesting)
	}
	u.fail("Bad data format in input.")
	return nil
}

func (u *unpacker) readArray(n uint64, nesting int) value {
	t := u.newTable(u.requireBytes(n))
	for range n {
		t.array = append(t.array, u.readValue(nesting+1))
	}
	return t
}

func (u *unpacker) readMap(n uint64, nesting int) value {
	t := u.newTable(0)
	for range n {
		key := u.readValue(nesting + 1)
		u.rawSet(t, key, u.readValue(nesting+1), 0)
	}
	return t
}
