package codec

import (
	"encoding/binary"
	"math"
)

const patternsCode = 255

// powersOfTen are all exact in a float64.
var powersOfTen = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14}

// toDecimal returns the integer that yields exactly the given float when it is divided by power.
func toDecimal(pattern int64, power float64) (int64, bool) {
	scaled := math.RoundToEven(math.Float64frombits(uint64(pattern)) * power)
	if !(scaled > -(1<<53) && scaled < 1<<53) {
		return 0, false
	}
	n := int64(scaled)
	return n, int64(math.Float64bits(float64(n)/power)) == pattern
}

// chooseExponent estimates the best exponent from a sample. It returns false if too few of the
// values are decimals.
func chooseExponent(patterns []int64) (exponent int, ok bool) {
	const (
		samples       = 16
		exceptionBits = 80
		digitBits     = 3
	)
	var needing [len(powersOfTen)]int // counts the sampled values by their smallest exponent
	sampled := 0
	for i := 0; i < len(patterns); i += len(patterns)/samples + 1 {
		sampled++
		for e, power := range powersOfTen {
			if _, ok := toDecimal(patterns[i], power); ok {
				needing[e]++
				break
			}
		}
	}
	best, exceptions := math.MaxInt, sampled
	for e, n := range needing {
		exceptions -= n
		if cost := e*digitBits*sampled + exceptions*exceptionBits; cost < best && 2*exceptions <= sampled {
			best, exponent, ok = cost, e, true
		}
	}
	return exponent, ok
}

// appendFloats appends a list of floats, which are given as their bit patterns.
func (e *Encoder) appendFloats(dst []byte, patterns []int64) []byte {
	exponent, ok := chooseExponent(patterns)
	if !ok || !e.findDecimals(patterns, powersOfTen[exponent]) {
		return e.AppendInts(append(dst, patternsCode), patterns)
	}
	dst = e.AppendInts(append(dst, byte(exponent)), e.decimals)
	dst = binary.AppendUvarint(dst, uint64(len(e.exceptions)))
	for _, at := range e.exceptions {
		dst = binary.LittleEndian.AppendUint64(binary.AppendUvarint(dst, uint64(at)), uint64(patterns[at]))
	}
	return dst
}

// findDecimals fills decimals and exceptions. It fails if most values are exceptions.
func (e *Encoder) findDecimals(patterns []int64, power float64) bool {
	e.decimals, e.exceptions = Resize(e.decimals, len(patterns)), e.exceptions[:0]
	// An exception takes the integer of a neighbour, so that it does not widen the frame.
	var neighbour int64
	for i, pattern := range patterns {
		n, ok := toDecimal(pattern, power)
		switch {
		case !ok:
			n, e.exceptions = neighbour, append(e.exceptions, i)
		case len(e.exceptions) == i:
			for j := range i {
				e.decimals[j] = n
			}
		}
		e.decimals[i], neighbour = n, n
	}
	return 2*len(e.exceptions) <= len(patterns)
}

// readFloats fills dst with the bit patterns of a list of floats.
func (d *Decoder) readFloats(dst []int64) {
	code := d.Byte()
	d.Ints(dst)
	if code == patternsCode || !d.Require(int(code) < len(powersOfTen)) {
		return
	}
	if power := powersOfTen[code]; power == 1 {
		for i, n := range dst {
			dst[i] = int64(math.Float64bits(float64(n)))
		}
	} else {
		for i, n := range dst {
			dst[i] = int64(math.Float64bits(float64(n) / power))
		}
	}
	for range d.Count(len(dst)) {
		at := d.Count(len(dst) - 1)
		dst[at] = d.fixed64()
	}
}
