package text

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func md5Hex(a value.Value) value.Value {
	sum := md5.Sum([]byte(a.Str()))
	return value.NewText(hex.EncodeToString(sum[:]))
}

func sha224(a value.Value) value.Value {
	sum := sha256.Sum224([]byte(a.Str()))
	return value.NewString(value.Bytea, string(sum[:]))
}

func sha256Sum(a value.Value) value.Value {
	sum := sha256.Sum256([]byte(a.Str()))
	return value.NewString(value.Bytea, string(sum[:]))
}

func sha384(a value.Value) value.Value {
	sum := sha512.Sum384([]byte(a.Str()))
	return value.NewString(value.Bytea, string(sum[:]))
}

func sha512Sum(a value.Value) value.Value {
	sum := sha512.Sum512([]byte(a.Str()))
	return value.NewString(value.Bytea, string(sum[:]))
}

func encode(a, how value.Value) (value.Value, error) {
	s := a.Str()
	switch strings.ToLower(how.Str()) {
	case "hex":
		return value.NewText(hex.EncodeToString([]byte(s))), nil
	case "base64":
		// The output is wrapped into lines of 76 characters.
		e := base64.StdEncoding.EncodeToString([]byte(s))
		var b strings.Builder
		for len(e) > 76 {
			b.WriteString(e[:76] + "\n")
			e = e[76:]
		}
		b.WriteString(e)
		return value.NewText(b.String()), nil
	case "escape":
		var b strings.Builder
		for i := 0; i < len(s); i++ {
			switch c := s[i]; {
			case c == 0 || c >= 0x80:
				b.WriteString(`\` + string([]byte{'0' + c>>6, '0' + c>>3&7, '0' + c&7}))
			case c == '\\':
				b.WriteString(`\\`)
			default:
				b.WriteByte(c)
			}
		}
		return value.NewText(b.String()), nil
	}
	return null, errEncoding(how.Str())
}

func errEncoding(name string) error {
	return dberr.New(dberr.InvalidParameterValue, "unrecognized encoding: \"%s\"", name)
}

func decode(a, how value.Value) (value.Value, error) {
	var b []byte
	var err error
	switch strings.ToLower(how.Str()) {
	case "hex":
		b, err = decodeHex(a.Str())
	case "base64":
		b, err = decodeBase64(a.Str())
	case "escape":
		b, err = decodeEscape(a.Str())
	default:
		return null, errEncoding(how.Str())
	}
	return value.NewString(value.Bytea, string(b)), err
}

func isBlank(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

func firstRune(s string) string {
	_, n := utf8.DecodeRuneInString(s)
	return s[:n]
}

func decodeHex(s string) ([]byte, error) {
	var out []byte
	for i := 0; i < len(s); {
		if isBlank(s[i]) {
			i++
			continue
		}
		var x byte
		for j := range 2 {
			if i+j >= len(s) {
				return nil, dberr.New(dberr.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
			}
			d := strings.IndexByte("0123456789abcdef", s[i+j]|0x20)
			if d < 0 || s[i+j] < '0' {
				return nil, dberr.New(dberr.InvalidParameterValue, "invalid hexadecimal digit: \"%s\"", firstRune(s[i+j:]))
			}
			x = x<<4 | byte(d)
		}
		out = append(out, x)
		i += 2
	}
	return out, nil
}

func decodeBase64(s string) ([]byte, error) {
	clean := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case isBlank(c):
		case c >= 'A' && c <= 'Z', c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '+', c == '/', c == '=':
			clean = append(clean, c)
		default:
			return nil, dberr.New(dberr.InvalidParameterValue, "invalid symbol \"%s\" found while decoding base64 sequence", firstRune(s[i:]))
		}
	}
	out := make([]byte, base64.StdEncoding.DecodedLen(len(clean)))
	n, err := base64.StdEncoding.Decode(out, clean)
	if err != nil {
		if i := strings.IndexByte(string(clean), '='); i >= 0 && i < len(clean)-2 {
			return nil, dberr.New(dberr.InvalidParameterValue, "unexpected \"=\" while decoding base64 sequence")
		}
		return nil, dberr.New(dberr.InvalidParameterValue, "invalid base64 end sequence").
			WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
	}
	return out[:n], nil
}

func decodeEscape(s string) ([]byte, error) {
	var out []byte
	for i := 0; i < len(s); {
		switch {
		case s[i] != '\\':
			out = append(out, s[i])
			i++
		case i+1 < len(s) && s[i+1] == '\\':
			out = append(out, '\\')
			i += 2
		case i+3 < len(s) && s[i+1] >= '0' && s[i+1] <= '3' && s[i+2]&^7 == '0' && s[i+3]&^7 == '0':
			out = append(out, (s[i+1]-'0')<<6|(s[i+2]-'0')<<3|(s[i+3]-'0'))
			i += 4
		default:
			return nil, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type %s", "bytea")
		}
	}
	return out, nil
}

func toHex(a value.Value) value.Value {
	n := uint64(a.Int())
	if a.Kind() != value.Int8 {
		n = uint64(uint32(a.Int()))
	}
	return value.NewText(strconv.FormatUint(n, 16))
}

func errByteIndex(n int64, size int) error {
	return dberr.New(dberr.ArraySubscriptError, "index %d out of valid range, 0..%d", n, size-1)
}

func getByte(a, n value.Value) (value.Value, error) {
	i := n.Int()
	if i < 0 || i >= int64(len(a.Str())) {
		return null, errByteIndex(i, len(a.Str()))
	}
	return fn.Int4(int(a.Str()[i])), nil
}

func setByte(a, n, to value.Value) (value.Value, error) {
	i := n.Int()
	if i < 0 || i >= int64(len(a.Str())) {
		return null, errByteIndex(i, len(a.Str()))
	}
	b := []byte(a.Str())
	b[i] = byte(to.Int())
	return value.NewString(value.Bytea, string(b)), nil
}

func getBit(a, n value.Value) (value.Value, error) {
	i := n.Int()
	if i < 0 || i >= 8*int64(len(a.Str())) {
		return null, errByteIndex(i, 8*len(a.Str()))
	}
	return fn.Int4(int(a.Str()[i/8]>>(i%8)) & 1), nil
}

func setBit(a, n, to value.Value) (value.Value, error) {
	i := n.Int()
	if i < 0 || i >= 8*int64(len(a.Str())) {
		return null, errByteIndex(i, 8*len(a.Str()))
	}
	if to.Int()&^1 != 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "new bit must be 0 or 1")
	}
	b := []byte(a.Str())
	b[i/8] = b[i/8]&^(1<<(i%8)) | byte(to.Int())<<(i%8)
	return value.NewString(value.Bytea, string(b)), nil
}

func bitCount(a value.Value) value.Value {
	n := 0
	for i := 0; i < len(a.Str()); i++ {
		n += bits.OnesCount8(a.Str()[i])
	}
	return value.NewInt(value.Int8, int64(n))
}

// charsetOf looks up an encoding by name. which is "source" or "destination", for the error
// message.
func charsetOf(name, which string) (*charset.Charset, error) {
	e, err := charset.Lookup(name)
	if e == nil && err == nil {
		err = dberr.New(dberr.InvalidParameterValue, "invalid %s encoding name \"%s\"", which, name)
	}
	return e, err
}

func convertFrom(a, enc value.Value) (value.Value, error) {
	e, err := charsetOf(enc.Str(), "source")
	if err != nil {
		return null, err
	}
	text, err := e.Text([]byte(a.Str()))
	return value.NewText(string(text)), err
}

func convertTo(a, enc value.Value) (value.Value, error) {
	e, err := charsetOf(enc.Str(), "destination")
	if err != nil {
		return null, err
	}
	b, err := e.Encode(nil, a.Str())
	return value.NewString(value.Bytea, string(b)), err
}

func normalForm(name string) (norm.Form, error) {
	switch strings.ToUpper(name) {
	case "NFC":
		return norm.NFC, nil
	case "NFD":
		return norm.NFD, nil
	case "NFKC":
		return norm.NFKC, nil
	case "NFKD":
		return norm.NFKD, nil
	}
	return 0, dberr.New(dberr.InvalidParameterValue, "invalid normalization form: %s", name)
}

func normalizeText(a, form value.Value) (value.Value, error) {
	f, err := normalForm(form.Str())
	if err != nil {
		return null, err
	}
	return value.NewText(f.String(a.Str())), nil
}

func isNormalized(a, form value.Value) (value.Value, error) {
	f, err := normalForm(form.Str())
	if err != nil {
		return null, err
	}
	return value.NewBool(f.IsNormalString(a.Str())), nil
}

// unistr reads \XXXX, \+XXXXXX, \uXXXX and \UXXXXXXXX.
func unistr(a value.Value) (value.Value, error) {
	s := a.Str()
	bad := func() (value.Value, error) {
		return null, dberr.New(dberr.SyntaxError, "invalid Unicode escape").
			WithHint("Unicode escapes must be \\XXXX, \\+XXXXXX, \\uXXXX, or \\UXXXXXXXX.")
	}
	var b strings.Builder
	var high rune
	for i := 0; i < len(s); {
		if s[i] != '\\' {
			if high != 0 {
				return null, dberr.New(dberr.SyntaxError, "invalid Unicode surrogate pair")
			}
			b.WriteByte(s[i])
			i++
			continue
		}
		if i+1 < len(s) && s[i+1] == '\\' {
			b.WriteByte('\\')
			i += 2
			continue
		}
		skip, n := 1, 4
		if i+1 < len(s) {
			switch s[i+1] {
			case '+':
				skip, n = 2, 6
			case 'u':
				skip = 2
			case 'U':
				skip, n = 2, 8
			}
		}
		if i+skip+n > len(s) {
			return bad()
		}
		x, err := strconv.ParseUint(s[i+skip:i+skip+n], 16, 32)
		if err != nil {
			return bad()
		}
		i += skip + n
		r := rune(x)
		switch {
		case high != 0 && r >= 0xdc00 && r < 0xe000:
			b.WriteRune((high-0xd800)<<10 + (r - 0xdc00) + 0x10000)
			high = 0
		case high == 0 && r >= 0xd800 && r < 0xdc00:
			high = r
		case high != 0 || r >= 0xdc00 && r < 0xe000:
			return null, dberr.New(dberr.SyntaxError, "invalid Unicode surrogate pair")
		case r <= 0 || r > utf8.MaxRune:
			return null, dberr.New(dberr.InvalidParameterValue, "invalid Unicode code point: %04X", r)
		default:
			b.WriteRune(r)
		}
	}
	if high != 0 {
		return null, dberr.New(dberr.SyntaxError, "invalid Unicode surrogate pair")
	}
	return value.NewText(b.String()), nil
}

// NameChar is the function name_char(n, i), which implements n[i] for the type name. A name is
// treated as a zero-based array of 64 bytes.
const NameChar fn.ID = 20072

func nameChar(n, i value.Value) value.Value {
	at, s := i.Int(), n.Str()
	switch {
	case at < 0 || at >= 64:
		return null
	case at >= int64(len(s)):
		return value.NewInt(value.Char, 0)
	}
	return value.NewInt(value.Char, int64(s[at]))
}
