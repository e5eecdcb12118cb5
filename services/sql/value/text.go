package value

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
	"nodedb.internal/services/sql/value/timetext"
	"nodedb.internal/services/sql/value/tsearch"
)

// Parse reads PostgreSQL's text form of type t. The typmod is not applied:
// ApplyTypmod does that.
func Parse(t Type, s string, env *Env) (Value, error) {
	switch t.Kind {
	case Bool:
		return parseBool(s)
	case Int2:
		return parseInt(Int2, s, 16)
	case Int4:
		return parseInt(Int4, s, 32)
	case Int8:
		return parseInt(Int8, s, 64)
	case Float4, Float8:
		return parseFloat(t.Kind, s)
	case Numeric:
		return ParseNumeric(s)
	case Text, Varchar, Bpchar, Unknown, CString, Refcursor:
		return Value{kind: t.Kind, s: s}, CheckText(s)
	case Name:
		return Value{kind: Name, s: TruncateName(s)}, CheckText(s)
	case Char:
		return parseChar(s), nil
	case Bytea:
		return parseBytea(s)
	case Date, Time, TimeTZ, Timestamp, Timestamptz:
		return parseDatetime(t.Kind, s, env.orDefault())
	case Interval:
		return parseInterval(s, t, env.orDefault())
	case UUID:
		return parseUUID(s)
	case JSON:
		return Value{kind: JSON, s: s}, ValidateJSON(s)
	case JSONB:
		return ParseJSONWithin(s, env.orDefault().Meter)
	case JSONPath:
		return Value{kind: JSONPath, s: s}, CheckText(s)
	case Array:
		return parseArray(t, s, env)
	case Record:
		return parseComposite(t, s, env)
	case OID, XID, CID:
		return parseOID(t.Kind, s)
	case Regclass, Regtype, Regproc, Regnamespace, Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		return parseReg(t.Kind, s, namesOf(t.Kind, env))
	case Int2Vector:
		return parseIntVector(t.Kind, Int2, s)
	case OIDVector:
		return parseIntVector(t.Kind, OID, s)
	case TID:
		return parseTID(s)
	case Bit, Varbit:
		return parseBits(t.Kind, s)
	case Vector, HalfVec:
		return parseVector(t.Kind, s)
	case TSVector, TSQuery:
		return parseTextSearch(t.Kind, s)
	case Inet:
		return parseInet(s)
	case Enum:
		return parseEnum(t, s, env.orDefault())
	case Void:
		return Value{kind: Void}, nil
	}
	return Value{}, dberr.New(dberr.FeatureNotSupported, "cannot accept a value of type %s", FormatType(t))
}

// AppendText appends PostgreSQL's text form of v, which is not NULL.
func AppendText(dst []byte, v Value, env *Env) []byte {
	switch v.kind {
	case Bool:
		if v.n != 0 {
			return append(dst, 't')
		}
		return append(dst, 'f')
	case Int2, Int4, Int8, OID, XID, CID:
		return strconv.AppendInt(dst, v.n, 10)
	case Float4, Float8:
		return appendFloat(dst, v.kind, v.Float(), env.orDefault().ExtraFloatDigits)
	case Numeric:
		return appendNumeric(dst, v)
	case Char:
		return appendChar(dst, byte(v.n))
	case Bytea:
		return appendBytea(dst, v.s, env.orDefault().ByteaEscape)
	case Date, Time, TimeTZ, Timestamp, Timestamptz:
		return appendDatetime(dst, v, env.orDefault())
	case Interval:
		return timetext.AppendInterval(dst, timetext.SpanOf(IntervalParts(v)), env.orDefault().IntervalStyle)
	case UUID:
		return appendUUID(dst, v.s)
	case JSONB:
		return JSONRoot(v).AppendText(dst)
	case Array:
		return appendArray(dst, v, env)
	case Record:
		return appendRecord(dst, v, env)
	case Regclass, Regtype, Regproc, Regnamespace, Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		return appendReg(dst, v, namesOf(v.kind, env))
	case Bit, Varbit:
		return appendBits(dst, v.s)
	case Vector, HalfVec:
		return appendVector(dst, v)
	case TSVector:
		return tsearch.Vector(v.s).AppendText(dst)
	case TSQuery:
		return tsearch.Query(v.s).AppendText(dst)
	case Enum:
		return appendEnum(dst, v, env.orDefault())
	case Void, Null:
		return dst
	}
	return append(dst, v.s...)
}

// TextOf returns PostgreSQL's text form of v, which is not NULL.
func TextOf(v Value, env *Env) string {
	switch v.kind {
	case Text, Varchar, Bpchar, Name, JSON, Unknown:
		return v.s
	}
	return string(AppendText(nil, v, env))
}

// CheckText rejects invalid UTF-8 and zero bytes.
func CheckText(s string) error {
	if strings.IndexByte(s, 0) >= 0 {
		return dberr.New(dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0x00`)
	}
	if utf8.ValidString(s) {
		return nil
	}
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && n == 1 {
			// The error shows as many bytes as the lead byte announces.
			want := 1
			switch b := s[i]; {
			case b >= 0xf0 && b < 0xf8:
				want = 4
			case b >= 0xe0 && b < 0xf0:
				want = 3
			case b >= 0xc0 && b < 0xe0:
				want = 2
			}
			var hex strings.Builder
			for j := i; j < min(i+want, len(s)); j++ {
				hex.WriteString(" 0x")
				hex.WriteString(string("0123456789abcdef"[s[j]>>4]) + string("0123456789abcdef"[s[j]&15]))
			}
			return dberr.New(dberr.CharacterNotInRepertoire,
				`invalid byte sequence for encoding "UTF8":%s`, hex.String())
		}
		i += n
	}
	return nil
}

// maxNameBytes is PostgreSQL's NAMEDATALEN - 1.
const maxNameBytes = 63

// TruncateName truncates an identifier to the maximum name length, at a character boundary.
func TruncateName(s string) string {
	if len(s) <= maxNameBytes {
		return s
	}
	n := maxNameBytes
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

func parseBool(s string) (Value, error) {
	t := strings.ToLower(strings.Trim(s, ascii.Blanks))
	is := func(word string, least int) bool { return len(t) >= least && strings.HasPrefix(word, t) }
	switch {
	case is("true", 1) || is("yes", 1) || t == "on" || t == "1":
		return NewBool(true), nil
	case is("false", 1) || is("no", 1) || is("off", 2) || t == "0":
		return NewBool(false), nil
	}
	return Value{}, errSyntax("boolean", s)
}

// parseChar parses a "char" value, which is either the first byte of s or an octal escape as
// written by appendChar.
func parseChar(s string) Value {
	v := Value{kind: Char}
	switch {
	case len(s) == 4 && s[0] == '\\' && s[1] >= '0' && s[1] <= '3' && isOctal(s[2]) && isOctal(s[3]):
		v.n = int64(s[1]-'0')<<6 | int64(s[2]-'0')<<3 | int64(s[3]-'0')
	case s != "":
		v.n = int64(s[0])
	}
	return v
}

func appendChar(dst []byte, c byte) []byte {
	switch {
	case c == 0:
		return dst
	case c >= utf8.RuneSelf: // not valid UTF-8 by itself
		return append(dst, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
	}
	return append(dst, c)
}

func parseReg(k Kind, s string, env *Env) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	if t == "-" {
		return Value{kind: k}, nil
	}
	if t != "" && ascii.AllDigits(t) {
		v, err := parseOID(OID, t)
		return v.As(k), err
	}
	if env.RegOID == nil {
		return Value{}, dberr.New(dberr.FeatureNotSupported, "names of type %s are not known here", k)
	}
	oid, err := env.RegOID(k, t)
	return Value{kind: k, n: int64(oid)}, err
}

func appendReg(dst []byte, v Value, env *Env) []byte {
	if v.n == 0 {
		return append(dst, '-')
	}
	if env.RegName != nil {
		if name := env.RegName(v.kind, uint32(v.n)); name != "" {
			return append(dst, name...)
		}
	}
	return strconv.AppendInt(dst, v.n, 10)
}
