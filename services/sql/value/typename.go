package value

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/timetext"
)

// otherNames holds the type names that neither pg_type nor format_type uses.
var otherNames = map[string]Kind{
	"int": Int4, "decimal": Numeric, "dec": Numeric, "float": Float8, "char": Bpchar,
	"national character": Bpchar, "national char": Bpchar, "nchar": Bpchar,
	"character": Bpchar, "char varying": Varchar, "national character varying": Varchar,
	"national char varying": Varchar, "nchar varying": Varchar,
	"timestamp": Timestamp, "time": Time, "boolean": Bool, `"char"`: Char,
}

var byName = func() map[string]Type {
	m := map[string]Type{}
	for k := range kindCount {
		switch k {
		case Null, Array, Enum:
			continue
		}
		if k != Char {
			m[kinds[k].name] = Of(k)
		}
		m[kinds[k].sql] = Of(k)
		if kinds[k].arrayOID != 0 {
			m["_"+kinds[k].name] = ArrayOf(k)
		}
	}
	for name, k := range otherNames {
		m[name] = Of(k)
	}
	return m
}()

// TypeByName finds a built-in type by any of its names in lower case, without
// modifiers: int, integer, int4, character varying, int4[], _int4. The name char
// is SQL's character; PostgreSQL's one-byte type is "char" with its quotes.
func TypeByName(name string) (Type, bool) {
	name = strings.TrimPrefix(name, "pg_catalog.")
	base := strings.TrimRight(strings.TrimSuffix(name, "[]"), " ")
	for strings.HasSuffix(base, "[]") {
		base = strings.TrimRight(strings.TrimSuffix(base, "[]"), " ")
	}
	t, ok := byName[base]
	if !ok || base == strings.TrimRight(name, " ") {
		return t, ok
	}
	if t.Kind == Array || kinds[t.Kind].arrayOID == 0 {
		return Type{}, false
	}
	return ArrayOf(t.Kind), true
}

// unsupportedTypes lists the PostgreSQL 15 types that are not supported.
var unsupportedTypes = strings.Fields(`aclitem anycompatiblemultirange anycompatiblerange anymultirange anyrange
	box cidr circle datemultirange daterange event_trigger gtsvector int4multirange
	int4range int8multirange int8range line lseg macaddr macaddr8 money nummultirange numrange path pg_lsn
	pg_snapshot point polygon regcollation regoperator tsmultirange
	tsrange tstzmultirange tstzrange txid_snapshot xid8 xml`)

// NoType is the error for a name that TypeByName does not find.
func NoType(name string) error {
	base := strings.TrimPrefix(strings.TrimPrefix(name, "pg_catalog."), "_")
	if base[strings.LastIndexByte(base, '.')+1:] == "sparsevec" { // It is in the schema of its extension.
		return dberr.New(dberr.FeatureNotSupported, "type %s is not supported", name).WithHint("Use vector or halfvec.")
	}
	if slices.Contains(unsupportedTypes, strings.TrimRight(base, "[]")) {
		return dberr.New(dberr.FeatureNotSupported, "type %s is not supported", name)
	}
	return dberr.New(dberr.UndefinedObject, "type \"%s\" does not exist", name)
}

// FormatType returns the name of t as format_type does, including modifiers. For a user-defined
// type it returns a placeholder for Reveal.
func FormatType(t Type) string {
	if t.Kind == Array && t.Elem != Null {
		return FormatType(t.ElemType()) + "[]"
	}
	if !t.Kind.Known() {
		return "???"
	}
	if t.Ref != 0 {
		return string(appendMarked(nil, int64(t.Ref)))
	}
	name := kinds[t.Kind].sql
	if t.Mod == 0 {
		return name
	}
	m := int(t.Typmod())
	switch t.Kind {
	case Varchar, Bpchar:
		return name + "(" + strconv.Itoa(m-4) + ")"
	case Numeric:
		p, s := NumericTypmod(t)
		return name + "(" + strconv.Itoa(p) + "," + strconv.Itoa(s) + ")"
	case Time, Timestamp, TimeTZ, Timestamptz:
		word, rest, _ := strings.Cut(name, " ")
		return word + "(" + strconv.Itoa(m) + ") " + rest
	case Interval:
		return name + intervalModifier(m)
	case Bit, Varbit, Vector, HalfVec:
		return name + "(" + strconv.Itoa(m) + ")"
	}
	return name
}

var intervalRanges = []struct {
	bits int
	name string
}{
	{timetext.IntervalYear, "year"},
	{timetext.IntervalMonth, "month"},
	{timetext.IntervalDay, "day"},
	{timetext.IntervalHour, "hour"},
	{timetext.IntervalMinute, "minute"},
	{timetext.IntervalSecond, "second"},
	{timetext.IntervalYear | timetext.IntervalMonth, "year to month"},
	{timetext.IntervalDay | timetext.IntervalHour, "day to hour"},
	{timetext.IntervalDay | timetext.IntervalHour | timetext.IntervalMinute, "day to minute"},
	{timetext.IntervalDay | timetext.IntervalHour | timetext.IntervalMinute | timetext.IntervalSecond, "day to second"},
	{timetext.IntervalHour | timetext.IntervalMinute, "hour to minute"},
	{timetext.IntervalHour | timetext.IntervalMinute | timetext.IntervalSecond, "hour to second"},
	{timetext.IntervalMinute | timetext.IntervalSecond, "minute to second"},
}

func intervalModifier(m int) string {
	s := ""
	for _, r := range intervalRanges {
		if r.bits == m>>16&timetext.IntervalFullRange {
			s = " " + r.name
		}
	}
	if p := m & timetext.IntervalFullPrecision; p != timetext.IntervalFullPrecision {
		s += "(" + strconv.Itoa(p) + ")"
	}
	return s
}
