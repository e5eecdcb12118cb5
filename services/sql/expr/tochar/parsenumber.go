package tochar

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// toNumber reads a number that is laid out as a template says.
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
	r.run()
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

// numberReader goes through the text with the template: each digit position
// takes one character, which is dropped if it is none that belongs to a number.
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

func (r *numberReader) peek() byte {
	if r.s == "" {
		return 0
	}
	return r.s[0]
}

// drop passes over one character.
func (r *numberReader) drop() {
	_, n := utf8.DecodeRuneInString(r.s)
	r.s = r.s[n:]
}

func (r *numberReader) run() {
	for _, k := range r.t.tokens {
		if r.s == "" {
			break
		}
		switch k.pattern {
		case "9", "0", ".", "D":
			r.position()
		case ",", "G":
			if r.peek() == ',' {
				r.drop()
			}
		case "MI", "PL", "SG", "S":
			r.sign()
		case "TH":
			r.s = r.s[min(2, len(r.s)):]
		case "":
			if r.peek() == '-' && r.t.hasSignToken && !r.signed && r.point && r.frac == r.t.post {
				r.negative, r.signed = true, true
			}
			r.drop()
		case "L":
			if c := r.peek(); c < '0' || c > '9' {
				r.drop()
			}
		case "PR":
			if r.peek() == '>' {
				r.drop()
			}
		}
	}
	// A sign may follow the digits.
	if !r.signed && (r.t.hasSignToken || r.t.minus) {
		r.sign()
	}
}

func (r *numberReader) sign() {
	r.s = strings.TrimLeft(r.s, " ")
	switch c := r.peek(); c {
	case '-', '+':
		r.negative = r.negative || c == '-'
		r.signed = true
		r.drop()
	}
}

func (r *numberReader) position() {
	r.s = strings.TrimLeft(r.s, " ")
	if !r.signed && len(r.digits) == 0 {
		switch c := r.peek(); {
		case c == '-', c == '+', c == '<' && r.t.bracket:
			r.negative, r.signed = c != '+', true
			r.drop()
		}
	}
	switch c := r.peek(); {
	case c >= '0' && c <= '9':
		if r.point && r.frac == r.t.post {
			return
		}
		if r.point {
			r.frac++
		} else {
			r.whole++
		}
		r.digits = append(r.digits, c)
		r.drop()
	case c == '.' && r.t.decimal && !r.point:
		r.point = true
		r.digits = append(r.digits, c)
		r.drop()
	case (c == '-' || c == '+') && !r.signed && (r.t.hasSignToken || r.t.minus):
		r.sign()
	case c != 0:
		r.drop()
	}
}
