package value

import (
	"bytes"
	"math"
	"math/big"
	"testing"
)

func TestSmallNumericsHaveTheBinaryFormOfPackedOnes(t *testing.T) {
	for _, n := range []int64{1, -5, 9999, 10000, 120000, 503333333333333333, math.MaxInt64, math.MinInt64} {
		for scale := range 24 {
			sign := byte(numPos)
			if n < 0 {
				sign = numNeg
			}
			packed := Value{kind: Numeric, s: string(append([]byte{sign, 0, byte(scale)}, big.NewInt(n).Bytes()...))}
			if got, want := appendNumericBinary(nil, NewNumeric(n, scale)), appendNumericBinary(nil, packed); !bytes.Equal(got, want) {
				t.Errorf("%d with scale %d is encoded as %x, want %x", n, scale, got, want)
			}
		}
	}
}
