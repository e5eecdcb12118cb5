package script

import (
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
)

func mathLibrary() fields {
	all := fields{
		"pi": math.Pi, "huge": math.Inf(1), "random": random,
		"randomseed": func(c call) { c.seed = uint64(uint32(c.integerArg(0)))<<16 | 0x330e },
		"min":        func(c call) { pushMinOrMax(c, -1) },
		"max":        func(c call) { pushMinOrMax(c, 1) },
		"ldexp":      func(c call) { c.push(math.Ldexp(c.numberArg(0), c.integerArg(1))) },
		"frexp": func(c call) {
			fraction, exponent := math.Frexp(c.numberArg(0))
			c.pushAll(fraction, integerValue(exponent))
		},
		"modf": func(c call) {
			whole, fraction := math.Modf(c.numberArg(0))
			c.pushAll(whole, fraction)
		},
	}
	for name, f := range map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sqrt": math.Sqrt, "exp": math.Exp, "log": math.Log,
		"log10": log10, "sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos,
		"atan": math.Atan, "sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh,
		"deg": func(x float64) float64 { return x / (math.Pi / 180) },
		"rad": func(x float64) float64 { return x * (math.Pi / 180) },
	} {
		all[name] = func(c call) { c.push(numberValue(f(c.numberArg(0)))) }
	}
	for name, f := range map[string]func(a, b float64) float64{"fmod": math.Mod, "mod": math.Mod, "pow": power, "atan2": math.Atan2} {
		all[name] = func(c call) { c.push(numberValue(f(c.numberArg(0), c.numberArg(1)))) }
	}
	return all
}

// log10 is exact for powers of ten, because scripts use it to count digits.
func log10(x float64) float64 {
	y := math.Log10(x)
	if whole := math.Round(y); math.Abs(whole) < 300 && math.Pow10(int(whole)) == x {
		return whole
	}
	return y
}

func pushMinOrMax(c call, sign float64) {
	found := c.numberArg(0)
	for i := 1; i < len(c.args); i++ {
		if f := c.numberArg(i); sign*f > sign*found {
			found = f
		}
	}
	c.push(numberValue(found))
}

// random implements POSIX's lrand48, so that a seed produces the same numbers as in Redis.
func random(c call) {
	if c.seed == 0 {
		c.seed = rand.Uint64()
	}
	c.seed = c.seed*0x5deece66d + 0xb
	r := float64(c.seed>>17&math.MaxInt32%math.MaxInt32) / math.MaxInt32
	low, last := 1, len(c.args)-1
	switch len(c.args) {
	case 0:
		c.push(r)
		return
	case 1:
	case 2:
		low = c.integerArg(0)
	default:
		c.fail("wrong number of arguments")
	}
	high := c.integerArg(last)
	c.checkArg(low <= high, last, "interval is empty")
	c.push(math.Floor(r*float64(high-low+1)) + float64(low))
}

// bitLibrary returns the functions of the LuaBitOp library (bitop.luajit.org/api.html).
func bitLibrary() fields {
	all := fields{"tohex": toHex}
	for name, f := range map[string]func(uint32) uint32{
		"tobit": func(a uint32) uint32 { return a }, "bnot": func(a uint32) uint32 { return ^a }, "bswap": bits.ReverseBytes32,
	} {
		all[name] = func(c call) { c.pushBits(f(c.bitsArg(0))) }
	}
	for name, f := range map[string]func(a, b uint32) uint32{
		"band": func(a, b uint32) uint32 { return a & b },
		"bor":  func(a, b uint32) uint32 { return a | b },
		"bxor": func(a, b uint32) uint32 { return a ^ b },
	} {
		all[name] = func(c call) {
			result := c.bitsArg(0)
			for i := 1; i < len(c.args); i++ {
				result = f(result, c.bitsArg(i))
			}
			c.pushBits(result)
		}
	}
	for name, f := range map[string]func(a uint32, n int) uint32{
		"lshift":  func(a uint32, n int) uint32 { return a << n },
		"rshift":  func(a uint32, n int) uint32 { return a >> n },
		"arshift": func(a uint32, n int) uint32 { return uint32(int32(a) >> n) },
		"rol":     bits.RotateLeft32,
		"ror":     func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) },
	} {
		all[name] = func(c call) { c.pushBits(f(c.bitsArg(0), int(c.bitsArg(1)&31))) }
	}
	return all
}

// bitsArg returns the low 32 bits of argument i. Adding the constant moves them to the low end of the
// mantissa.
func (c call) bitsArg(i int) uint32 {
	return uint32(math.Float64bits(c.numberArg(i) + (1<<52 + 1<<51)))
}

func (c call) pushBits(b uint32) { c.push(integerValue(int(int32(b)))) }

func toHex(c call) {
	format, digits := "%08x", 8
	if len(c.args) > 1 {
		if digits = int(int32(c.bitsArg(1))); digits < 0 {
			format, digits = "%08X", -digits
		}
	}
	c.push(fmt.Sprintf(format, c.bitsArg(0))[8-min(digits, 8):])
}
