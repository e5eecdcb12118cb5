package codec

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	differencesFlag = 128
	runsCode        = 255
)

// Encoder appends encoded values. The zero value is ready to use.
type Encoder struct {
	differences, runValues, runLengths []int64
	decimals, nulls, present, lengths  []int64
	exceptions                         []int
	runs                               []byte
	dictionary                         []string
	codes                              map[string]int64
}

// AppendInts appends a list of integers.
func (e *Encoder) AppendInts(dst []byte, values []int64) []byte {
	start := len(dst)
	dst = e.appendPacked(dst, values)
	const worthTrying = 16 // bytes
	if len(dst)-start < worthTrying || !e.findRuns(values) {
		return dst
	}
	e.runs = binary.AppendUvarint(append(e.runs[:0], runsCode), uint64(len(e.runValues)))
	e.runs = e.appendPacked(e.appendPacked(e.runs, e.runValues), e.runLengths)
	if len(e.runs) < len(dst)-start {
		return append(dst[:start], e.runs...)
	}
	return dst
}

// findRuns fills runValues and runLengths, unless the runs are too short to save space.
func (e *Encoder) findRuns(values []int64) bool {
	runs := 1
	for i := 1; i < len(values); i++ {
		if values[i] != values[i-1] {
			runs++
		}
	}
	if runs > len(values)/2 {
		return false
	}
	e.runValues, e.runLengths = e.runValues[:0], e.runLengths[:0]
	for i, v := range values {
		if i == 0 || v != values[i-1] {
			e.runValues, e.runLengths = append(e.runValues, v), append(e.runLengths, 0)
		}
		e.runLengths[len(e.runLengths)-1]++
	}
	return true
}

// appendPacked appends a frame of the values or of their differences, whichever is narrower.
func (e *Encoder) appendPacked(dst []byte, values []int64) []byte {
	if len(values) == 0 {
		return dst
	}
	plain := frameOf(values)
	if plain.width > 0 && len(values) > 2 {
		e.differences = Resize(e.differences, len(values)-1)
		for i := range e.differences {
			e.differences[i] = values[i+1] - values[i]
		}
		if f := frameOf(e.differences); f.width < plain.width {
			dst = binary.AppendVarint(append(dst, differencesFlag+byte(f.width)), values[0])
			return f.pack(dst, e.differences)
		}
	}
	return plain.pack(append(dst, byte(plain.width)), values)
}

// frame represents each value of a list as base + step*n, where n has width bits.
type frame struct {
	base  int64
	step  uint64
	width uint
}

func frameOf(values []int64) frame {
	low, high := values[0], values[0]
	for _, v := range values {
		low, high = min(low, v), max(high, v)
	}
	span := uint64(high - low)
	if span == 0 {
		return frame{base: low}
	}
	step := span
	for i := 0; i < len(values) && step > 1; i++ {
		for rest := uint64(values[i]-low) % step; rest != 0; {
			step, rest = rest, step%rest
		}
	}
	return frame{base: low, step: step, width: uint(bits.Len64(span / step))}
}

func (f frame) pack(dst []byte, values []int64) []byte {
	dst = binary.AppendVarint(dst, f.base)
	if f.width == 0 {
		return dst
	}
	dst = slices.Grow(binary.AppendUvarint(dst, f.step), len(values)*int(f.width)/8+8)
	var word uint64
	var used uint
	for _, v := range values {
		n := uint64(v - f.base)
		if f.step > 1 {
			n /= f.step
		}
		word |= n << used
		if used += f.width; used >= 64 {
			dst = binary.LittleEndian.AppendUint64(dst, word)
			used -= 64
			word = n >> (f.width - used)
		}
	}
	return binary.LittleEndian.AppendUint64(dst, word)[:len(dst)+int(used+7)/8]
}

// Ints fills dst with a list of integers.
func (d *Decoder) Ints(dst []int64) {
	if len(dst) == 0 || len(d.rest) == 0 || d.rest[0] != runsCode {
		d.readPacked(dst)
		return
	}
	d.Byte()
	runs := d.Count(len(dst))
	d.runValues, d.runLengths = Resize(d.runValues, runs), Resize(d.runLengths, runs)
	d.readPacked(d.runValues)
	d.readPacked(d.runLengths)
	for i, length := range d.runLengths {
		if !d.Require(length > 0 && length <= int64(len(dst))) {
			return
		}
		for j := range dst[:length] {
			dst[j] = d.runValues[i]
		}
		dst = dst[length:]
	}
	d.Require(len(dst) == 0)
}

func (d *Decoder) readPacked(dst []int64) {
	if len(dst) == 0 {
		return
	}
	code := d.Byte()
	if code < differencesFlag {
		d.unpack(dst, uint(code))
		return
	}
	sum := d.Varint()
	dst[0] = 0
	d.unpack(dst[1:], uint(code-differencesFlag))
	for i, difference := range dst {
		sum += difference
		dst[i] = sum
	}
}

func (d *Decoder) unpack(dst []int64, width uint) {
	base := d.Varint()
	if width == 0 {
		for i := range dst {
			dst[i] = base
		}
		return
	}
	step := d.Uvarint()
	p := d.rest // The loads below may read past the bits, which the mask then removes.
	d.Bytes((len(dst)*int(width) + 7) / 8)
	if !d.Require(width <= 64) {
		return
	}
	mask := ^uint64(0) >> (64 - width)
	i, bit := 0, uint(0)
	// One load of 8 bytes holds a whole value of up to 57 bits, wherever it starts in its first byte.
	for ; width <= 57 && i < len(dst) && int(bit>>3)+8 <= len(p); i, bit = i+1, bit+width {
		dst[i] = base + int64(step*(binary.LittleEndian.Uint64(p[bit>>3:])>>(bit&7)&mask))
	}
	for ; i < len(dst); i, bit = i+1, bit+width {
		var window [9]byte
		copy(window[:], p[bit>>3:])
		n := binary.LittleEndian.Uint64(window[:])>>(bit&7) | uint64(window[8])<<(64-bit&7)
		dst[i] = base + int64(step*(n&mask))
	}
}
