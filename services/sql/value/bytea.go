package value

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// parseBytea parses a bytea in hex or escape format.
func parseBytea(s string) (Value, error) {
	if strings.HasPrefix(s, `\x`) {
		b, err := parseHex(s[2:])
		return Value{kind: Bytea, s: aliasString(b)}, err
	}
	if strings.IndexByte(s, '\\') < 0 {
		return Value{kind: Bytea, s: s}, nil
	}
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] != '\\':
			b = append(b, s[i])
		case i+1 < len(s) && s[i+1] == '\\':
			b = append(b, '\\')
			i++
		case i+3 < len(s) && s[i+1] >= '0' && s[i+1] <= '3' && isOctal(s[i+2]) && isOctal(s[i+3]):
			b = append(b, (s[i+1]-'0')<<6|(s[i+2]-'0')<<3|(s[i+3]-'0'))
			i += 3
		default:
			return Value{}, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type bytea")
		}
	}
	return Value{kind: Bytea, s: aliasString(b)}, nil
}

func isOctal(c byte) bool { return c >= '0' && c <= '7' }

// parseHex parses pairs of hex digits, with optional whitespace between pairs.
func parseHex(s string) ([]byte, error) {
	b := make([]byte, 0, len(s)/2)
	for i := 0; i < len(s); i++ {
		if strings.IndexByte(" \n\t\r", s[i]) >= 0 {
			continue
		}
		hi := ascii.HexDigit(s[i])
		if hi < 0 {
			return nil, errHexDigit(s[i:])
		}
		if i++; i >= len(s) {
			return nil, dberr.New(dberr.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
		}
		lo := ascii.HexDigit(s[i])
		if lo < 0 {
			return nil, errHexDigit(s[i:])
		}
		b = append(b, byte(hi<<4|lo))
	}
	return b, nil
}

func errHexDigit(s string) error {
	_, n := utf8.DecodeRuneInString(s)
	return dberr.New(dberr.InvalidParameterValue, "invalid hexadecimal digit: \"%s\"", s[:n])
}

func appendBytea(dst []byte, s string, escape bool) []byte {
	if !escape {
		dst = append(dst, '\\', 'x')
		return hex.AppendEncode(dst, []byte(s))
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\\':
			dst = append(dst, '\\', '\\')
		case c < 0x20 || c > 0x7e:
			dst = append(dst, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// parseUUID reads 32 hex digits, in braces or not, with hyphens after any group
// of four.
func parseUUID(s string) (Value, error) {
	t := s
	if strings.HasPrefix(t, "{") {
		if !strings.HasSuffix(t, "}") {
			return Value{}, errSyntax("uuid", s)
		}
		t = t[1 : len(t)-1]
	}
	var b [16]byte
	for i := range b {
		if len(t) < 2 || ascii.HexDigit(t[0]) < 0 || ascii.HexDigit(t[1]) < 0 {
			return Value{}, errSyntax("uuid", s)
		}
		b[i] = byte(ascii.HexDigit(t[0])<<4 | ascii.HexDigit(t[1]))
		t = t[2:]
		if i%2 == 1 && i < 15 && strings.HasPrefix(t, "-") {
			t = t[1:]
		}
	}
	if t != "" {
		return Value{}, errSyntax("uuid", s)
	}
	return Value{kind: UUID, s: string(b[:])}, nil
}

func appendUUID(dst []byte, s string) []byte {
	const digits = "0123456789abcdef"
	for i := range len(s) {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			dst = append(dst, '-')
		}
		dst = append(dst, digits[s[i]>>4], digits[s[i]&15])
	}
	return dst
}
