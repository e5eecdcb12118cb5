package lineprotocol

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"nodedb.internal/services/sql/value"
)

// fieldKind is the type of a field value, as an index into fieldKinds.
type fieldKind uint8

const (
	floatField fieldKind = iota
	intField
	boolField
	textField
)

var fieldKinds = [...]value.Kind{floatField: value.Float8, intField: value.Int8, boolField: value.Bool, textField: value.Text}

type numberSyntax uint8

const (
	valid numberSyntax = iota
	malformed
	outOfRange
)

// parseValue sets the value of a field that is not a string. If the value is invalid, it returns
// the format of a problem whose argument is the field's name.
func parseValue(f *field, text []byte) (format string) {
	if len(text) == 0 {
		return "field %.63q has no value"
	}
	if c := text[0]; c != '-' && c != '.' && c-'0' > 9 {
		switch string(text) {
		case "t", "T", "true", "True", "TRUE":
			f.kind, f.value = boolField, value.NewBool(true)
		case "f", "F", "false", "False", "FALSE":
			f.kind, f.value = boolField, value.NewBool(false)
		default:
			return "field %.63q has an invalid value; a string needs double quotes"
		}
		return ""
	}
	syntax := malformed
	switch suffix := text[len(text)-1]; {
	case suffix == 'i', suffix == 'u' && text[0] != '-':
		var n int64
		n, syntax = parseInteger(text[:len(text)-1])
		f.kind, f.value = intField, value.NewInt(value.Int8, n)
	case suffix == 't':
		return "field %.63q is a timestamp, which is not supported; send an integer"
	case suffix != 'u':
		var x float64
		x, syntax = parseFloat(text)
		f.kind, f.value = floatField, value.NewFloat(value.Float8, x)
	}
	return numberProblems[syntax]
}

var numberProblems = [...]string{malformed: "field %.63q has an invalid number", outOfRange: "the number in field %.63q is out of range"}

// parseString is parseValue for the text between a string's quotes.
func (s *scanner) parseString(f *field, text []byte) (format string) {
	switch {
	case !utf8.Valid(text):
		return "the string of field %.63q is not valid UTF-8"
	case bytes.IndexByte(text, 0) >= 0:
		return "the string of field %.63q contains a zero byte"
	case bytes.IndexByte(text, '\\') >= 0:
		first := len(s.unescaped)
		for i := 0; i < len(text); i++ {
			c := text[i]
			if c == '\\' && i+1 < len(text) {
				if escape := strings.IndexByte(`\"nrt`, text[i+1]); escape >= 0 {
					c = "\\\"\n\r\t"[escape]
					i++
				}
			}
			s.unescaped = append(s.unescaped, c)
		}
		text = s.unescaped[first:]
	}
	// The value is copied into its column before the buffer is reused.
	f.kind, f.value = textField, value.NewText(unsafe.String(unsafe.SliceData(text), len(text)))
	return ""
}

func parseInteger(text []byte) (int64, numberSyntax) {
	negative := len(text) > 0 && text[0] == '-'
	if negative {
		text = text[1:]
	}
	if len(text) == 0 {
		return 0, malformed
	}
	var n uint64
	overflow := false
	for _, c := range text {
		if c-'0' > 9 {
			return 0, malformed
		}
		overflow = overflow || n > math.MaxInt64/10
		n = n*10 + uint64(c-'0')
	}
	switch {
	case overflow, n > 1<<63, n == 1<<63 && !negative:
		return 0, outOfRange
	case negative:
		return -int64(n), valid
	}
	return int64(n), valid
}

var powersOfTen = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

func parseFloat(text []byte) (float64, numberSyntax) {
	if x, ok := parseShortDecimal(text); ok {
		return x, valid
	}
	x, err := strconv.ParseFloat(string(text), 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, outOfRange
	case err != nil, math.IsInf(x, 0), math.IsNaN(x):
		return 0, malformed
	}
	return x, valid
}

// parseShortDecimal parses a decimal of at most 15 digits without an exponent. Both the digits and
// the power of ten are exact in a float64, so their quotient is correctly rounded.
func parseShortDecimal(text []byte) (float64, bool) {
	sign := 1.0
	if text[0] == '-' {
		sign, text = -1, text[1:]
	}
	if len(text) >= len(powersOfTen) {
		return 0, false
	}
	var n int64
	digits, decimals := len(text), 0
	for i, c := range text {
		switch {
		case c-'0' <= 9:
			n = n*10 + int64(c-'0')
		case c == '.' && digits == len(text):
			digits, decimals = digits-1, len(text)-1-i
		default:
			return 0, false
		}
	}
	return sign * float64(n) / powersOfTen[decimals], digits > 0
}
