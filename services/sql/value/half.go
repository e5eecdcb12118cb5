package value

import "math"

// A half is an IEEE 754 binary16 number: a sign, 5 bits of exponent and 10 bits of fraction.
const (
	halfSign     = 0x8000
	halfInfinity = 0x7c00
	halfNaN      = 0x7e00
	// halfUnit is the smallest half. The halves below 1024 times this value are its multiples.
	halfUnit = 0x1p-24
	// halfRebias is the difference between the exponent biases of a float32 and a half.
	halfRebias = 127 - 15
)

// halfBits rounds x to the nearest half, and to the even one in a tie.
func halfBits(x float32) uint16 {
	sign, size := uint16(math.Float32bits(x)>>16)&halfSign, math.Abs(float64(x))
	switch {
	case math.IsNaN(size):
		return halfNaN
	case size >= 65520:
		return sign | halfInfinity
	case size < 1024*halfUnit:
		return sign | uint16(math.RoundToEven(size/halfUnit))
	}
	u := math.Float32bits(float32(size)) - halfRebias<<23
	return sign | uint16((u+0xfff+u>>13&1)>>13)
}

func halfFromBits(h uint16) float32 {
	sign, size := uint32(h&halfSign)<<16, uint32(h&^halfSign)
	switch {
	case size >= halfInfinity:
		return math.Float32frombits(sign | 0xff<<23 | size<<13)
	case size < 1024:
		return math.Float32frombits(sign | math.Float32bits(float32(size)*halfUnit))
	}
	return math.Float32frombits(sign | (size<<13 + halfRebias<<23))
}
