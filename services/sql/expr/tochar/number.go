package tochar

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// numberTemplate is a parsed numeric template of to_char or to_number.
type numberTemplate struct {
	tokens []numberToken
	pre    int // digit positions before the decimal point
	post   int // digit positions after the decimal point
	multi  int // digit positions after V

	decimal, fill, zero    bool
	plus, minus, bracket   bool
	roman, romanLower, sci bool
	zeroFrom, zeroTo       int // integer position of the first 0; positions up to the last 0
	sign                   signPlace
	lastDigit              int // index of the last token that stands for digits
	hasSignToken           bool
	hasV                   bool
}

type signPlace uint8

const (
	signDefault signPlace = iota // before the first digit
	signFront                    // leading S: also prints +
	signBack                     // trailing S
)

// numberToken is one pattern of a template, or literal text if pattern is empty.
type numberToken struct {
	pattern string
	text    string
}

var numberPatterns = []string{"EEEE", "FM", "MI", "PL", "PR", "RN", "SG", "SP", "TH", "V", "S", "L", "G", "D", "C", "B", "9", "0", ".", ","}

func errNumberTemplate(format string, args ...any) error {
	return dberr.New(dberr.SyntaxError, format, args...)
}

func parseNumberTemplate(s string) (*numberTemplate, error) {
	if err := checkTemplateLength(s); err != nil {
		return nil, err
	}
	t := &numberTemplate{lastDigit: -1}
	signAt := -1
	for s != "" {
		p := ""
		for _, q := range numberPatterns {
			if strings.HasPrefix(s, q) || strings.HasPrefix(s, strings.ToLower(q)) {
				p = q
				break
			}
		}
		if p == "" {
			var text string
			switch {
			case s[0] == '"':
				text, s = quotedText(s[1:])
			case s[0] == '\\' && len(s) > 1 && s[1] == '"':
				text, s = `"`, s[2:]
			default:
				_, n := utf8.DecodeRuneInString(s)
				text, s = s[:n], s[n:]
			}
			t.tokens = append(t.tokens, numberToken{text: text})
			continue
		}
		word := s[:len(p)]
		s = s[len(p):]
		if t.sci && p != "FM" {
			return nil, errNumberTemplate("\"EEEE\" must be the last pattern used")
		}
		if err := t.addPattern(p, word, &signAt); err != nil {
			return nil, err
		}
		t.tokens = append(t.tokens, numberToken{pattern: p, text: word})
		if p == "9" || p == "0" || p == "." || p == "D" {
			t.lastDigit = len(t.tokens) - 1
		}
	}
	if t.sign == signFront && signAt == t.pre {
		t.sign = signBack
	}
	if t.roman && (t.pre+t.post > 0 || t.sci) {
		t.pre, t.post = 0, 0
	}
	return t, nil
}

func (t *numberTemplate) addPattern(p, word string, signAt *int) error {
	switch p {
	case "9", "0":
		if t.bracket {
			return errNumberTemplate("\"%s\" must be ahead of \"PR\"", p)
		}
		switch {
		case t.multi >= 0 && t.hasV:
			t.multi++
		case t.decimal:
			t.post++
		default:
			if p == "0" && !t.zero {
				t.zero, t.zeroFrom = true, t.pre
			}
			t.pre++
		}
		if p == "0" {
			t.zeroTo = t.pre + t.post
		}
	case ".", "D":
		if t.decimal {
			return errNumberTemplate("multiple decimal points")
		}
		if t.hasV {
			return errNumberTemplate("cannot use \"V\" and decimal point together")
		}
		t.decimal = true
	case "V":
		if t.decimal {
			return errNumberTemplate("cannot use \"V\" and decimal point together")
		}
		t.hasV = true
	case "FM":
		t.fill = true
	case "S":
		if t.hasSignToken {
			return errNumberTemplate("cannot use \"S\" twice")
		}
		if t.plus || t.minus || t.bracket {
			return errNumberTemplate("cannot use \"S\" and \"PL\"/\"MI\"/\"SG\"/\"PR\" together")
		}
		t.hasSignToken = true
		if t.decimal {
			t.sign = signBack
		} else {
			t.sign, *signAt = signFront, t.pre
		}
	case "MI", "PL", "SG":
		if t.hasSignToken {
			return errNumberTemplate("cannot use \"S\" and \"%s\" together", p)
		}
		t.minus = t.minus || p != "PL"
		t.plus = t.plus || p != "MI"
	case "PR":
		if t.hasSignToken || t.plus || t.minus {
			return errNumberTemplate("cannot use \"PR\" and \"S\"/\"PL\"/\"MI\"/\"SG\" together")
		}
		t.bracket = true
	case "RN":
		t.roman, t.romanLower = true, word == "rn"
	case "EEEE":
		if t.fill || t.hasSignToken || t.bracket || t.plus || t.minus || t.roman || t.hasV {
			return dberr.New(dberr.SyntaxError, "\"EEEE\" is incompatible with other formats").
				WithDetail("\"EEEE\" may only be used together with digit and decimal point patterns.")
		}
		t.sci = true
	}
	return nil
}

func toCharNumber(c *fn.Ctx, v, format value.Value) (value.Value, error) {
	if format.Str() == "" {
		return value.NewText(""), nil
	}
	t, err := parseNumberTemplate(format.Str())
	if err != nil {
		return null, err
	}
	if t.roman {
		return t.romanNumeral(c, v)
	}
	if t.sci {
		return t.formatScientific(c, v)
	}
	negative, whole, frac, err := t.roundDigits(c, v)
	if err != nil {
		return null, err
	}
	pre := t.pre + t.multi
	if len(whole) > pre {
		whole = strings.Repeat("#", pre)
		frac = strings.Repeat("#", t.fractionDigits(v))
		w := numberWriter{t: t, pre: pre, negative: negative, whole: whole, frac: frac, point: true}
		return value.NewText(w.writeNumber()), w.err
	}
	w := numberWriter{t: t, pre: pre, negative: negative, whole: whole, frac: frac, point: frac != ""}
	s := w.writeNumber()
	return value.NewText(s), w.err
}

// fractionDigits returns the number of digits to print after the decimal point.
func (t *numberTemplate) fractionDigits(v value.Value) int {
	most := math.MaxInt
	switch v.Kind() {
	case value.Float4:
		most = 6
	case value.Float8:
		most = 15
	default:
		return t.post
	}
	n := len(strings.TrimPrefix(strconv.FormatFloat(math.Abs(v.Float()*math.Pow10(t.multi)), 'f', 0, 64), "+"))
	if math.IsInf(v.Float(), 0) {
		n = len("Infinity")
	}
	return max(min(t.post, most-n), 0)
}

// roundDigits rounds v to the template's number of decimal places and returns its sign and digits.
func (t *numberTemplate) roundDigits(c *fn.Ctx, v value.Value) (negative bool, whole, frac string, err error) {
	var s string
	switch v.Kind() {
	case value.Float4, value.Float8:
		s = t.floatDigits(v)
	default:
		if v.Kind() != value.Numeric {
			v = value.NumericFromInt64(v.Int())
		}
		if t.multi > 0 {
			if v, err = numeric.Mul(v, value.NumericFromInt64(int64(math.Pow10(min(t.multi, 18))))); err != nil {
				return false, "", "", err
			}
		}
		if v, err = value.NumericRound(v, t.post); err != nil {
			return false, "", "", err
		}
		s = value.TextOf(v, nil)
	}
	if strings.HasPrefix(s, "-") {
		negative, s = true, s[1:]
	}
	whole, frac, _ = strings.Cut(s, ".")
	return negative, whole, frac, nil
}

// floatDigits prints a float with no more digits than its type holds.
func (t *numberTemplate) floatDigits(v value.Value) string {
	f := v.Float() * math.Pow10(t.multi)
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return strconv.FormatFloat(f, 'f', t.fractionDigits(v), 64)
}

func (t *numberTemplate) formatScientific(c *fn.Ctx, v value.Value) (value.Value, error) {
	if v.Kind() == value.Int8 {
		v = value.NumericFromInt64(v.Int())
	}
	var f float64
	switch v.Kind() {
	case value.Float4, value.Float8:
		f = v.Float()
	case value.Numeric:
		if !value.NumericIsFinite(v) {
			f = math.NaN()
			break
		}
		s, err := value.NumericScientific(v, t.post)
		if err != nil {
			return null, err
		}
		if s[0] != '-' {
			s = " " + s
		}
		return value.NewText(s), nil
	default:
		f = float64(v.Int())
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		// NaN and infinity print a # in each digit position.
		return value.NewText(" " + strings.Repeat("#", t.pre) + "." + strings.Repeat("#", t.post+4)), nil
	}
	s := strconv.FormatFloat(f, 'e', t.post, 64)
	if f >= 0 && !math.Signbit(f) {
		s = " " + s
	}
	return value.NewText(s), nil
}

var romanDigits = []struct {
	n int
	s string
}{{1000, "M"}, {900, "CM"}, {500, "D"}, {400, "CD"}, {100, "C"}, {90, "XC"}, {50, "L"}, {40, "XL"}, {10, "X"}, {9, "IX"}, {5, "V"}, {4, "IV"}, {1, "I"}}

func (t *numberTemplate) romanNumeral(c *fn.Ctx, v value.Value) (value.Value, error) {
	n := v.Int()
	var err error
	switch v.Kind() {
	case value.Float4, value.Float8:
		// A value that is out of range has no Roman numeral and is treated as 0.
		n = 0
		if f := math.RoundToEven(v.Float()); math.Abs(f) < 1<<31 {
			n = int64(f)
		}
	case value.Numeric:
		n, err = value.NumericToInt64(v, "integer")
	}
	if err == nil {
		_, err = fn.Int(value.Int4, n)
	}
	if err != nil {
		return null, err
	}
	s := ""
	if n < 1 || n > 3999 {
		s = strings.Repeat("#", 15)
	} else {
		for _, d := range romanDigits {
			for int(n) >= d.n {
				s, n = s+d.s, n-int64(d.n)
			}
		}
	}
	if t.romanLower {
		s = strings.ToLower(s)
	}
	var b strings.Builder
	for _, k := range t.tokens {
		switch {
		case k.pattern == "":
			b.WriteString(k.text)
		case k.pattern == "RN" && t.fill:
			b.WriteString(s)
		case k.pattern == "RN":
			fmt.Fprintf(&b, "%15s", s)
		}
	}
	return value.NewText(b.String()), nil
}

// numberWriter writes the digits of a number at the positions that the template specifies.
type numberWriter struct {
	t           *numberTemplate
	pre         int
	negative    bool
	whole, frac string

	point bool // the number has a decimal point
	err   error

	b          strings.Builder
	at         int // integer position
	fracAt     int // next digit of frac
	kept       int // digits of frac that FM keeps
	signDone   bool
	digitAhead bool // the last position printed a digit
}

func (w *numberWriter) writeNumber() string {
	t := w.t
	w.kept = len(w.frac)
	if t.fill {
		must := max(t.zeroTo-t.pre, 0)
		for w.kept > must && w.frac[w.kept-1] == '0' {
			w.kept--
		}
	}
	switch {
	case t.plus || t.minus:
		w.signDone = t.minus
	case t.bracket && t.fill && !w.negative:
		w.signDone = true
	case !w.negative && t.fill && !t.hasSignToken:
		w.signDone = true
	}
	for i, k := range t.tokens {
		w.writeToken(i, k)
	}
	return w.b.String()
}

func (w *numberWriter) writeBlank() {
	if !w.t.fill {
		w.b.WriteByte(' ')
	}
}

func (w *numberWriter) writeToken(i int, k numberToken) {
	switch k.pattern {
	case "":
		w.b.WriteString(k.text)
	case "9", "0":
		if w.t.decimal && w.at >= w.pre {
			w.writeFractionDigit()
		} else {
			w.writeIntegerDigit()
		}
	case ".", "D":
		w.digitAhead = false
		// The decimal point is printed even if FM has dropped all digits after it.
		w.at = w.pre
		if w.point {
			w.putSign()
			w.b.WriteByte('.')
		}
	case ",", "G":
		if w.digitAhead {
			w.b.WriteByte(',')
		} else {
			w.writeBlank()
		}
	case "L":
		w.b.WriteByte(' ')
	case "MI":
		if w.negative {
			w.b.WriteByte('-')
		} else {
			w.writeBlank()
		}
	case "PL":
		if !w.negative {
			w.b.WriteByte('+')
		} else {
			w.writeBlank()
		}
	case "SG":
		if w.negative {
			w.b.WriteByte('-')
		} else {
			w.b.WriteByte('+')
		}
	case "TH":
		if !w.negative && !w.t.decimal && !strings.HasPrefix(w.whole, "#") {
			if w.whole == "NaN" {
				w.err = dberr.New(dberr.InvalidTextRepresentation, "\"NaN\" is not a number")
				return
			}
			s := ordinalSuffix(w.whole)
			if k.text == "TH" {
				s = strings.ToUpper(s)
			}
			w.b.WriteString(s)
		}
	}
	if i == w.t.lastDigit {
		w.putTrailingSign()
	}
}

// omitsLeadingZero reports whether the integer part is a lone 0 that is omitted because the template has no 0
// pattern.
func (w *numberWriter) omitsLeadingZero() bool { return w.whole == "0" && w.t.post > 0 && !w.t.zero }

func (w *numberWriter) writeIntegerDigit() {
	pad := w.pre - len(w.whole)
	i := w.at
	w.at++
	w.digitAhead = false
	switch {
	case i < pad && w.t.zero && i >= w.t.zeroFrom:
		w.putSign()
		w.b.WriteByte('0')
		w.digitAhead = true
	case i < pad:
		w.writeBlank()
	case w.omitsLeadingZero():
		if w.t.fill && w.kept == 0 {
			w.putSign()
			w.b.WriteByte('0')
			break
		}
		w.writeBlank()
	default:
		w.putSign()
		w.b.WriteByte(w.whole[i-pad])
		w.digitAhead = true
	}
}

func (w *numberWriter) writeFractionDigit() {
	w.digitAhead = false
	if w.fracAt < w.kept {
		w.b.WriteByte(w.frac[w.fracAt])
		w.digitAhead = true
	}
	w.fracAt++
}

// putSign writes the leading sign, unless it was already written.
func (w *numberWriter) putSign() {
	if w.signDone {
		return
	}
	switch {
	case w.t.sign == signBack:
		w.signDone = true
	case w.t.sign == signFront:
		w.signDone = true
		if w.negative {
			w.b.WriteByte('-')
		} else {
			w.b.WriteByte('+')
		}
	case w.t.bracket:
		w.signDone = true
		if w.negative {
			w.b.WriteByte('<')
		} else {
			w.b.WriteByte(' ')
		}
	case w.negative:
		w.signDone = true
		w.b.WriteByte('-')
	default:
		w.signDone = true
		w.writeBlank()
	}
}

// putTrailingSign writes the trailing sign or bracket after the last digit.
func (w *numberWriter) putTrailingSign() {
	switch {
	case w.t.sign == signBack && w.negative:
		w.b.WriteByte('-')
	case w.t.sign == signBack:
		w.b.WriteByte('+')
	case w.t.bracket && w.negative:
		w.b.WriteByte('>')
	case w.t.bracket && !w.t.fill:
		w.b.WriteByte(' ')
	}
}
