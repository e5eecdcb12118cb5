package script

import (
	"math"
	"strings"
)

// structLibrary implements Roberto Ierusalimschy's struct library (inf.puc-rio.br/~roberto/struct)
// as it behaves on a 64-bit little-endian machine.
func structLibrary() fields {
	return fields{"pack": structPack, "unpack": structUnpack, "size": structSize}
}

// layout parses a struct format string.
type layout struct {
	call
	rest      string
	bigEndian bool
	alignment int
	// These describe the current field: its format letter, its size, and the alignment padding
	// before it.
	letter        byte
	size, padding int
}

func newLayout(c call) *layout {
	return &layout{call: c, rest: untilZero(c.stringArg(0)), alignment: 1}
}

func (l *layout) parseDigits(otherwise int) (n int) {
	if l.rest == "" || !isDigit(l.rest[0]) {
		return otherwise
	}
	for ; l.rest != "" && isDigit(l.rest[0]); l.rest = l.rest[1:] {
		if n = 10*n + int(l.rest[0]-'0'); n > math.MaxInt32 {
			l.fail("integral size overflow")
		}
	}
	return n
}

// nextField advances to the next field, which follows offset bytes of data.
func (l *layout) nextField(offset int) bool {
	for l.rest != "" {
		l.spendSteps(4)
		switch l.letter, l.rest = l.rest[0], l.rest[1:]; l.letter {
		case 'b', 'B', 'x':
			l.size = 1
		case 'h', 'H':
			l.size = 2
		case 'f':
			l.size = 4
		case 'l', 'L', 'T', 'd':
			l.size = 8
		case 's':
			l.size = 0
		case 'c':
			l.size = l.parseDigits(1)
		case 'i', 'I':
			if l.size = l.parseDigits(4); l.size > 32 {
				l.fail("integral size %d is larger than limit of 32", l.size)
			}
		default:
			l.applyControl()
			continue
		}
		if l.padding = 0; l.size > 0 && l.letter != 'c' {
			l.padding = -offset & (min(l.size, l.alignment) - 1)
		}
		return true
	}
	return false
}

func (l *layout) applyControl() {
	switch l.letter {
	case ' ':
	case '<', '>':
		l.bigEndian = l.letter == '>'
	case '!':
		if l.alignment = l.parseDigits(8); l.alignment == 0 || l.alignment&(l.alignment-1) != 0 {
			l.fail("alignment %d is not a power of 2", l.alignment)
		}
	default:
		l.checkArg(false, 0, "invalid format option '"+string(l.letter)+"'")
	}
}

// byteShift returns the bit position of byte i of the current field within its numeric value.
func (l *layout) byteShift(i int) int {
	if l.bigEndian {
		i = l.size - 1 - i
	}
	return 8 * i
}

func structPack(c call) {
	var buf []byte
	for l, i := newLayout(c), 1; l.nextField(len(buf)); i++ {
		c.chargeGrowth(len(buf), l.padding+8)
		buf = append(buf, make([]byte, l.padding)...)
		var n uint64
		switch l.letter {
		case 'x':
			i--
		case 's':
			buf = append(c.appendCharged(buf, c.stringArg(i)), 0)
			continue
		case 'c':
			s := c.stringArg(i)
			if c.checkArg(len(s) >= l.size, i+1, "string too short"); l.size > 0 {
				s = s[:l.size]
			}
			buf = c.appendCharged(buf, s)
			continue
		case 'f':
			n = uint64(math.Float32bits(float32(c.numberArg(i))))
		case 'd':
			n = math.Float64bits(c.numberArg(i))
		default:
			n = truncateToUint(c.numberArg(i))
		}
		for b := range l.size {
			buf = append(buf, byte(n>>l.byteShift(b)))
		}
	}
	c.push(string(buf))
}

func structUnpack(c call) {
	l, data, at, first := newLayout(c), c.peekStringArg(1), c.integerOr(2, 1)-1, len(c.stack)
	c.checkArg(at >= 0, 2, "offset must be 1 or greater")
	for ; l.nextField(at); at += l.size {
		if len(c.stack)-first >= maxResults {
			c.fail("stack overflow (too many results)")
		}
		if l.letter == 'c' && l.size == 0 { // the previous value is the length
			length, ok := c.asNumber(c.popResult(max(first, len(c.stack)-1)))
			if !ok {
				c.fail("format 'c0' needs a previous size")
			}
			l.size = int(min(truncateToUint(length), math.MaxInt32))
		}
		at += l.padding
		c.checkArg(at+l.size <= len(data), 1, "data string too short")
		switch l.letter {
		case 'x':
		case 'c':
			c.push(c.copySubstring(data[at : at+l.size]))
		case 's':
			s, _, found := strings.Cut(data[at:], "\x00")
			if l.size = len(s) + 1; !found {
				c.spendSteps(len(s))
				c.fail("unfinished string in data")
			}
			c.push(c.copySubstring(s))
		default:
			c.push(l.decodeNumber(data[at:]))
		}
	}
	c.push(integerValue(at + 1))
}

// decodeNumber decodes the current field as a number.
func (l *layout) decodeNumber(data string) float64 {
	var n uint64
	for b := range l.size {
		n |= uint64(data[b]) << l.byteShift(b)
	}
	switch unused := max(64-8*l.size, 0); l.letter {
	case 'f':
		return float64(math.Float32frombits(uint32(n)))
	case 'd':
		return math.Float64frombits(n)
	case 'b', 'h', 'i', 'l':
		return float64(int64(n<<unused) >> unused)
	}
	return float64(n)
}

func structSize(c call) {
	size := 0
	for l := newLayout(c); l.nextField(size); size += l.padding + l.size {
		c.checkArg(l.letter != 's', 0, "option 's' has no fixed size")
		c.checkArg(l.letter != 'c' || l.size > 0, 0, "option 'c0' has no fixed size")
	}
	c.push(integerValue(size))
}
