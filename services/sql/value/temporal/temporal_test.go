package temporal

import (
	"strconv"
	"testing"

	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/golden"
)

func TestDateAndTimeArithmeticAgreesWithPostgreSQL(t *testing.T) {
	golden.Run(t, "datetimearith.tsv", func(c []string) (string, error) {
		env, err := value.NewEnv(map[string]string{"timezone": c[0]})
		if err != nil {
			t.Fatal(err)
		}
		v, err := datetimeOp(env, c[1], c[2:])
		switch {
		case err != nil:
			return "", err
		case v.IsNull():
			return "<NULL>", nil
		}
		return value.TextOf(v, env), nil
	})
}

// datetimeOp runs one test case, given as an operation name and its arguments.
func datetimeOp(env *value.Env, op string, c []string) (value.Value, error) {
	nums := make([]int32, 4)
	for i := range c {
		if n, err := strconv.ParseInt(c[i], 10, 32); err == nil {
			nums[i] = int32(n)
		}
	}
	switch op {
	case "make_date":
		return MakeDate(nums[0], nums[1], nums[2])
	case "make_time":
		f, _ := strconv.ParseFloat(c[2], 64)
		return MakeTime(nums[0], nums[1], f)
	}
	typ, _ := value.TypeByName(c[0])
	a, err := value.Parse(typ, c[1], env)
	if err != nil {
		return value.Value{}, err
	}
	var b value.Value
	if c[3] != "" {
		typ, _ := value.TypeByName(c[2])
		if b, err = value.Parse(typ, c[3], env); err != nil {
			return value.Value{}, err
		}
	}
	f, _ := strconv.ParseFloat(c[2], 64)
	switch op {
	case "add":
		return AddInterval(a, b, 1, env)
	case "subiv":
		return AddInterval(a, b, -1, env)
	case "sub":
		return SubDatetime(a, b)
	case "age":
		return Age(a, b, env)
	case "extract":
		return Extract(c[2], a, env)
	case "part":
		return DatePart(c[2], a, env)
	case "trunc":
		return DateTrunc(c[2], a, env)
	case "cast":
		to, _ := value.TypeByName(c[2])
		return ConvertDatetime(a, to.Kind, env)
	case "atzone":
		return AtTimeZone(a, c[2], env)
	case "bin":
		stride, err := value.Parse(value.Of(value.Interval), c[2], env)
		if err != nil {
			return value.Value{}, err
		}
		origin, err := value.Parse(typ, "2001-01-01", env)
		if err != nil {
			return value.Value{}, err
		}
		return DateBin(stride, a, origin)
	case "mul":
		return IntervalMul(a, f)
	case "div":
		return IntervalDiv(a, f)
	case "justify_hours":
		return JustifyHours(a)
	case "justify_days":
		return JustifyDays(a)
	case "justify_interval":
		return JustifyInterval(a)
	case "neg":
		return IntervalNeg(a)
	case "ivadd":
		return IntervalAdd(a, b)
	case "ivsub":
		return IntervalSub(a, b)
	case "cmp":
		return value.NewInt(value.Int4, int64(value.Compare(a, b))), nil
	case "adddays":
		return AddDays(a, int64(nums[2]))
	}
	panic(op)
}

func TestOverlapsAgreeWithPostgreSQL(t *testing.T) {
	golden.Run(t, "overlaps.tsv", func(c []string) (string, error) {
		var d [4]value.Value
		for i, s := range c[1:] {
			if s == "" {
				continue
			}
			var err error
			if d[i], err = value.Parse(value.Of(value.Date), s, nil); err != nil {
				return "", err
			}
		}
		v := Overlaps(d[0], d[1], d[2], d[3])
		if v.IsNull() {
			return "<NULL>", nil
		}
		return strconv.FormatBool(v.Bool()), nil
	})
}
