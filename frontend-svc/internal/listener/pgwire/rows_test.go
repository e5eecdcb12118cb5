package pgwire

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// Common types are encoded without allocation, in both formats.
func TestRowsDoNotAllocate(t *testing.T) {
	row := []value.Value{
		value.NewInt(value.Int4, -42), value.NewInt(value.Int8, 1<<40), value.NewText("some text"), value.NewBool(true),
		value.NewInt(value.Timestamp, 700_000_000_123_456), value.NewInt(value.Timestamptz, 700_000_000_000_000),
		value.NewInt(value.Date, 8000), value.NewFloat(value.Float8, 1.25), value.NewFloat(value.Float4, 1.25), {},
		value.NumericFromInt64(12345), value.NewString(value.UUID, "0123456789abcdef"), value.NewString(value.Bytea, "bytes"),
	}
	types := make([]value.Type, len(row))
	cols := make([]rpcclient.Column, len(row))
	for i, v := range row {
		types[i] = v.Type()
		if v.IsNull() {
			types[i] = value.Of(value.Int4)
		}
		cols[i].Type = types[i]
	}
	b := value.NewBatch(types, 1)
	b.AppendRow(row)
	for _, format := range []int16{0, 1} {
		var r rows
		if err := r.reset(cols, []int16{format}, nil, charset.UTF8); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 0, 4096)
		var err error
		if n := testing.AllocsPerRun(100, func() { _, err = r.appendDataRow(buf, b, 0) }); n != 0 || err != nil {
			t.Errorf("format %d: %v allocations per row, %v", format, n, err)
		}
	}
}

func TestParam(t *testing.T) {
	env := &value.Env{ExtraFloatDigits: 1}
	for _, c := range []struct {
		kind   value.Kind
		format int16
		raw    string
		want   string // the value as text, or the error's SQLSTATE
	}{
		{value.Int4, 0, "42", "42"}, {value.Int4, 0, "-7", "-7"}, {value.Int4, 0, " 8 ", "8"},
		{value.Int4, 0, "2147483647", "2147483647"}, {value.Int4, 0, "2147483648", "22003"}, {value.Int4, 0, "", "22P02"},
		{value.Int4, 0, "x", "22P02"}, {value.Int4, 0, "-", "22P02"}, {value.Int2, 0, "40000", "22003"},
		{value.Int8, 0, "-9223372036854775808", "-9223372036854775808"},
		{value.Int2, 1, "\xff\xfe", "-2"}, {value.Int4, 1, "\x00\x00\x01\x00", "256"}, {value.Int4, 1, "\x00", "08P01"}, {value.Bool, 1, "\x01", "t"},
		{value.UUID, 1, "0123456789abcdef", "30313233-3435-3637-3839-616263646566"}, {value.UUID, 1, "short", "08P01"},
		{value.Numeric, 1, "\x00\x01\x00\x00\x00\x00\x00\x00\x00\x07", "7"}, {value.Numeric, 1, "\x00", "08P01"},
		{value.Int8, 1, "\xff\xff\xff\xff\xff\xff\xff\xff", "-1"},
		{value.Text, 0, "größer", "größer"}, {value.Text, 1, "größer", "größer"}, {value.Text, 0, "a\x00", "22021"},
		{value.Text, 1, "\xff", "22021"}, {value.Varchar, 0, "\xc3", "22021"}, {value.Unknown, 0, "x", "x"},
		{value.Regclass, 0, "pg_class", "pg_class"}, {value.Regclass, 0, "1259", "1259"},
		{value.Bool, 0, "yes", "t"}, {value.Date, 0, "2020-02-30", "22008"}, {value.Timestamptz, 0, "infinity", "infinity"},
		{value.Text, 7, "x", "22023"},
	} {
		v, err := decodeParam(value.Of(c.kind), c.format, []byte(c.raw), env, charset.UTF8)
		got := ""
		if err != nil {
			got = dberr.CodeOf(err).SQLState()
		} else {
			got = value.TextOf(v, env)
		}
		if got != c.want {
			t.Errorf("%v, format %d, %q: got %s (%v), want %s", c.kind, c.format, c.raw, got, err, c.want)
		}
	}
	if v, err := decodeParam(value.Of(value.Timestamptz), 0, []byte("now"), env, charset.UTF8); err != nil || !env.Now.IsZero() {
		t.Errorf("now: got %v, %v", v, err)
	}
}
