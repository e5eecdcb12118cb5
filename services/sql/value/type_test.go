package value

import (
	"errors"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
)

func TestTypesAreFoundByAnyOfTheirNames(t *testing.T) {
	for name, want := range map[string]Type{
		"int": Of(Int4), "integer": Of(Int4), "int4": Of(Int4), "bigint": Of(Int8), "pg_catalog.int8": Of(Int8),
		"double precision": Of(Float8), "float": Of(Float8), "real": Of(Float4), "decimal": Of(Numeric),
		"character varying": Of(Varchar), "char": Of(Bpchar), `"char"`: Of(Char), "bpchar": Of(Bpchar),
		"timestamp": Of(Timestamp), "timestamp with time zone": Of(Timestamptz), "timetz": Of(TimeTZ),
		"int4[]": ArrayOf(Int4), "_int4": ArrayOf(Int4), "text[][]": ArrayOf(Text), "character varying[]": ArrayOf(Varchar),
		"vector": Of(Vector), "regclass": Of(Regclass), "record": Of(Record), "void": Of(Void), "anyarray": Of(AnyArray),
		"unknown": Of(Unknown),
	} {
		if got, ok := TypeByName(name); !ok || got != want {
			t.Errorf("TypeByName(%q) = %v, %v; want %v", name, got, ok, want)
		}
	}
	for _, name := range []string{"", "integers", "int4[", "void[]", "[]"} {
		if got, ok := TypeByName(name); ok {
			t.Errorf("TypeByName(%q) = %v", name, got)
		}
	}
}

func TestEveryTypeComesBackFromItsNameAndOID(t *testing.T) {
	for k := range kindCount {
		if k == Null || k == Array || k == Enum {
			continue
		}
		typ := Of(k)
		if got, ok := ByOID(typ.OID()); !ok || got.OID() != typ.OID() {
			t.Errorf("ByOID(%d) = %v, want %v", typ.OID(), got, typ)
		}
		if got, ok := TypeByName(FormatType(typ)); !ok || got.OID() != typ.OID() {
			t.Errorf("TypeByName(%q) = %v, want %v", FormatType(typ), got, typ)
		}
		enc := AppendType(nil, typ.WithMod(7))
		if got, rest, err := DecodeType(enc); err != nil || len(rest) > 0 || got != typ.WithMod(7) {
			t.Errorf("type %v came back as %v, %v", typ, got, err)
		}
	}
}

// moods is an enum that has the OID 77.
type moods struct{ Types }

var moodLabels = []string{"sad", "ok", "happy"}

func (moods) TypeName(ref uint32) string { return map[uint32]string{77: "mood"}[ref] }

func (moods) Label(v Value) (string, bool) {
	if ref, place := EnumParts(v); ref == 77 {
		return moodLabels[place], true
	}
	return "", false
}

func (moods) Labelled(ref uint32, label string) (Value, bool) {
	i := slices.Index(moodLabels, label)
	return NewEnum(ref, uint32(i)), i >= 0
}

func TestRevealLeavesOtherTextAlone(t *testing.T) {
	other := placeholderMark + "x" + placeholderMark + "5" + placeholderMark
	if got := Reveal(other+TextOf(NewEnum(77, 2), nil)+placeholderMark, moods{}); got != other+"happy"+placeholderMark {
		t.Errorf("got %q", got)
	}
}

func TestEnumsAskTheCatalogForLabels(t *testing.T) {
	env := &Env{Types: moods{}}
	typ := Type{Kind: Enum, Ref: 77}
	ok, err := Parse(typ, "ok", env)
	if err != nil || TextOf(ok, env) != "ok" {
		t.Fatalf("ok reads as %#v, %v", ok, err)
	}
	happy, _ := Parse(typ, "happy", env)
	if Compare(ok, happy) >= 0 {
		t.Error("ok is not below happy")
	}
	_, err = Parse(typ, "bored", env)
	if !errors.Is(err, dberr.InvalidTextRepresentation) || Reveal(err.Error(), env.Types) != `invalid input value for enum mood: "bored"` {
		t.Errorf("bored: %v", err)
	}
}

func TestZonesAreFoundInAnyCase(t *testing.T) {
	for name, want := range map[string]string{
		"america/new_york": "America/New_York", "AMERICA/NEW_YORK": "America/New_York", "etc/gmt+5": "Etc/GMT+5",
		"utc": "UTC", "africa/dar_es_salaam": "Africa/Dar_es_Salaam", "est5edt": "EST5EDT", "cst7cdt": "CST7CDT", "xyz+3": "XYZ+3",
	} {
		loc, err := calendar.LoadZone(name)
		if err != nil || loc.String() != want {
			t.Errorf("calendar.LoadZone(%q) = %v, %v; want %s", name, loc, err, want)
		}
	}
	for _, name := range []string{"", "nowhere", "../etc/passwd", "/etc/localtime", "Local", "America/New York", "xy+3"} {
		if loc, err := calendar.LoadZone(name); err == nil {
			t.Errorf("calendar.LoadZone(%q) = %v", name, loc)
		}
	}
}

func TestSettingsMakeAnEnv(t *testing.T) {
	env, err := NewEnv(map[string]string{"timezone": "-7.5", "datestyle": "sql, dmy", "intervalstyle": "iso_8601",
		"extra_float_digits": "-3", "bytea_output": "escape"})
	if err != nil {
		t.Fatal(err)
	}
	ts, err := Parse(Of(Timestamptz), "2024-01-31 10:11:12+00", env)
	if err != nil {
		t.Fatal(err)
	}
	f := NewFloat(Float8, 0.1+0.2)
	b := NewString(Bytea, "a\x00")
	if got := TextOf(ts, env) + " " + TextOf(f, env) + " " + TextOf(b, env) + " " + TextOf(NewInterval(1, 0, 0), env); got != `31/01/2024 02:41:12 -07:30 0.3 a\000 P1M` {
		t.Errorf("got %s", got)
	}
	for name, val := range map[string]string{"timezone": "x", "datestyle": "y", "intervalstyle": "z",
		"extra_float_digits": "9", "bytea_output": "b"} {
		if _, err := NewEnv(map[string]string{name: val}); !errors.Is(err, dberr.InvalidParameterValue) {
			t.Errorf("%s = %s: %v", name, val, err)
		}
	}
}
