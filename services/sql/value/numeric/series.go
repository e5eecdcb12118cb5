package numeric

import (
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"nodedb.internal/services/sql/value"
)

// The series are summed in binary, over arguments that were made small. Those of apd take a
// hundred times as long for a thousand digits, and nothing can cancel them.

// small is the power of two below which the argument of a series lies.
const small = -16

// toBinary returns d with room for so many digits, and for those that making it small loses.
func toBinary(d *apd.Decimal, digits int) (*big.Float, error) {
	f, _, err := big.ParseFloat(d.Text('e'), 10, uint(digits*10/3+128), big.ToNearestEven)
	return f, err
}

func fromBinary(f *big.Float, digits uint32) (*apd.Decimal, error) {
	d, _, err := apd.NewFromString(f.Text('e', int(digits)-1))
	return d, err
}

// counts reports whether adding term changes sum.
func counts(term, sum *big.Float) bool {
	return term.Sign() != 0 && sum.MantExp(nil)-term.MantExp(nil) <= int(sum.Prec())
}

// expDecimal returns so many digits of e^d, which is the square of e^(d/2).
func expDecimal(d *apd.Decimal, digits uint32) (*apd.Decimal, error) {
	x, err := toBinary(d, int(digits))
	if err != nil {
		return nil, err
	}
	halved := max(x.MantExp(nil)-small, 0)
	x.SetMantExp(x, -halved)
	sum, term := big.NewFloat(1).SetPrec(x.Prec()), new(big.Float).Set(x)
	for n := 2.0; counts(term, sum); n++ {
		sum.Add(sum, term)
		term.Mul(term, x).Quo(term, big.NewFloat(n))
	}
	for range halved {
		sum.Mul(sum, sum)
	}
	return fromBinary(sum, digits)
}

// lnDecimal returns so many digits of ln v, which is twice that of its root, and 2 atanh((v-1)/(v+1)).
func lnDecimal(v value.Value, digits uint32) (*apd.Decimal, error) {
	x, err := toBinary(toDecimal(v), int(digits)+max(-lnWeight(v), 0)) // which v-1 loses
	if err != nil {
		return nil, err
	}
	one, z, roots := big.NewFloat(1), new(big.Float), 0
	for ; z.Sub(x, one).Sign() != 0 && z.MantExp(nil) > small; roots++ {
		x.Sqrt(x)
	}
	z.Quo(z, x.Add(x, one))
	square, sum, term := new(big.Float).Mul(z, z), new(big.Float).Set(z), new(big.Float)
	for n := 3.0; counts(z.Mul(z, square), sum); n += 2 {
		sum.Add(sum, term.Quo(z, big.NewFloat(n)))
	}
	return fromBinary(sum.SetMantExp(sum, roots+1), digits+guardDigits)
}
