package command

import (
	"fmt"
	"slices"
)

// maxLCS limits the product of the two lengths, which determines the work. It also ensures that the
// shorter length fits in 16 bits.
const maxLCS = 1 << 24

var errLongLCS = fmt.Sprintf("ERR Insufficient memory, the product of the lengths of LCS's strings may be at most %d", maxLCS)

type lcsOptions struct {
	length, places, withLengths bool
	shortest                    int64
}

func (c *Call) lcsOptions() (o lcsOptions, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case Is(word, "len"):
			o.length = true
		case Is(word, "idx"):
			o.places = true
		case Is(word, "withmatchlen"):
			o.withLengths = true
		case Is(word, "minmatchlen") && i+1 < len(c.Args):
			i++
			if o.shortest, ok = c.parseIntArg(i); !ok {
				return o, false
			}
		default:
			c.Error(errSyntax)
			return o, false
		}
	}
	if ok = !o.length || !o.places; !ok {
		c.Error("ERR If you want both the length and indexes, please just use IDX.")
	}
	return o, ok
}

func lcs(c *Call) {
	var texts [2][]byte
	other := false
	for i := range texts {
		if o := c.getForRead(c.Args[1+i]); o != nil {
			texts[i], other = o.Bytes, other || o.Items != nil
		}
	}
	if other {
		c.Error("ERR The specified keys must contain string values")
		return
	}
	opt, ok := c.lcsOptions()
	if !ok {
		return
	}
	if int64(len(texts[0]))*int64(len(texts[1])) > maxLCS {
		c.Error(errLongLCS)
		return
	}
	runs := commonRuns(texts[0], texts[1])
	var common []byte
	for _, r := range slices.Backward(runs) {
		common = append(common, texts[0][r.at[0]:][:r.length]...)
	}
	switch {
	case opt.length:
		c.Count(len(common))
	case opt.places:
		c.Map(2)
		c.String("matches")
		c.writeRuns(slices.DeleteFunc(runs, func(r commonRun) bool { return int64(r.length) < opt.shortest }), opt.withLengths)
		c.String("len")
		c.Count(len(common))
	default:
		c.Bulk(common)
	}
}

func (c *Call) writeRuns(runs []commonRun, withLengths bool) {
	c.Array(len(runs))
	for _, r := range runs {
		if withLengths {
			c.Array(3)
		} else {
			c.Array(2)
		}
		for _, at := range r.at {
			c.Array(2)
			c.Count(at)
			c.Count(at + r.length - 1)
		}
		if withLengths {
			c.Count(r.length)
		}
	}
}

// commonRun is a run of bytes that is contiguous in both strings.
type commonRun struct {
	at     [2]int
	length int
}

// commonRuns returns a longest common subsequence as runs, last run first (Wagner and Fischer,
// 1974).
func commonRuns(a, b []byte) (runs []commonRun) {
	table := make([]uint16, len(a)*len(b))
	longest := func(i, j int) uint16 { // the LCS length of a[:i+1] and b[:j+1]
		if i < 0 || j < 0 {
			return 0
		}
		return table[i*len(b)+j]
	}
	for i := range a {
		for j := range b {
			if a[i] == b[j] {
				table[i*len(b)+j] = longest(i-1, j-1) + 1
			} else {
				table[i*len(b)+j] = max(longest(i-1, j), longest(i, j-1))
			}
		}
	}
	for i, j := len(a)-1, len(b)-1; i >= 0 && j >= 0; {
		n := 0
		for ; i >= 0 && j >= 0 && a[i] == b[j]; i, j = i-1, j-1 {
			n++
		}
		switch {
		case n > 0:
			runs = append(runs, commonRun{[2]int{i + 1, j + 1}, n})
		case longest(i-1, j) > longest(i, j-1):
			i--
		default:
			j--
		}
	}
	return runs
}
