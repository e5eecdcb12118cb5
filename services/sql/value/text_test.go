package value

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/timetext"
	"nodedb.internal/services/testkit/golden"
)

// typeNamed parses an SQL type name. It supports only the syntax that the golden files use.
func typeNamed(name string) Type {
	suffix := ""
	if base, ok := strings.CutSuffix(name, "[]"); ok {
		name, suffix = base, "[]"
	}
	mod := int32(-1)
	var p, s int
	base, args, hasArgs := strings.Cut(name, "(")
	if fields, ok := strings.CutPrefix(base, "interval "); ok {
		prec := -1
		if hasArgs {
			fmt.Sscanf(args, "%d", &prec)
		}
		mod, _ = IntervalTypmod(fields, prec)
		return Of(Interval).WithMod(mod)
	}
	t, ok := TypeByName(base + suffix)
	if !ok {
		panic("no type " + name)
	}
	switch {
	case base == "char" && !hasArgs:
		mod = CharTypmodOf(1)
	case !hasArgs:
	case strings.Contains(args, ","):
		fmt.Sscanf(args, "%d,%d)", &p, &s)
		mod = NumericTypmodOf(p, s)
	default:
		fmt.Sscanf(args, "%d)", &p)
		if mod = int32(p); base == "varchar" || base == "char" {
			mod = CharTypmodOf(p)
		}
	}
	t = t.WithMod(mod)
	if base == "char" {
		t.Kind = Bpchar
		if suffix != "" {
			t.Kind, t.Elem = Array, Bpchar
		}
	}
	return t
}

// testRows returns the rows that the golden file refers to, keyed by their SQL text.
func testRows() map[string]Value {
	n := func(i int64) Value { return NewInt(Int4, i) }
	u := func(s string) Value { return NewString(Unknown, s) }
	i4, txt, num := Of(Int4), Of(Unknown), Of(Numeric) // literals
	return map[string]Value{
		"row(1,'a',null)": NewRecord([]Type{i4, txt, txt}, []Value{n(1), u("a"), {}}),
		`row('','a b','x"y','b\z','(',null,1.50)`: NewRecord([]Type{txt, txt, txt, txt, txt, txt, num},
			[]Value{u(""), u("a b"), u(`x"y`), u(`b\z`), u("("), {}, NewNumeric(150, 2)}),
		"row(array[1,2],row(1,2))": NewRecord([]Type{ArrayOf(Int4), Of(Record)},
			[]Value{NewArray(i4, []Value{n(1), n(2)}), NewRecord([]Type{i4, i4}, []Value{n(1), n(2)})}),
		"row()":                  NewRecord(nil, nil),
		"row(null)":              NewRecord([]Type{txt}, []Value{{}}),
		"row(true,'NULL'::text)": NewRecord([]Type{Of(Bool), Of(Text)}, []Value{NewBool(true), NewText("NULL")}),
	}
}

func TestTextsAgreeWithPostgreSQL(t *testing.T) {
	rows := testRows()
	golden.Run(t, "scalars.tsv", func(c []string) (string, error) {
		switch c[0] {
		case "row":
			return TextOf(rows[c[1]], nil), nil
		case "rowsend":
			b, err := AppendBinary(nil, rows[c[1]])
			return hex.EncodeToString(b), err
		case "rowin":
			v, err := ParseRecord([]string{"a", "b", "c"}, []Type{Of(Int4), Of(Text), Of(Bool)}, c[1], nil)
			if err != nil {
				return "", err
			}
			return TextOf(v, nil), nil
		}
		typ := typeNamed(c[1])
		if c[0] == "format" {
			return FormatType(typ), nil
		}
		v, err := Parse(typ, c[2], nil)
		if err == nil {
			v, err = ApplyTypmod(v, typ, true)
		}
		if err != nil {
			return "", err
		}
		if c[0] != "send" {
			if typ.Kind == Bpchar { // a cast to text drops the blanks
				return strings.TrimRight(v.Str(), " "), nil
			}
			return TextOf(v, nil), nil
		}
		b, err := AppendBinary(nil, v)
		if err != nil {
			return "", err
		}
		back, err := ParseBinary(typ, b)
		if err != nil || back != v && typ.Kind != Float4 && typ.Kind != Float8 {
			return "", fmt.Errorf("%x came back as %#v, want %#v, %v", b, back, v, err)
		}
		return hex.EncodeToString(b), nil
	})
}

func TestAssignmentFitsOrFails(t *testing.T) {
	for _, c := range []struct{ typ, in, want string }{
		{"varchar(3)", "abc", "abc"},
		{"varchar(3)", "abc  ", "abc"},
		{"varchar(3)", "abcd", "ERROR 22001 value too long for type character varying(3)"},
		{"varchar(3)", "äöüß", "ERROR 22001 value too long for type character varying(3)"},
		{"char(3)", "a", "a  "},
		{"char(3)", "ä", "ä  "},
		{"char(3)", "abcd", "ERROR 22001 value too long for type character(3)"},
		{"numeric(5,2)", "999.995", "ERROR 22003 numeric field overflow DETAIL A field with precision 5, scale 2 must round to an absolute value less than 10^3."},
		{"bit(3)", "10", "ERROR 22026 bit string length 2 does not match type bit(3)"},
		{"varbit(2)", "101", "ERROR 22001 bit string too long for type bit varying(2)"},
		{"vector(2)", "[1,2]", "[1,2]"},
		{"vector(2)", "[1,2.5,3]", "ERROR 22000 expected 2 dimensions, not 3"},
		{"vector", "[1e-3,2]", "[0.001,2]"},
		{"vector", "[]", "ERROR 22000 vector must have at least 1 dimension"},
		{"vector", "[1,NaN]", "ERROR 22000 NaN not allowed in vector"},
		{"vector", "1,2", "ERROR 22P02 invalid input syntax for type vector: \"1,2\""},
	} {
		typ := typeNamed(c.typ)
		v, err := Parse(typ, c.in, nil)
		if err == nil {
			v, err = ApplyTypmod(v, typ, false)
		}
		got := ""
		if err != nil {
			got = golden.Describe(err)
		} else {
			got = TextOf(v, nil)
		}
		if got != c.want {
			t.Errorf("%s of %q: got %s, want %s", c.typ, c.in, got, c.want)
		}
	}
}

// textTypes lists the types whose values survive a round trip through the text and binary formats.
var textTypes = []Type{
	Of(Bool), Of(Int2), Of(Int4), Of(Int8), Of(Float4), Of(Float8), Of(Numeric), Of(Text), Of(Bytea), Of(UUID),
	Of(JSONB), ArrayOf(Int4), ArrayOf(Text), ArrayOf(Numeric), ArrayOf(JSONB), ArrayOf(Float4), ArrayOf(Bool),
	Of(OID), Of(Name), Of(Time), Of(TimeTZ), Of(Varbit), Of(Bpchar),
}

func TestTextsAndBinariesComeBack(t *testing.T) {
	envs := []*Env{nil, {ExtraFloatDigits: 1, ByteaEscape: true, DateStyle: timetext.DateSQL}}
	rapid.Check(t, func(t *rapid.T) {
		typ := rapid.SampledFrom(textTypes).Draw(t, "type")
		v := genValue(t, typ)
		same := func(w Value, err error) bool {
			// NaN has many bit patterns.
			return err == nil && (w == v || typ.Kind == Float8 || typ.Kind == Float4 || typ.Elem == Float4) && Equal(w, v)
		}
		for _, env := range envs {
			text := TextOf(v, env)
			if w, err := Parse(typ, text, env); !same(w, err) {
				t.Fatalf("%v: %q of %#v came back as %#v, %v", typ, text, v, w, err)
			}
		}
		b, err := AppendBinary(nil, v)
		if err != nil {
			t.Fatal(err)
		}
		if w, err := ParseBinary(typ, b); !same(w, err) {
			t.Fatalf("%v: %x of %#v came back as %#v, %v", typ, b, v, w, err)
		}
	})
}

// genTime generates a date, timestamp or interval within PostgreSQL's range.
func genTime(t *rapid.T, k Kind) Value {
	switch k {
	case Date:
		return NewInt(Date, rapid.Int64Range(calendar.MinDate, calendar.EndDate-1).Draw(t, "days"))
	case Interval:
		sign := rapid.SampledFrom([]int64{1, -1}).Draw(t, "sign")
		return NewInterval(int32(sign)*rapid.Int32Range(0, 1<<30).Draw(t, "months"),
			int32(sign)*rapid.Int32Range(0, 1<<30).Draw(t, "days"), sign*rapid.Int64Range(0, 1<<60).Draw(t, "usec"))
	}
	return NewInt(k, rapid.Int64Range(calendar.MinTimestamp, calendar.EndTimestamp-1).Draw(t, "usec"))
}

func TestDatesAndTimesComeBackInEveryStyle(t *testing.T) {
	zones := []string{"UTC", "America/New_York", "Asia/Kolkata"}
	rapid.Check(t, func(t *rapid.T) {
		k := rapid.SampledFrom([]Kind{Date, Timestamp, Timestamptz, Interval}).Draw(t, "kind")
		v := genTime(t, k)
		zone, err := calendar.LoadZone(rapid.SampledFrom(zones).Draw(t, "zone"))
		if err != nil {
			t.Fatal(err)
		}
		env := &Env{
			Zone:          zone,
			DateStyle:     rapid.SampledFrom([]timetext.DateStyle{timetext.DateISO, timetext.DateSQL, timetext.DatePostgres, timetext.DateGerman}).Draw(t, "style"),
			DateOrder:     rapid.SampledFrom([]timetext.DateOrder{timetext.OrderMDY, timetext.OrderDMY}).Draw(t, "order"),
			IntervalStyle: rapid.SampledFrom([]timetext.IntervalStyle{timetext.IntervalPostgres, timetext.IntervalPostgresVerbose, timetext.IntervalSQLStandard, timetext.IntervalISO8601}).Draw(t, "istyle"),
		}
		if env.DateStyle != timetext.DateISO && k == Timestamptz {
			env.Zone = nil // abbreviations do not identify historical offsets
		}
		if env.DateStyle == timetext.DateGerman {
			env.DateOrder = timetext.OrderDMY
		}
		text := TextOf(v, env)
		w, err := Parse(Of(k), text, env)
		if err != nil || w != v {
			t.Fatalf("%v: %q of %#v came back as %#v (%s), %v", k, text, v, w, TextOf(w, env), err)
		}
		b, err := AppendBinary(nil, v)
		if err != nil {
			t.Fatal(err)
		}
		if w, err := ParseBinary(Of(k), b); err != nil || w != v {
			t.Fatalf("%v: %x came back as %#v, %v", k, b, w, err)
		}
	})
}

func FuzzParse(f *testing.F) {
	for i, s := range []string{"t", "1", "1.5", "NaN", "2024-01-15 10:11:12+02", "1 year 2 mons -3 days 04:05:06",
		`{"a": [1, null]}`, "{1,NULL,{2}}", `\x0102`, "[1:2]={a,b}", "P1Y2M3DT4H5M6S", "J2451187.5", "(1,2)", "10101",
		"[1,2,3]", "10.0.0.0/8", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "20240115T101112 America/New_York", "Jan-08-99 BC"} {
		f.Add(s, byte(i))
	}
	f.Fuzz(func(t *testing.T, s string, which byte) {
		var types []Type
		for k := range kindCount {
			types = append(types, Of(k))
		}
		types = append(types, keyTypes...)
		typ := types[int(which)%len(types)]
		v, err := Parse(typ, s, nil)
		if err != nil {
			return
		}
		// Any accepted input must print as text that parses to an equal value.
		text := TextOf(v, nil)
		w, err := Parse(typ, text, nil)
		if err != nil || v.Kind() != JSON && !v.IsNull() && !Equal(v, w) {
			t.Fatalf("%v: %q prints as %q, which reads as %#v, %v; want %#v", typ, s, text, w, err, v)
		}
		use(v)
	})
}

func FuzzParseBinary(f *testing.F) {
	for i, typ := range keyTypes {
		f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x17\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x04\x00\x00\x00\x07"), byte(i))
		_ = typ
	}
	f.Fuzz(func(t *testing.T, b []byte, which byte) {
		typ := keyTypes[int(which)%len(keyTypes)]
		v, err := ParseBinary(typ, b)
		if err != nil {
			return
		}
		use(v)
		again, err := AppendBinary(nil, v)
		if err != nil {
			t.Fatal(err)
		}
		if w, err := ParseBinary(typ, again); err != nil || !Equal(v, w) {
			t.Fatalf("%v: %x reads as %#v, whose form %x reads as %#v, %v", typ, b, v, again, w, err)
		}
	})
}

func BenchmarkText(b *testing.B) {
	for _, c := range []struct {
		name string
		v    Value
	}{
		{"int8", NewInt(Int8, 1234567890)}, {"text", NewText("a customer of ours")},
		{"numeric", NewNumeric(123456, 2)}, {"float8", NewFloat(Float8, 1234.5678)},
		{"timestamptz", NewInt(Timestamptz, 800000000123456)},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			buf := make([]byte, 0, 64)
			for b.Loop() {
				buf = AppendText(buf[:0], c.v, nil)
			}
		})
		b.Run(c.name+" binary", func(b *testing.B) {
			b.ReportAllocs()
			buf := make([]byte, 0, 64)
			for b.Loop() {
				var err error
				if buf, err = AppendBinary(buf[:0], c.v); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(c.name+" parse binary", func(b *testing.B) {
			encoded, err := AppendBinary(nil, c.v)
			b.ReportAllocs()
			for err == nil && b.Loop() {
				_, err = ParseBinary(c.v.Type(), encoded)
			}
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}

func TestAddressesAreReadAsPostgreSQLReadsThem(t *testing.T) {
	for in, want := range map[string]string{
		"10.001.002.003": "10.1.2.3", "10.1.2.3.": "10.1.2.3", "10.1/16": "10.1.0.0/16", "010.1.2.3/08": "10.1.2.3/8",
		"1.2.3/25": "1.2.3.0/25", "1.2.3.4/32": "1.2.3.4", "::1": "::1", "::1.2.3.4": "::1.2.3.4", "::1:2": "::0.1.0.2",
		"::ffff:1.2.3.4/100": "::ffff:1.2.3.4/100", "1::/0": "1::/0",
		"": "", "10.1": "", "1/31": "", "256.1.1.1": "", "1.2.3.4.5": "", "1.2.3.4..": "", "1.2.3.4/33": "", "1.2.3.4/": "",
		" 1.2.3.4": "", "1.2.3.4 ": "", "1::/08": "", "1::/129": "", "::1%lo": "",
	} {
		v, err := Parse(Of(Inet), in, nil)
		if err != nil {
			if want != "" {
				t.Errorf("%q: %v, want %s", in, err, want)
			}
			continue
		}
		if got := TextOf(v, nil); got != want {
			t.Errorf("%q: got %s, want %q", in, got, want)
		}
	}
}

func TestJSONComesBackFromItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := genValue(t, Of(JSONB))
		for _, text := range []string{TextOf(v, nil), JSONPretty(v)} {
			got, err := ParseJSON(text)
			if err != nil || got != v {
				t.Fatalf("%q came back as %q, %v", text, TextOf(got, nil), err)
			}
		}
	})
}

func TestFloatsAgreeWithPostgreSQL(t *testing.T) {
	golden.Run(t, "floats.tsv", func(c []string) (string, error) {
		k := Float8
		if c[0][len(c[0])-1] == '4' {
			k = Float4
		}
		f, err := Parse(Of(k), c[1], nil)
		if err != nil {
			return "", err
		}
		if c[0][0] == 'o' {
			digits, _ := strconv.Atoi(c[2])
			return TextOf(f, &Env{ExtraFloatDigits: digits}), nil
		}
		n, err := NumericFromFloat(k, f.Float())
		if err != nil {
			return "", err
		}
		return TextOf(n, nil), nil
	})
}

// IntervalTypmod returns the typmod of an interval type. fields is written as in SQL ("day to
// second", or empty for all), and precision is -1 for all digits. ok is false if fields is invalid.
func IntervalTypmod(fields string, precision int) (m int32, ok bool) {
	bits := -1
	if fields == "" {
		bits = timetext.IntervalFullRange
	}
	for _, r := range intervalRanges {
		if r.name == fields {
			bits = r.bits
		}
	}
	if precision < 0 {
		precision = timetext.IntervalFullPrecision
	}
	return int32(bits<<16 | precision), bits >= 0
}

// NumericTypmodOf returns the typmod of numeric(precision, scale).
func NumericTypmodOf(precision, scale int) int32 {
	return int32(precision<<16|scale&0x7ff) + 4
}
