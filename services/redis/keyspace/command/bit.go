package command

import (
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"math/bits"

	"nodedb.internal/services/redis/keyspace"
)

// Bit 0 is the most significant bit of a string's first byte.
func init() {
	registerCommands("bitmap", []Spec{
		{Name: "setbit", Arity: 4, Does: Reads | Grows, Keys: oneKey, Run: setbit, Summary: "Sets a bit of a string, and returns what it was."},
		{Name: "getbit", Arity: 3, Does: Reads, Keys: oneKey, Run: getbit, Summary: "Returns a bit of a string."},
		{Name: "bitcount", Arity: -2, Does: Reads, Keys: oneKey, Run: bitcount, Summary: "Counts the bits of a string that are 1."},
		{Name: "bitpos", Arity: -3, Does: Reads, Keys: oneKey, Run: bitpos, Summary: "Finds the first 0 or 1 of a string."},
		{Name: "bitop", Arity: -4, Does: Reads | Grows | Removes, Keys: KeySpec{First: 2, Last: -1, Step: 1}, Run: bitop, Summary: "Stores the AND, OR, XOR or NOT of strings."},
		{Name: "bitfield", Arity: -2, Does: Reads | Grows, Keys: oneKey, Run: bitfield, Summary: "Reads and changes integers within a string."},
		{Name: "bitfield_ro", Arity: -2, Does: Reads, Keys: oneKey, Run: bitfield, Summary: "Reads integers within a string."},
	})
}

// bitOffset parses a bit offset that is given in multiples of unit bits.
func (c *Call) bitOffset(text []byte, unit int) (offset int, ok bool) {
	const past = 8 * keyspace.MaxValue
	n, ok := parseInt(text)
	if !ok || n < 0 || n >= past || n*int64(unit) >= past {
		c.Error("ERR bit offset is not an integer or out of range")
		return 0, false
	}
	return int(n) * unit, true
}

// bitAt returns bit i of b, or 0 past the end.
func bitAt(b []byte, i int) byte {
	if i/8 >= len(b) {
		return 0
	}
	return b[i/8] >> (7 - i%8) & 1
}

func putBit(b []byte, i int, bit byte) { b[i/8] ^= (bitAt(b, i) ^ bit) << (7 - i%8) }

func getbit(c *Call) {
	if i, ok := c.bitOffset(c.Args[2], 1); ok {
		if b, ok := c.stringOf(c.getForRead(c.Args[1])); ok {
			c.Int(int64(bitAt(b, i)))
		}
	}
}

func setbit(c *Call) {
	key := c.Args[1]
	i, ok := c.bitOffset(c.Args[2], 1)
	if !ok {
		return
	}
	bit, ok := parseInt(c.Args[3])
	if !ok || bit&^1 != 0 {
		c.Error("ERR bit is not an integer or out of range")
		return
	}
	o := c.DB.Get(key)
	b, ok := c.stringOf(o)
	if !ok {
		return
	}
	old := bitAt(b, i)
	if c.Int(int64(old)); old != byte(bit) || i/8 >= len(b) {
		putBit(c.padString(key, o, i/8+1).Bytes, i, byte(bit))
		c.DB.Changed(key)
		c.DB.Notify(keyspace.StringEvents, "setbit", key)
	}
}

// bitUnit returns the size in bits of the unit (BYTE or BIT) in argument i. The default is BYTE.
func (c *Call) bitUnit(i int) (unit int64, ok bool) {
	switch {
	case i >= len(c.Args) || Is(c.Args[i], "byte"):
		return 8, true
	case Is(c.Args[i], "bit"):
		return 1, true
	}
	c.Error(errSyntax)
	return 0, false
}

// bitSpan is like stringSpan for a range given in multiples of unit bits. It returns bit offsets.
func bitSpan(b []byte, first, last, unit int64) (from, to int) {
	f, t := stringSpan(first, last, 8*int64(len(b))/unit)
	return int(f * unit), int(t * unit)
}

func bitcount(c *Call) {
	o := c.getForRead(c.Args[1])
	b, ok := c.stringOf(o)
	switch {
	case !ok:
	case o == nil || len(c.Args) == 2:
		c.Count(countBits(b, 0, 8*len(b)))
	case len(c.Args) == 3 || len(c.Args) > 5:
		c.Error(errSyntax)
	default:
		c.countSomeBits(b)
	}
}

func (c *Call) countSomeBits(b []byte) {
	first, last, ok := c.twoIntegers(2)
	if !ok {
		return
	}
	if last < first && first < 0 {
		c.Int(0)
	} else if unit, ok := c.bitUnit(4); ok {
		from, to := bitSpan(b, first, last, unit)
		c.Count(countBits(b, from, to))
	}
}

func countBits(b []byte, from, to int) (n int) {
	for from < to {
		if from%8 == 0 && to-from >= 64 {
			n, from = n+bits.OnesCount64(binary.BigEndian.Uint64(b[from/8:])), from+64
		} else {
			n, from = n+int(bitAt(b, from)), from+1
		}
	}
	return n
}

// findBit returns the first offset in [from, to) that has the given bit, or to if there is none.
func findBit(b []byte, from, to int, bit byte) int {
	others := uint64(bit) - 1
	for from < to && bitAt(b, from) != bit {
		if from%8 == 0 && to-from >= 64 && binary.BigEndian.Uint64(b[from/8:]) == others {
			from += 64
		} else {
			from++
		}
	}
	return from
}

// bitposSpan returns the range of bits in b that BITPOS searches.
func (c *Call) bitposSpan(b []byte) (from, to int, ok bool) {
	first, last, unit := int64(0), int64(-1), int64(8)
	if ok = len(c.Args) <= 6; !ok {
		c.Error(errSyntax)
	}
	if ok && len(c.Args) > 3 {
		first, ok = c.parseIntArg(3)
	}
	if ok {
		unit, ok = c.bitUnit(5)
	}
	if ok && len(c.Args) > 4 {
		last, ok = c.parseIntArg(4)
	}
	if ok {
		from, to = bitSpan(b, first, last, unit)
	}
	return from, to, ok
}

func bitpos(c *Call) {
	bit, ok := c.parseIntArg(2)
	if !ok {
		return
	}
	if bit&^1 != 0 {
		c.Error("ERR The bit argument must be 1 or 0.")
		return
	}
	o := c.getForRead(c.Args[1])
	if o == nil {
		c.Int(-bit)
		return
	}
	b, ok := c.stringOf(o)
	if !ok {
		return
	}
	from, to, ok := c.bitposSpan(b)
	if !ok {
		return
	}
	// Unless an end is given, the string is treated as padded with zeros.
	if i := findBit(b, from, to, byte(bit)); i < to || from < to && bit == 0 && len(c.Args) <= 4 {
		c.Count(i)
	} else {
		c.Int(-1)
	}
}

// maxBitop limits the total size of BITOP's input strings, because the same key can be given any
// number of times.
const maxBitop = 1 << 30

var errLongBitop = fmt.Sprintf("ERR the strings of BITOP may have at most %d MiB together", maxBitop>>20)

func bitop(c *Call) {
	op, target := c.Args[1], c.Args[2]
	switch {
	case Is(op, "not") && len(c.Args) > 4:
		c.Error("ERR BITOP NOT must be called with a single source key.")
		return
	case !Is(op, "and") && !Is(op, "or") && !Is(op, "xor") && !Is(op, "not"):
		c.Error(errSyntax)
		return
	}
	var sources [][]byte
	total := 0
	for _, key := range c.Args[3:] {
		b, ok := c.stringOf(c.getForRead(key))
		if !ok {
			return
		}
		if sources, total = append(sources, b), total+len(b); total > maxBitop {
			c.Error(errLongBitop)
			return
		}
	}
	result := combineBits(op, sources)
	if c.Count(len(result)); len(result) > 0 {
		c.putString(target, result, 0)
	} else {
		c.deleteKey(target)
	}
}

// combineBits returns a result as long as the longest source. Shorter sources are padded with
// zeros.
func combineBits(op []byte, sources [][]byte) []byte {
	shortest, longest := len(sources[0]), 0
	for _, b := range sources {
		shortest, longest = min(shortest, len(b)), max(longest, len(b))
	}
	result := make([]byte, longest)
	copy(result, sources[0])
	for _, b := range sources[1:] {
		switch {
		case Is(op, "and"):
			for i, x := range b {
				result[i] &= x
			}
		case Is(op, "or"):
			for i, x := range b {
				result[i] |= x
			}
		default:
			subtle.XORBytes(result, result, b)
		}
	}
	if Is(op, "and") {
		clear(result[shortest:])
	} else if Is(op, "not") {
		for i, x := range result {
			result[i] = ^x
		}
	}
	return result
}
