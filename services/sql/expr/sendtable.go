package expr

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// sendBinary returns the value in PostgreSQL's binary wire format.
func sendBinary(a value.Value) (value.Value, error) {
	b, err := value.AppendBinary(nil, a)
	return value.NewString(value.Bytea, string(b)), err
}

// sendTable lists the functions that return a value's binary format.
var sendTable = []fn.Def{
	{324, "json_send(json) bytea", "", sendBinary},
	{2405, "int2send(int2) bytea", "", sendBinary},
	{2407, "int4send(int4) bytea", "", sendBinary},
	{2409, "int8send(int8) bytea", "", sendBinary},
	{2413, "byteasend(bytea) bytea", "", sendBinary},
	{2415, "textsend(text) bytea", "", sendBinary},
	{2419, "oidsend(oid) bytea", "", sendBinary},
	{2423, "namesend(name) bytea", "", sendBinary},
	{2425, "float4send(float4) bytea", "", sendBinary},
	{2427, "float8send(float8) bytea", "", sendBinary},
	{2431, "bpcharsend(bpchar) bytea", "", sendBinary},
	{2433, "varcharsend(varchar) bytea", "", sendBinary},
	{2435, "charsend(char) bytea", "", sendBinary},
	{2437, "boolsend(bool) bytea", "", sendBinary},
	{2457, "bit_send(bit) bytea", "", sendBinary},
	{2459, "varbit_send(varbit) bytea", "", sendBinary},
	{2461, "numeric_send(numeric) bytea", "", sendBinary},
	{2469, "date_send(date) bytea", "", sendBinary},
	{2471, "time_send(time) bytea", "", sendBinary},
	{2473, "timetz_send(timetz) bytea", "", sendBinary},
	{2475, "timestamp_send(timestamp) bytea", "", sendBinary},
	{2477, "timestamptz_send(timestamptz) bytea", "", sendBinary},
	{2479, "interval_send(interval) bytea", "", sendBinary},
	{2962, "uuid_send(uuid) bytea", "", sendBinary},
	{3638, "tsvectorsend(tsvector) bytea", "", sendBinary},
	{3640, "tsquerysend(tsquery) bytea", "", sendBinary},
	{3803, "jsonb_send(jsonb) bytea", "", sendBinary},
}
