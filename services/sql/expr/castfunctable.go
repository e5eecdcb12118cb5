package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// castFuncTable has the casts that PostgreSQL also offers as functions: int4(x), date(x).
var castFuncTable = []fn.Def{
	{237, "int2(float8) int2", "", castOverload},
	{238, "int2(float4) int2", "", castOverload},
	{314, "int2(int4) int2", "", castOverload},
	{714, "int2(int8) int2", "", castOverload},
	{1783, "int2(numeric) int2", "", castOverload},
	{3450, "int2(jsonb) int2", "", castOverload},
	{77, "int4(char) int4", "", castOverload},
	{313, "int4(int2) int4", "", castOverload},
	{317, "int4(float8) int4", "", castOverload},
	{319, "int4(float4) int4", "", castOverload},
	{480, "int4(int8) int4", "", castOverload},
	{1744, "int4(numeric) int4", "", castOverload},
	{2558, "int4(bool) int4", "", castOverload},
	{3451, "int4(jsonb) int4", "", castOverload},
	{481, "int8(int4) int8", "", castOverload},
	{483, "int8(float8) int8", "", castOverload},
	{653, "int8(float4) int8", "", castOverload},
	{754, "int8(int2) int8", "", castOverload},
	{1288, "int8(oid) int8", "", castOverload},
	{1779, "int8(numeric) int8", "", castOverload},
	{3452, "int8(jsonb) int8", "", castOverload},
	{236, "float4(int2) float4", "", castOverload},
	{312, "float4(float8) float4", "", castOverload},
	{318, "float4(int4) float4", "", castOverload},
	{652, "float4(int8) float4", "", castOverload},
	{1745, "float4(numeric) float4", "", castOverload},
	{3453, "float4(jsonb) float4", "", castOverload},
	{235, "float8(int2) float8", "", castOverload},
	{311, "float8(float4) float8", "", castOverload},
	{316, "float8(int4) float8", "", castOverload},
	{482, "float8(int8) float8", "", castOverload},
	{1746, "float8(numeric) float8", "", castOverload},
	{2580, "float8(jsonb) float8", "", castOverload},
	{1740, "numeric(int4) numeric", "", castOverload},
	{1742, "numeric(float4) numeric", "", castOverload},
	{1743, "numeric(float8) numeric", "", castOverload},
	{1781, "numeric(int8) numeric", "", castOverload},
	{1782, "numeric(int2) numeric", "", castOverload},
	{3449, "numeric(jsonb) numeric", "", castOverload},
	{401, "text(bpchar) text", "", castOverload},
	{406, "text(name) text", "", castOverload},
	{946, "text(char) text", "", castOverload},
	{2971, "text(bool) text", "", castOverload},
	{408, "bpchar(name) bpchar", "", castOverload},
	{860, "bpchar(char) bpchar", "", castOverload},
	{1401, "varchar(name) varchar", "", castOverload},
	{1178, "date(timestamptz) date", "s", castOverload},
	{2029, "date(timestamp) date", "", castOverload},
	{1316, "time(timestamp) time", "", castOverload},
	{1419, "time(interval) time", "", castOverload},
	{2019, "time(timestamptz) time", "s", castOverload},
	{2046, "time(timetz) time", "", castOverload},
	{1388, "timetz(timestamptz) timetz", "s", castOverload},
	{2047, "timetz(time) timetz", "s", castOverload},
	{2024, "timestamp(date) timestamp", "", castOverload},
	{2027, "timestamp(timestamptz) timestamp", "s", castOverload},
	{1174, "timestamptz(date) timestamptz", "s", castOverload},
	{2028, "timestamptz(timestamp) timestamptz", "s", castOverload},
	{1370, "interval(time) interval", "", castOverload},
	{2557, "bool(int4) bool", "", castOverload},
	{3556, "bool(jsonb) bool", "", castOverload},
	{78, "char(int4) char", "", castOverload},
	{944, "char(text) char", "", castOverload},
	{407, "name(text) name", "", castOverload},
	{409, "name(bpchar) name", "", castOverload},
	{1400, "name(varchar) name", "", castOverload},
	{1287, "oid(int8) oid", "", castOverload},
	{1079, "regclass(text) regclass", "s", castOverload},
	{668, "bpchar(bpchar, int4, bool) bpchar", "", typmodOverload},
	{669, "varchar(varchar, int4, bool) varchar", "", typmodOverload},
	{1200, "interval(interval, int4) interval", "", typmodOverload},
	{1703, "numeric(numeric, int4) numeric", "", typmodOverload},
	{1961, "timestamp(timestamp, int4) timestamp", "", typmodOverload},
	{1967, "timestamptz(timestamptz, int4) timestamptz", "", typmodOverload},
	{1968, "time(time, int4) time", "", typmodOverload},
	{1969, "timetz(timetz, int4) timetz", "", typmodOverload},
}

// castOverload implements a cast that is written as a function call.
var castOverload = fn.Typed(func(args []value.Type, ret value.Type) any {
	f, err := castFn(args[0], ret, true)
	if err != nil {
		f = func(*Ctx, value.Value) (value.Value, error) { return null, err }
	}
	return f
})

// typmodOverload fits a value to the typmod that is its second argument.
var typmodOverload = fn.Typed(func(_ []value.Type, ret value.Type) any {
	return func(_ *Ctx, args []value.Value) (value.Value, error) {
		n := args[1].Int()
		explicit := len(args) < 3 || args[2].Bool()
		switch {
		case n < 0, n < 4 && ret.Kind == value.Numeric:
			return args[0], nil
		case n > 6 && (ret.Kind == value.Timestamp || ret.Kind == value.Timestamptz):
			return null, dberr.New(dberr.InvalidParameterValue, "timestamp(%d) precision must be between 0 and 6", n)
		}
		return value.ApplyTypmod(args[0], ret.WithMod(int32(args[1].Int())), explicit)
	}
})
