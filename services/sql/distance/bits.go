package distance

import "math/bits"

// CountBits returns in how many bits two byte strings of the same length differ, and how many bits
// are set in at least one of them.
func CountBits[S string | []byte](a, b S) (different, either int) {
	for len(a) >= 8 {
		x, y := wordAt(a), wordAt(b)
		different, either = different+bits.OnesCount64(x^y), either+bits.OnesCount64(x|y)
		a, b = a[8:], b[8:]
	}
	for i := range len(a) {
		different, either = different+bits.OnesCount8(a[i]^b[i]), either+bits.OnesCount8(a[i]|b[i])
	}
	return different, either
}

// Jaccard computes the Jaccard distance from the results of CountBits. As in pgvector, it is 1 if no
// bit is set.
func Jaccard(different, either int) float64 {
	if different == either {
		return 1
	}
	return 1 - float64(either-different)/float64(either)
}

func wordAt[S string | []byte](s S) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}
