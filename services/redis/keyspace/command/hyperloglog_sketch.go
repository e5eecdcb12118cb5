package command

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// sketch is a HyperLogLog with 16,384 registers, in Redis's string format:
//
//	"HYLL" sparse(1) unused(3) count(8) registers
//
// The cached count is little-endian, and stale if it is negative. Dense registers have six bits
// each, lowest bit first. Sparse registers are encoded as runs of n+1 equal values:
//
//	00nnnnnn           zeros
//	01nnnnnn nnnnnnnn  zeros
//	1vvvvvnn           v+1
type sketch []byte

const (
	sketchIndexBits = 14
	sketchLength    = 1 << sketchIndexBits
	sketchHashBits  = 64 - sketchIndexBits // hash bits that determine a register's value

	sketchHead      = 16
	denseBytes      = sketchHead + sketchLength*6/8
	maxSparseBytes  = 3000
	maxSparseValue  = 32
	maxSparseRepeat = 4
)

func newSketch() sketch {
	s := make(sketch, sketchHead)
	copy(s, "HYLL\x01")
	return appendSparseRun(s, 0, sketchLength)
}

// hasValidHeader checks only the header and the length.
func (s sketch) hasValidHeader() bool {
	return len(s) >= sketchHead && string(s[:4]) == "HYLL" && (s[4] == 1 || s[4] == 0 && len(s) == denseBytes)
}

func (s sketch) isDense() bool { return s[4] == 0 }
func (s sketch) forgetCount()  { s[sketchHead-1] |= 0x80 }

func (s sketch) notedCount() (n int64, noted bool) {
	if !s.hasValidHeader() {
		return 0, false
	}
	n = int64(binary.LittleEndian.Uint64(s[8:]))
	return n, n >= 0
}

// sketchRegister returns the register that a value hashes to, and the minimum that it implies for
// that register.
func sketchRegister(value []byte) (i int, least byte) {
	h := murmur64A(value, 0xadc83b19)
	return int(h % sketchLength), byte(bits.TrailingZeros64(h>>sketchIndexBits|1<<sketchHashBits) + 1)
}

// murmur64A is Austin Appleby's MurmurHash64A.
func murmur64A(b []byte, seed uint64) uint64 {
	const m, r = 0xc6a4a7935bd1e995, 47
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		h = (h ^ (k^k>>r)*m) * m
	}
	if len(b) > 0 {
		var tail [8]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint64(tail[:])) * m
	}
	h = (h ^ h>>r) * m
	return h ^ h>>r
}

// denseAt returns register i of a dense sketch.
func (s sketch) denseAt(i int) byte {
	at, shift := sketchHead+i*6/8, i*6%8
	value := s[at] >> shift
	if shift > 2 {
		value |= s[at+1] << (8 - shift)
	}
	return value & 63
}

// raiseDense increases register i of a dense sketch to least, and reports whether it changed.
func (s sketch) raiseDense(i int, least byte) bool {
	old := s.denseAt(i)
	if old >= least {
		return false
	}
	at, shift := sketchHead+i*6/8, i*6%8
	if s[at] ^= (old ^ least) << shift; shift > 2 {
		s[at+1] ^= (old ^ least) >> (8 - shift)
	}
	return true
}

// sparseRun decodes the run that starts at byte at. end is the offset after it, or 0 if the run is
// truncated.
func (s sketch) sparseRun(at int) (value byte, n, end int) {
	switch {
	case at >= len(s):
	case s[at] >= 0x80:
		return s[at]>>2&31 + 1, int(s[at]&3) + 1, at + 1
	case s[at] < 0x40:
		return 0, int(s[at]) + 1, at + 1
	case at+1 < len(s):
		return 0, int(binary.BigEndian.Uint16(s[at:])&0x3fff) + 1, at + 2
	}
	return 0, 0, 0
}

func appendSparseRun(dst []byte, value byte, n int) []byte {
	switch {
	case n == 0:
		return dst
	case value > 0:
		return append(dst, 0x80|(value-1)<<2|byte(n-1))
	case n <= 64:
		return append(dst, byte(n-1))
	}
	return binary.BigEndian.AppendUint16(dst, 0x4000|uint16(n-1))
}

// raiseRegister increases register i to least. raised reports whether the register changed, and whole is
// false if the sketch is corrupt.
func (s *sketch) raiseRegister(i int, least byte) (raised, whole bool) {
	if !s.isDense() && least <= maxSparseValue {
		if raised, whole, fits := s.raiseSparse(i, least); fits {
			return raised, whole
		}
	}
	if !s.isDense() && !s.makeDense() {
		return false, false
	}
	return s.raiseDense(i, least), true
}

// raiseSparse is raise for a sparse sketch. It splits the run that contains the register. fits is
// false if the sketch would become too long.
func (s *sketch) raiseSparse(i int, least byte) (raised, whole, fits bool) {
	previous, at := sketchHead, sketchHead
	value, n, end := s.sparseRun(at)
	for end > 0 && i >= n {
		i, previous, at = i-n, at, end
		value, n, end = s.sparseRun(at)
	}
	if end == 0 || value >= least {
		return false, end > 0, true
	}
	var buf [5]byte
	parts := appendSparseRun(appendSparseRun(appendSparseRun(buf[:0], value, i), least, 1), value, n-i-1)
	if more := len(parts) - (end - at); more > 0 && len(*s)+more > maxSparseBytes {
		return false, false, false
	}
	*s = slices.Replace(*s, at, end, parts...)
	s.joinRuns(previous)
	return true, true, true
}

// joinRuns merges adjacent runs of equal value, starting at byte at. It takes as many steps as
// Redis does, so that both produce identical strings.
func (s *sketch) joinRuns(at int) {
	for range 5 {
		value, n, end := s.sparseRun(at)
		if end == 0 {
			return
		}
		if other, more, _ := s.sparseRun(end); value > 0 && other == value && n+more <= maxSparseRepeat {
			(*s)[at] += byte(more)
			*s = slices.Delete(*s, end, end+1)
		} else {
			at = end
		}
	}
}

// makeDense converts a sparse sketch to the dense format. It returns false if the sketch is
// corrupt.
func (s *sketch) makeDense() (whole bool) {
	var r sketchRegisters
	if !r.mergeSketch(*s) {
		return false
	}
	dense := make(sketch, denseBytes)
	copy(dense, (*s)[:sketchHead])
	dense[4] = 0
	for i, value := range r {
		dense.raiseDense(i, value)
	}
	*s = dense
	return true
}

// sketchRegisters holds the registers of a sketch, one per byte.
type sketchRegisters [sketchLength]byte

// mergeSketch merges the registers of s into r. It returns false if s does not have the right number of
// registers.
func (r *sketchRegisters) mergeSketch(s sketch) (whole bool) {
	if s.isDense() {
		for i := range r {
			r[i] = max(r[i], s.denseAt(i))
		}
		return true
	}
	i := 0
	for at := sketchHead; at < len(s); {
		value, n, end := s.sparseRun(at)
		if end == 0 || i+n > len(r) {
			return false
		}
		for k := i; value > 0 && k < i+n; k++ {
			r[k] = max(r[k], value)
		}
		i, at = i+n, end
	}
	return i == len(r)
}

// estimate implements algorithm 6 of Otmar Ertl, New cardinality estimation algorithms for
// HyperLogLog sketches, arXiv:1702.01284. The explicit conversions prevent fused multiply-add,
// which rounds differently.
func (r *sketchRegisters) estimate() int64 {
	const m, alpha = sketchLength, 0.5 / math.Ln2
	var having [64]float64
	for _, value := range r {
		having[value]++
	}
	z := float64(m * ertlTau(1-having[sketchHashBits+1]/m))
	for k := sketchHashBits; k >= 1; k-- {
		z = float64((z + having[k]) * 0.5)
	}
	z += float64(m * ertlSigma(having[0]/m))
	if n := math.Round(alpha * m * m / z); n < math.MaxInt64 {
		return int64(n)
	}
	return math.MaxInt64
}

// ertlSigma computes the function sigma of Ertl's paper: x plus the sum of x^(2^k) * 2^(k-1) for
// all k >= 1.
func ertlSigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	sum := x
	for weight, before := 1.0, -1.0; sum != before; weight *= 2 {
		x *= x
		before, sum = sum, sum+float64(x*weight)
	}
	return sum
}

// ertlTau computes the function tau of Ertl's paper: (1 - x - S) / 3, where S is the sum of (1 -
// x^(2^-k))^2 * 2^-k for all k >= 1.
func ertlTau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	sum := 1 - x
	for weight, before := 0.5, -1.0; sum != before; weight /= 2 {
		x = math.Sqrt(x)
		before, sum = sum, sum-float64((1-x)*(1-x)*weight)
	}
	return sum / 3
}
