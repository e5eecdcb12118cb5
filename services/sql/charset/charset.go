// Package charset converts between UTF-8, which NodeDB stores, and the encodings of PostgreSQL
// clients (client_encoding) and of files (COPY's ENCODING option). Encoding names and errors match
// PostgreSQL's. The mappings come from golang.org/x/text.
package charset

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"nodedb.internal/services/base/dberr"
)

// Charset is an encoding. It is safe for concurrent use.
type Charset struct {
	name  string
	table encoding.Encoding // nil if no conversion is needed
	// width returns the length in bytes of a character whose first byte is not ASCII. If width is
	// nil, every character is one byte long.
	width func(b []byte) int
	// high is set if every byte of a non-ASCII character is at least 0xa1.
	high bool
	// valid reports whether the bytes of a character are in the encoding's ranges. If valid is nil,
	// all bytes are accepted.
	valid func(b []byte) bool
	// controls is set if the bytes 0x80 to 0x9f map to the control characters with the same code
	// points.
	controls bool
}

// UTF8 is the encoding in which NodeDB stores all text.
var UTF8 = &Charset{name: "UTF8"}

// all maps PostgreSQL's encoding names and aliases, normalized by normalizeName, to encodings.
// missing lists the PostgreSQL encodings that golang.org/x/text does not implement.
var all, missing = func() (map[string]*Charset, map[string]string) {
	m := map[string]*Charset{}
	add := func(c *Charset, names ...string) {
		for _, n := range append(names, normalizeName(c.name)) {
			m[n] = c
		}
	}
	add(UTF8, "unicode")
	add(&Charset{name: "SQL_ASCII"})
	for n, t := range map[string]encoding.Encoding{
		"LATIN1 iso88591": charmap.ISO8859_1, "LATIN2 iso88592": charmap.ISO8859_2, "LATIN3 iso88593": charmap.ISO8859_3,
		"LATIN4 iso88594": charmap.ISO8859_4, "LATIN5 iso88599": charmap.ISO8859_9, "LATIN6 iso885910": charmap.ISO8859_10,
		"LATIN7 iso885913": charmap.ISO8859_13, "LATIN8 iso885914": charmap.ISO8859_14, "LATIN9 iso885915": charmap.ISO8859_15,
		"LATIN10 iso885916": charmap.ISO8859_16,
		"ISO_8859_5":        charmap.ISO8859_5, "ISO_8859_6": charmap.ISO8859_6, "ISO_8859_7": charmap.ISO8859_7, "ISO_8859_8": charmap.ISO8859_8,
		"KOI8R koi8": charmap.KOI8R, "KOI8U": charmap.KOI8U,
		"WIN866 alt windows866": charmap.CodePage866, "WIN874 windows874": charmap.Windows874,
		"WIN1250 windows1250": charmap.Windows1250, "WIN1251 win windows1251": charmap.Windows1251, "WIN1252 windows1252": charmap.Windows1252,
		"WIN1253 windows1253": charmap.Windows1253, "WIN1254 windows1254": charmap.Windows1254, "WIN1255 windows1255": charmap.Windows1255,
		"WIN1256 windows1256": charmap.Windows1256, "WIN1257 windows1257": charmap.Windows1257,
		"WIN1258 windows1258 abc tcvn tcvn5712 vscii": charmap.Windows1258,
	} {
		names := strings.Fields(n)
		iso := strings.HasPrefix(names[0], "LATIN") || strings.HasPrefix(names[0], "ISO")
		add(&Charset{name: names[0], table: t, controls: iso}, names[1:]...)
	}
	two := func([]byte) int { return 2 }
	add(&Charset{name: "BIG5", table: traditionalchinese.Big5, width: two}, "win950", "windows950")
	add(&Charset{name: "GBK", table: simplifiedchinese.GBK, width: two}, "win936", "windows936")
	add(&Charset{name: "UHC", table: korean.EUCKR, width: two}, "win949", "windows949")
	add(&Charset{name: "EUC_CN", table: simplifiedchinese.GBK, width: two, high: true})
	add(&Charset{name: "EUC_KR", table: korean.EUCKR, width: two, high: true})
	add(&Charset{name: "EUC_JP", table: japanese.EUCJP, width: func(b []byte) int {
		if b[0] == 0x8f {
			return 3
		}
		return 2
	}, valid: func(b []byte) bool {
		if b[0] == 0x8e {
			return allInRange(b[1:], 0xa1, 0xdf)
		}
		return allInRange(b[1:], 0xa1, 0xfe) && (b[0] == 0x8f || allInRange(b[:1], 0xa1, 0xfe))
	}})
	add(&Charset{name: "SJIS", table: japanese.ShiftJIS, width: func(b []byte) int {
		if b[0] >= 0xa1 && b[0] <= 0xdf {
			return 1
		}
		return 2
	}, valid: func(b []byte) bool {
		return len(b) == 1 || allInRange(b[:1], 0x81, 0xfc) && allInRange(b[1:], 0x40, 0xfc) && b[1] != 0x7f
	}}, "mskanji", "shiftjis", "win932", "windows932")
	add(&Charset{name: "GB18030", table: simplifiedchinese.GB18030, width: func(b []byte) int {
		if len(b) > 1 && b[1] >= '0' && b[1] <= '9' {
			return 4
		}
		return 2
	}})
	return m, map[string]string{
		"eucjis2004": "EUC_JIS_2004", "euctw": "EUC_TW", "johab": "JOHAB", "muleinternal": "MULE_INTERNAL",
		"shiftjis2004": "SHIFT_JIS_2004",
	}
}()

// normalizeName lowercases a name and removes everything except letters and digits.
func normalizeName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z' || r >= '0' && r <= '9':
			return r
		}
		return -1
	}, name)
}

// Lookup returns the encoding with the given name, or nil if the name is unknown. It returns an
// error for an encoding that PostgreSQL supports and NodeDB does not.
func Lookup(name string) (*Charset, error) {
	n := normalizeName(name)
	if other, ok := missing[n]; ok {
		return nil, dberr.New(dberr.FeatureNotSupported, "encoding \"%s\" is not supported", other).
			WithHint("Use UTF8.")
	}
	return all[n], nil
}

// Name returns the encoding's name.
func (c *Charset) Name() string { return c.name }

// Converts reports whether text needs conversion between this encoding and UTF-8.
func (c *Charset) Converts() bool { return c.table != nil }

// asciiPrefixLen returns the length of the ASCII prefix of b.
func asciiPrefixLen[T string | []byte](b T) int {
	for i := range len(b) {
		if b[i] >= utf8.RuneSelf {
			return i
		}
	}
	return len(b)
}

// Decode converts src to UTF-8, appends the result to dst, and returns the number of bytes
// consumed. It stops at the first error. It also stops before an incomplete final character, which
// is an error only if last is set. Zero bytes are rejected.
func (c *Charset) Decode(dst, src []byte, last bool) ([]byte, int, error) {
	if c.table == nil {
		n, err := validUTF8PrefixLen(src, last)
		if zero := bytes.IndexByte(src[:n], 0); zero >= 0 {
			n, err = zero, errInvalid([]byte{0}, UTF8.name)
		}
		return append(dst, src[:n]...), n, err
	}
	decoder := c.table.NewDecoder()
	for at := 0; ; {
		n := asciiPrefixLen(src[at:])
		if zero := bytes.IndexByte(src[at:at+n], 0); zero >= 0 {
			return append(dst, src[at:at+zero]...), at + zero, errInvalid([]byte{0}, c.name)
		}
		dst, at = append(dst, src[at:at+n]...), at+n
		if at == len(src) {
			return dst, at, nil
		}
		rest := src[at:]
		if n = 1; c.width != nil {
			n = c.width(rest)
		}
		switch {
		case n > len(rest) && !last:
			return dst, at, nil
		case n > len(rest) || c.high && hasByteBelow(rest[:n], 0xa1) || c.valid != nil && !c.valid(rest[:n]):
			return dst, at, errInvalid(rest[:min(n, len(rest))], c.name)
		case c.controls && rest[0] < 0xa0:
			dst, at = utf8.AppendRune(dst, rune(rest[0])), at+1
			continue
		}
		var char [utf8.UTFMax]byte
		decoder.Reset()
		m, read, err := decoder.Transform(char[:], rest[:n], true)
		if r, _ := utf8.DecodeRune(char[:m]); err != nil || read != n || r == utf8.RuneError {
			return dst, at, errNoEquivalent(rest[:n], c.name, UTF8.name)
		}
		dst, at = append(dst, char[:m]...), at+n
	}
}

// validUTF8PrefixLen returns the length of the valid UTF-8 prefix of b. last means the same as in Decode.
func validUTF8PrefixLen(b []byte, last bool) (int, error) {
	if utf8.Valid(b) {
		return len(b), nil
	}
	at := 0
	for {
		r, n := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && n <= 1 {
			break
		}
		at += n
	}
	if !last && !utf8.FullRune(b[at:]) {
		return at, nil
	}
	// PostgreSQL's error shows as many bytes as the lead byte announces.
	n := 1
	switch lead := b[at]; {
	case lead >= 0xf0 && lead < 0xf8:
		n = 4
	case lead >= 0xe0 && lead < 0xf0:
		n = 3
	case lead >= 0xc0 && lead < 0xe0:
		n = 2
	}
	return at, errInvalid(b[at:min(at+n, len(b))], UTF8.name)
}

// Text converts b to UTF-8, returning b itself if no conversion is needed. It rejects zero bytes,
// which PostgreSQL's text type cannot hold.
func (c *Charset) Text(b []byte) ([]byte, error) {
	if bytes.IndexByte(b, 0) >= 0 {
		return nil, errInvalid([]byte{0}, UTF8.name)
	}
	if c.table == nil {
		_, err := validUTF8PrefixLen(b, true)
		return b, err
	}
	text, _, err := c.Decode(nil, b, true)
	return text, err
}

func allInRange(b []byte, least, most byte) bool {
	for _, x := range b {
		if x < least || x > most {
			return false
		}
	}
	return true
}

func hasByteBelow(b []byte, least byte) bool {
	for _, x := range b {
		if x < least {
			return true
		}
	}
	return false
}

// Encode converts UTF-8 text to the encoding and appends it to dst.
func (c *Charset) Encode(dst []byte, src string) ([]byte, error) {
	if c.table == nil {
		return append(dst, src...), nil
	}
	encoder := c.table.NewEncoder()
	for len(src) > 0 {
		if n := asciiPrefixLen(src); n > 0 {
			dst, src = append(dst, src[:n]...), src[n:]
			continue
		}
		r, n := utf8.DecodeRuneInString(src)
		if c.controls && r < 0xa0 {
			dst, src = append(dst, byte(r)), src[n:]
			continue
		}
		var char [4]byte
		encoder.Reset()
		m, read, err := encoder.Transform(char[:], []byte(src[:n]), true)
		if err != nil || read != n || c.high && hasByteBelow(char[:m], 0xa1) {
			return dst, errNoEquivalent([]byte(src[:n]), UTF8.name, c.name)
		}
		dst, src = append(dst, char[:m]...), src[n:]
	}
	return dst, nil
}

// EncodeAll is like Encode but never fails: characters without an equivalent become question marks.
// It is for text that must be delivered, such as error messages.
func (c *Charset) EncodeAll(dst []byte, src string) []byte {
	for _, r := range src {
		n := len(dst)
		var err error
		if dst, err = c.Encode(dst, string(r)); err != nil {
			dst = append(dst[:n], '?')
		}
	}
	return dst
}

func errInvalid(b []byte, in string) error {
	return dberr.New(dberr.CharacterNotInRepertoire, "invalid byte sequence for encoding \"%s\": %s", in, formatHexBytes(b))
}

func errNoEquivalent(char []byte, from, to string) error {
	return dberr.New(dberr.UntranslatableCharacter,
		"character with byte sequence %s in encoding \"%s\" has no equivalent in encoding \"%s\"", formatHexBytes(char), from, to)
}

// formatHexBytes formats bytes as PostgreSQL's error messages do, for example 0xe2 0x82.
func formatHexBytes(b []byte) string {
	const digits = "0123456789abcdef"
	var s strings.Builder
	for i, c := range b {
		if i > 0 {
			s.WriteByte(' ')
		}
		s.WriteString("0x")
		s.WriteByte(digits[c>>4])
		s.WriteByte(digits[c&15])
	}
	return s.String()
}
