package command

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// Scan holds the parsed arguments of SCAN, HSCAN, SSCAN and ZSCAN.
type Scan struct {
	Cursor uint64
	Count  int
	// Pattern and Type are nil if there is no such filter.
	Pattern, Type []byte
}

// matchesScan reports whether a name matches the scan's pattern.
func matchesScan[S string | []byte](c *Call, s *Scan, name S) bool {
	// In Redis the empty name matches "*" but not "**".
	return s.Pattern == nil || matchPattern(c, s.Pattern, name) && (len(name) > 0 || len(s.Pattern) <= 1)
}

// parseCursor parses argument i as C's strtoul does.
func (c *Call) parseCursor(i int) (cursor uint64, ok bool) {
	text, _, _ := bytes.Cut(c.Args[i], []byte{0})
	digits, negative := bytes.CutPrefix(text, []byte("-"))
	if !negative {
		digits = bytes.TrimPrefix(digits, []byte("+"))
	}
	cursor, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil && len(text) > 0 {
		c.Error("ERR invalid cursor")
		return 0, false
	}
	if negative {
		cursor = -cursor
	}
	return cursor, true
}

// scanOptions parses the options after the cursor, which is argument at. TYPE is allowed only for
// SCAN, where at is 1.
func (c *Call) scanOptions(cursor uint64, at int) (s Scan, ok bool) {
	s = Scan{Cursor: cursor, Count: 10}
	for i := at + 1; i < len(c.Args); i += 2 {
		switch word, more := c.Args[i], i+1 < len(c.Args); {
		case more && Is(word, "count"):
			n, ok := c.parseIntArg(i + 1)
			if !ok {
				return s, false
			}
			if s.Count = int(min(n, math.MaxInt32)); n < 1 {
				c.Error(errSyntax)
				return s, false
			}
		case more && Is(word, "match"):
			s.Pattern = append([]byte{}, c.Args[i+1]...)
		case more && at == 1 && Is(word, "type"):
			s.Type = append([]byte{}, c.Args[i+1]...)
		default:
			c.Error(errSyntax)
			return s, false
		}
	}
	return s, true
}

// scanItems does the common setup of HSCAN, SSCAN and ZSCAN. If ok is false, it has written an
// error or the reply for a missing key.
func scanItems[T object.Items](c *Call) (t T, s Scan, ok bool) {
	cursor, ok := c.parseCursor(2)
	if !ok {
		return t, s, false
	}
	if c.getForRead(c.Args[1]) == nil {
		c.finishScanReply(len(c.Buf), 0, 0)
		return t, s, false
	}
	if t, ok = lookupItems[T](c, c.Args[1]); ok {
		s, ok = c.scanOptions(cursor, 2)
	}
	return t, s, ok
}

// finishScanReply turns the n strings written after offset at into a scan reply.
func (c *Call) finishScanReply(at, n int, cursor uint64) {
	var digits [20]byte
	var head [64]byte
	end := len(c.Buf)
	c.Array(2)
	c.Bulk(strconv.AppendUint(digits[:0], cursor, 10))
	c.Array(n)
	c.Buf = slices.Insert(c.Buf[:end], at, append(head[:0], c.Buf[end:]...)...)
}

// randomCount parses the count (argument 2) of HRANDFIELD, ZRANDMEMBER or SRANDMEMBER. pairs is
// true if it is followed by word, which is WITHVALUES or WITHSCORES.
func (c *Call) randomCount(word string) (count int64, pairs, ok bool) {
	if count, ok = c.parseNegatableInt(2); !ok {
		return 0, false, false
	}
	switch pairs = len(c.Args) > 3; {
	case len(c.Args) > 4 || pairs && !Is(c.Args[3], word):
		c.Error(errSyntax)
	case pairs && max(count, -count) > math.MaxInt64/2:
		c.Error("ERR value is out of range")
	default:
		return count, pairs, true
	}
	return 0, false, false
}

// writeRandomSample writes an array of random elements with indexes below n. They are distinct, unless count
// is negative. write writes one reply for an index, or two if pairs is set.
func (c *Call) writeRandomSample(n int, count int64, pairs bool, write func(i int)) {
	const shortest = len("$0\r\n\r\n")
	size := min(count, int64(n))
	if count < 0 && n > 0 {
		size = -count
	}
	if size = max(size, 0); size > int64(keyspace.MaxReply/shortest) {
		c.stopped = errLongReply
		return
	}
	if pairs && !c.V3 {
		c.Array(2 * int(size))
	} else {
		c.Array(int(size))
	}
	var moved map[int]int // sparse Fisher-Yates shuffle: offset of the element now at each index
	if count > 0 && count < int64(n) {
		moved = make(map[int]int, size)
	}
	for k := 0; k < int(size) && !c.Full() && c.spendSteps(16); k++ {
		i := k
		if count < 0 {
			i = rand.IntN(n)
		} else if moved != nil {
			j := k + rand.IntN(n-k)
			i, moved[j] = j+moved[j], k+moved[k]-j
		}
		if pairs && c.V3 {
			c.Array(2)
		}
		write(i)
	}
}
