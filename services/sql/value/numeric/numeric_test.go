package numeric

import (
	"math/big"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/golden"
)

func TestNumericsAgreeWithPostgreSQL(t *testing.T) {
	type unary = func(value.Value) (value.Value, error)
	type binary = func(a, b value.Value) (value.Value, error)
	plain := func(f func(value.Value) value.Value) unary {
		return func(v value.Value) (value.Value, error) { return f(v), nil }
	}
	unaries := map[string]unary{
		"sqrt": Sqrt, "exp": Exp, "ln": Ln, "log10": Log10,
		"ceil": Ceil, "floor": Floor, "neg": plain(value.NumericNeg), "abs": plain(value.NumericAbs),
		"round0":  func(v value.Value) (value.Value, error) { return value.NumericRound(v, 0) },
		"round2":  func(v value.Value) (value.Value, error) { return value.NumericRound(v, 2) },
		"round-2": func(v value.Value) (value.Value, error) { return value.NumericRound(v, -2) },
		"trunc1":  func(v value.Value) (value.Value, error) { return value.NumericTrunc(v, 1) },
		"trunc-1": func(v value.Value) (value.Value, error) { return value.NumericTrunc(v, -1) },
		"trim":    plain(value.NumericTrimScale), "text": plain(func(v value.Value) value.Value { return v }),
	}
	binaries := map[string]binary{
		"add": Add, "sub": Sub, "mul": Mul, "div": Div,
		"divtrunc": DivTrunc, "mod": Mod, "gcd": GCD, "lcm": LCM,
		"log": Log, "pow": Pow,
	}
	golden.Run(t, "numeric.tsv", func(c []string) (string, error) {
		a, err := value.ParseNumeric(c[1])
		if err != nil {
			return "", err
		}
		toInt := func(what string) (string, error) {
			n, err := value.NumericToInt64(a, what)
			return strconv.FormatInt(n, 10), err
		}
		switch c[0] {
		case "int8":
			return toInt("bigint")
		case "int4":
			return toInt("integer")
		case "int2":
			return toInt("smallint")
		case "minscale":
			if !value.NumericIsFinite(a) {
				return "<NULL>", nil
			}
			return strconv.Itoa(value.NumericMinScale(a)), nil
		case "float8":
			return value.TextOf(value.NewFloat(value.Float8, value.NumericToFloat(a)), nil), nil
		}
		var v value.Value
		if f := unaries[c[0]]; f != nil {
			v, err = f(a)
		} else {
			var b value.Value
			if b, err = value.ParseNumeric(c[2]); err != nil {
				return "", err
			}
			if c[0] == "cmp" {
				return strconv.Itoa(value.Compare(a, b)), nil
			}
			v, err = binaries[c[0]](a, b)
		}
		if err != nil {
			return "", err
		}
		return value.TextOf(v, nil), nil
	})
}

func TestNumericArithmeticIsConsistent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := genFinite(t), genFinite(t)
		sum, err := Add(a, b)
		if err != nil {
			t.Fatal(err)
		}
		back, err := Sub(sum, b)
		if err != nil || value.Compare(back, a) != 0 {
			t.Fatalf("%v + %v - %v = %v", value.TextOf(a, nil), value.TextOf(b, nil), value.TextOf(b, nil), value.TextOf(back, nil))
		}
		if value.NumericSign(b) == 0 {
			return
		}
		q, err1 := DivTrunc(a, b)
		p, err2 := Mul(q, b)
		r, err3 := Mod(a, b)
		s, err4 := Add(p, r)
		if err1 != nil || err2 != nil || err3 != nil || err4 != nil || value.Compare(s, a) != 0 {
			t.Fatalf("div and mod of %v by %v do not add up", value.TextOf(a, nil), value.TextOf(b, nil))
		}
		text := value.TextOf(a, nil)
		again, err := value.ParseNumeric(text)
		if err != nil || again != a {
			t.Fatalf("%q came back as %#v, want %#v, %v", text, again, a, err)
		}
	})
}

func BenchmarkNumeric(b *testing.B) {
	x, y := value.NewNumeric(1234567, 2), value.NewNumeric(3333, 3)
	for _, c := range []struct {
		name string
		f    func(a, b value.Value) (value.Value, error)
	}{{"add", Add}, {"mul", Mul}, {"div", Div}} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := c.f(x, y); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// genFinite generates numbers in both the small and the packed form.
func genFinite(t *rapid.T) value.Value {
	x := big.NewInt(rapid.OneOf(rapid.Int64Range(-200, 200), rapid.Int64()).Draw(t, "coefficient"))
	if rapid.IntRange(0, 3).Draw(t, "form") == 0 {
		x.Mul(x, new(big.Int).SetBytes(rapid.SliceOfN(rapid.Byte(), 9, 30).Draw(t, "factor")))
	}
	v, err := value.NumericFromBig(x, rapid.IntRange(0, 40).Draw(t, "scale"))
	if err != nil {
		t.Fatal(err)
	}
	return v
}
