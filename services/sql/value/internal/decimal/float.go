package decimal

import (
	"math"
	"strconv"
	"strings"
)

// AppendRounded appends f with the given number of significant digits, like C's %.*g.
func AppendRounded(dst []byte, f float64, digits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	at := len(dst)
	dst = strconv.AppendFloat(dst, f, 'e', digits-1, 64)
	exp := ExponentOf(dst[at:])
	if exp >= -4 && exp < digits {
		dst = strconv.AppendFloat(dst[:at], f, 'f', digits-1-exp, 64)
		return trimZeros(dst, at)
	}
	e := at + strings.IndexByte(string(dst[at:]), 'e')
	tail := string(dst[e:])
	return append(trimZeros(dst[:e], at), tail...)
}

// ExponentOf reads the exponent of strconv's 'e' format.
func ExponentOf(b []byte) int {
	n := 0
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] == '-' || b[i] == '+' {
			for _, c := range b[i+1:] {
				n = n*10 + int(c-'0')
			}
			if b[i] == '-' {
				return -n
			}
			return n
		}
	}
	return 0
}

// trimZeros removes trailing fractional zeros from the number in dst[at:].
func trimZeros(dst []byte, at int) []byte {
	point := false
	for _, c := range dst[at:] {
		point = point || c == '.'
	}
	if !point {
		return dst
	}
	for dst[len(dst)-1] == '0' {
		dst = dst[:len(dst)-1]
	}
	if dst[len(dst)-1] == '.' {
		dst = dst[:len(dst)-1]
	}
	return dst
}
