package numeric

import (
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"nodedb.internal/services/sql/value"
)

// These series are summed in binary floating point after argument reduction. The equivalents in apd
// take a hundred times as long for a thousand digits, and cannot be canceled.

// small is the binary exponent below which arguments are reduced before a series is summed.
const small = -16

// toBinary converts d to a big.Float with enough precision for digits decimal digits, plus those
// lost in argument reduction.
func toBinary(d *apd.Decimal, digits int) (*big.Float, error) {
	f, _, err := big.ParseFloat(d.Text('e'), 10, uint(digits*10/3+128), big.ToNearestEven)
	return f, err
}

func fromBinary(f *big.Float, digits uint32) (*apd.Decimal, error) {
	d, _, err := apd.NewFromString(f.Text('e', int(digits)-1))
	return d, err
}

// changesSum reports whether adding term changes sum.
func changesSum(term, sum *big.Float) bool {
	return term.Sign() != 0 && sum.MantExp(nil)-term.MantExp(nil) <= int(sum.Prec())
}

// expDecimal returns e^d to the given number of digits. It reduces the argument with e^d =
// (e^(d/2))^2.
func expDecimal(d *apd.Decimal, digits uint32) (*apd.Decimal, error) {
	x, err := toBinary(d, int(digits))
	if err != nil {
		return nil, err
	}
	halved := max(x.MantExp(nil)-small, 0)
	x.SetMantExp(x, -halved)
	sum, term := big.NewFloat(1).SetPrec(x.Prec()), new(big.Float).Set(x)
	for n := 2.0; changesSum(term, sum); n++ {
		sum.Add(sum, term)
		term.Mul(term, x).Quo(term, big.NewFloat(n))
	}
	for range halved {
		sum.Mul(sum, sum)
	}
	return fromBinary(sum, digits)
}

// lnDecimal returns ln v to the given number of digits. It reduces the argument with ln v = 2 ln
// sqrt(v), then sums the series for ln v = 2 atanh((v-1)/(v+1)).
func lnDecimal(v value.Value, digits uint32) (*apd.Decimal, error) {
	x, err := toBinary(toDecimal(v), int(digits)+max(-lnWeight(v), 0)) // extra digits that v-1 cancels
	if err != nil {
		return nil, err
	}
	one, z, roots := big.NewFloat(1), new(big.Float), 0
	for ; z.Sub(x, one).Sign() != 0 && z.MantExp(nil) > small; roots++ {
		x.Sqrt(x)
	}
	z.Quo(z, x.Add(x, one))
	square, sum, term := new(big.Float).Mul(z, z), new(big.Float).Set(z), new(big.Float)
	for n := 3.0; changesSum(z.Mul(z, square), sum); n += 2 {
		sum.Add(sum, term.Quo(z, big.NewFloat(n)))
	}
	return fromBinary(sum.SetMantExp(sum, roots+1), digits+guardDigits)
}
