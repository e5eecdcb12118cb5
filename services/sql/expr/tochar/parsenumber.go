package tochar

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// toNumber implements to_number, which parses a number according to a template.
func toNumber(_ *fn.Ctx, s, format value.Value) (value.Value, error) {
	if format.Str() == "" {
		return null, nil
	}
	t, err := parseNumberTemplate(format.Str())
	if err != nil {
		return null, err
	}
	if t.sci {
		return null, dberr.New(dberr.FeatureNotSupported, "\"EEEE\" not supported for input")
	}
	if t.roman {
		return null, dberr.New(dberr.FeatureNotSupported, "\"RN\" not supported for input")
	}
	r := numberReader{t: t, s: s.Str()}
	r.readTokens()
	digits := string(r.digits)
	if r.negative {
		digits = "-" + digits
	}
	if strings.Trim(digits, "-.") == "" {
		return null, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type numeric: \" \"")
	}
	if r.whole > t.pre+t.multi {
		return null, dberr.New(dberr.NumericValueOutOfRange, "numeric field overflow")
	}
	v, err := value.ParseNumeric(digits)
	if err != nil || t.multi == 0 {
		return v, err
	}
	scale, err := numeric.Pow(value.NumericFromInt64(10), value.NumericFromInt64(int64(-t.multi)))
	if err != nil {
		return null, err
	}
	return numeric.Mul(v, scale)
}

// numberReader goes through the text with the template. Each digit position consumes one
// blank, if there is one, and then one character, which is dropped if it is not part of a number.
type numberReader struct {
	t        *numberTemplate
	s        string
	digits   []byte
	whole    int // digits before the point
	frac     int
	negative bool
	signed   bool
	point    bool
}

// peek returns the next byte, or 0 at the end of the text.
func (r *numberReader) peek() byte {
	if r.s == "" {
		return 0
	}
	return r.s[0]
}

// skipChar skips one character.
func (r *numberReader) skipChar() {
	_, n := utf8.DecodeRuneInString(r.s)
	r.s = r.s[n:]
}

// dropUnlessData passes over one character, unless it could be part of a number.
func (r *numberReader) dropUnlessData() {
	if strings.IndexByte("0123456789.,+-", r.peek()) < 0 {
		r.skipChar()
	}
}

// acceptSign consumes the next character if it is one of the given signs.
func (r *numberReader) acceptSign(signs string) bool {
	c := r.peek()
	if strings.IndexByte(signs, c) < 0 {
		return false
	}
	r.negative, r.signed = c != '+', true
	r.skipChar()
	return true
}

var signsOfPattern = map[string]string{"MI": "-", "PL": "+", "SG": "+-"}

func (r *numberReader) readTokens() {
	for _, k := range r.t.tokens {
		if r.s == "" {
			break
		}
		switch k.pattern {
		case "9", "0":
			r.readLeadingSign()
			r.readPosition()
		case ".", "D":
			r.s = strings.TrimPrefix(r.s, " ")
			r.readPosition()
		case ",", "G":
			r.s = strings.TrimPrefix(r.s, ",")
		case "MI", "PL", "SG":
			if !r.acceptSign(signsOfPattern[k.pattern]) {
				r.dropUnlessData()
			}
		case "TH":
			if !r.t.decimal {
				r.dropUnlessData()
				r.dropUnlessData()
			}
		case "L":
			r.dropUnlessData()
		case "":
			for range utf8.RuneCountInString(k.text) {
				r.skipChar()
			}
		}
	}
}

// readLeadingSign consumes a blank and, before the first digit, a sign.
func (r *numberReader) readLeadingSign() {
	r.s = strings.TrimPrefix(r.s, " ")
	switch {
	case r.signed || r.whole+r.frac > 0:
	case r.t.bracket:
		r.acceptSign("+-<")
	default:
		r.acceptSign("+-")
	}
}

// readPosition consumes a digit, the decimal point or any other character. The sign of the
// pattern S counts only directly after a digit or the point.
func (r *numberReader) readPosition() {
	c := r.peek()
	switch {
	case c >= '0' && c <= '9' && r.point && r.frac == r.t.post:
		r.skipChar()
		return
	case c >= '0' && c <= '9' && r.point:
		r.frac++
	case c >= '0' && c <= '9':
		r.whole++
	case c == '.' && r.t.decimal && !r.point:
		r.point = true
	default:
		mayBeSign := !r.signed && r.whole+r.frac > 0 && (r.t.plus || r.t.minus)
		if !mayBeSign || !r.acceptSign("+-") {
			r.skipChar()
		}
		return
	}
	r.digits = append(r.digits, c)
	r.skipChar()
	if !r.signed && r.whole+r.frac > 0 && r.t.hasSignToken {
		r.acceptSign("+-")
	}
}
