package expr

import (
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/bits"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/temporal"
)

type castKey struct{ from, to value.Kind }

// casts returns PostgreSQL's pg_cast for the supported types, except for array casts and casts
// through text.
func casts() map[castKey]path {
	castOnce.Do(func() { castMap = buildCasts() })
	return castMap
}

var (
	castOnce sync.Once
	castMap  map[castKey]path
)

func buildCasts() map[castKey]path {
	m := map[castKey]path{}
	add := func(from, to value.Kind, ctx CastContext, conv fn.F1) {
		m[castKey{from, to}] = path{ctx: ctx, conv: conv, relabel: conv == nil}
	}
	addStable := func(from, to value.Kind, ctx CastContext, conv fn.F1) {
		m[castKey{from, to}] = path{ctx: ctx, conv: conv, stable: true}
	}

	// Widening casts between number types are implicit.
	ints := []value.Kind{value.Int2, value.Int4, value.Int8}
	floats := []value.Kind{value.Float4, value.Float8}
	for i, from := range ints {
		for j, to := range ints {
			if i < j {
				add(from, to, Implicit, nil)
			} else if i > j {
				add(from, to, Assignment, intTo(to))
			}
		}
		for _, to := range floats {
			add(from, to, Implicit, func(_ *Ctx, v value.Value) (value.Value, error) {
				return value.NewFloat(to, float64(v.Int())), nil
			})
			add(to, from, Assignment, floatToInt(from))
		}
		add(from, value.Numeric, Implicit, func(_ *Ctx, v value.Value) (value.Value, error) {
			return value.NumericFromInt64(v.Int()), nil
		})
		add(value.Numeric, from, Assignment, numericToInt(from))
	}
	for _, k := range floats {
		add(value.Numeric, k, Implicit, numericToFloat(k))
		add(k, value.Numeric, Assignment, func(_ *Ctx, v value.Value) (value.Value, error) {
			return value.NumericFromFloat(k, v.Float())
		})
	}
	add(value.Float4, value.Float8, Implicit, nil)
	add(value.Float8, value.Float4, Assignment, float8To4)
	add(value.Bool, value.Int4, Explicit, intTo(value.Int4))
	add(value.Int4, value.Bool, Explicit, func(_ *Ctx, v value.Value) (value.Value, error) {
		return value.NewBool(v.Int() != 0), nil
	})

	// Object identifiers.
	regs := []value.Kind{value.Regclass, value.Regtype, value.Regproc, value.Regnamespace, value.Regrole, value.Regprocedure, value.Regoper, value.Regconfig, value.Regdictionary}
	for _, k := range append([]value.Kind{value.OID}, regs...) {
		for _, from := range ints {
			add(from, k, Implicit, intToOID(k))
		}
		add(k, value.Int4, Assignment, oidToInt(value.Int4))
		add(k, value.Int8, Assignment, oidToInt(value.Int8))
		if k != value.OID {
			add(k, value.OID, Implicit, nil)
			add(value.OID, k, Implicit, nil)
		}
	}
	add(value.Regproc, value.Regprocedure, Implicit, nil)
	add(value.Regprocedure, value.Regproc, Implicit, nil)

	// Strings.
	add(value.Text, value.Varchar, Implicit, nil)
	add(value.Varchar, value.Text, Implicit, nil)
	add(value.Text, value.Bpchar, Implicit, nil)
	add(value.Varchar, value.Bpchar, Implicit, nil)
	add(value.Bpchar, value.Text, Implicit, bpcharTo(value.Text))
	add(value.Bpchar, value.Varchar, Implicit, bpcharTo(value.Varchar))
	add(value.Bpchar, value.Name, Implicit, bpcharTo(value.Name))
	add(value.Name, value.Text, Implicit, nil)
	add(value.Name, value.Varchar, Assignment, nil)
	add(value.Name, value.Bpchar, Assignment, nil)
	add(value.Text, value.Name, Implicit, toText(value.Name))
	add(value.Varchar, value.Name, Implicit, toText(value.Name))
	addStable(value.Text, value.Regclass, Implicit, fromText(value.Of(value.Regclass)))
	addStable(value.Varchar, value.Regclass, Implicit, fromText(value.Of(value.Regclass)))
	for _, k := range []value.Kind{value.Text, value.Varchar, value.Bpchar} {
		add(value.Bool, k, Assignment, boolToText(k))
		add(k, value.Char, Assignment, func(_ *Ctx, v value.Value) (value.Value, error) {
			return value.Parse(value.Of(value.Char), v.Str(), nil)
		})
		ctx := Assignment
		if k == value.Text {
			ctx = Implicit
		}
		add(value.Char, k, ctx, toText(k))
	}
	add(value.Char, value.Int4, Explicit, func(_ *Ctx, v value.Value) (value.Value, error) {
		return value.NewInt(value.Int4, int64(int8(v.Int()))), nil
	})
	add(value.Int4, value.Char, Explicit, func(_ *Ctx, v value.Value) (value.Value, error) {
		if n := v.Int(); n < -128 || n > 127 {
			return null, dberr.New(dberr.NumericValueOutOfRange, "\"char\" out of range")
		}
		return value.NewInt(value.Char, int64(uint8(v.Int()))), nil
	})

	// Bit strings.
	add(value.Bit, value.Varbit, Implicit, nil)
	add(value.Varbit, value.Bit, Implicit, nil)
	add(value.Bit, value.Int4, Explicit, bits.ToInt(value.Int4, 32))
	add(value.Bit, value.Int8, Explicit, bits.ToInt(value.Int8, 64))
	for _, k := range []value.Kind{value.Int4, value.Int8} {
		add(k, value.Bit, Explicit, func(_ *Ctx, v value.Value) (value.Value, error) { return bits.FromInt(v, fn.Int4(1)) })
	}

	// Dates and times.
	datetime := func(from, to value.Kind, ctx CastContext, stable bool) {
		m[castKey{from, to}] = path{ctx: ctx, stable: stable, conv: func(c *Ctx, v value.Value) (value.Value, error) {
			return temporal.ConvertDatetime(v, to, c.TextEnv())
		}}
	}
	datetime(value.Date, value.Timestamp, Implicit, false)
	datetime(value.Date, value.Timestamptz, Implicit, true)
	datetime(value.Time, value.Interval, Implicit, false)
	datetime(value.Time, value.TimeTZ, Implicit, true)
	datetime(value.Timestamp, value.Date, Assignment, false)
	datetime(value.Timestamp, value.Time, Assignment, false)
	datetime(value.Timestamp, value.Timestamptz, Implicit, true)
	datetime(value.Timestamptz, value.Date, Assignment, true)
	datetime(value.Timestamptz, value.Time, Assignment, true)
	datetime(value.Timestamptz, value.Timestamp, Assignment, true)
	datetime(value.Timestamptz, value.TimeTZ, Assignment, true)
	datetime(value.Interval, value.Time, Assignment, false)
	datetime(value.TimeTZ, value.Time, Assignment, false)

	// JSON.
	add(value.JSON, value.JSONB, Assignment, func(c *Ctx, v value.Value) (value.Value, error) {
		return value.ParseJSONWithin(v.Str(), c.DecodeEnv(len(v.Str())).Meter)
	})
	add(value.JSONB, value.JSON, Assignment, func(c *Ctx, v value.Value) (value.Value, error) {
		return value.NewString(value.JSON, c.Text(v)), nil
	})
	add(value.JSONB, value.Bool, Explicit, jsonToBool)
	for _, k := range []value.Kind{value.Int2, value.Int4, value.Int8, value.Float4, value.Float8, value.Numeric} {
		add(value.JSONB, k, Explicit, jsonToNumber(k))
	}
	return m
}

func jsonCastError(n value.Node, to value.Kind) error {
	what := value.JSONTypeOf(n)
	switch n.Kind() {
	case value.NodeNull:
		what = "null"
	case value.NodeNumber:
		what = "numeric"
	}
	return dberr.New(dberr.InvalidParameterValue, "cannot cast jsonb %s to type %s", what, value.FormatType(value.Of(to)))
}

func jsonToBool(_ *Ctx, v value.Value) (value.Value, error) {
	n := value.JSONRoot(v)
	if n.Kind() != value.NodeBool {
		return null, jsonCastError(n, value.Bool)
	}
	return value.NewBool(n.Bool()), nil
}

func jsonToNumber(to value.Kind) fn.F1 {
	return func(c *Ctx, v value.Value) (value.Value, error) {
		n := value.JSONRoot(v)
		if n.Kind() != value.NodeNumber {
			return null, jsonCastError(n, to)
		}
		return castValue(c, n.Number(), value.Of(value.Numeric), value.Of(to), true)
	}
}
