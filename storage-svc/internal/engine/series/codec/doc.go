// Package codec compresses the columns of time-series rows without loss.
//
// No encoding records its number of values, because the container already knows it. Every
// decoder checks its input, so corrupt bytes cause an error and never a panic. An Encoder or
// a Decoder keeps scratch memory and belongs to one goroutine.
//
// # Integers
//
// A list of integers takes the smallest of three forms. An empty list takes no bytes.
//
//	frame:       width(1) varint(base) [uvarint(step) bits]
//	differences: 128+width(1) varint(first) varint(base) [uvarint(step) bits]
//	runs:        255 uvarint(runs) values lengths
//
// A frame of reference stores each value as base + step*n, where n takes width bits, lowest
// bit first. Step and bits are absent if the width is 0. The second form is a frame of the
// differences between neighbours, so a steady clock takes no bits. Arithmetic wraps around at
// 64 bits. The values and the lengths of runs are lists in one of the first two forms.
//
// # Floats
//
//	decimals: exponent(1) integers uvarint(exceptions) {uvarint(position) bits(8)}...
//	patterns: 255 integers
//
// A decimal is an integer divided by 10^exponent. A value that this division does not
// reproduce bit for bit, such as NaN or -0, is an exception. The idea is that of ALP (Afroozeh,
// Kuffo and Boncz, 2023). Other lists store the IEEE 754 bit patterns as integers.
//
// # Strings
//
//	uvarint(distinct) lengths bytes codes
//
// Lengths and codes are lists of integers. A code is a position among the distinct strings.
//
// # Columns
//
//	flags(1) [summary] [nulls] values
//
// A column that is NULL in every row takes no bytes. With flag 1, nulls is a list of integers
// with 1 for each NULL, and values omits those rows. With flag 2, the summary has the minimum,
// maximum, sum, first value and last value, each in 8 bytes. Fixed-width numbers are little-endian.
package codec
