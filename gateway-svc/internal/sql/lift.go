package sql

import "strconv"

const (
	maxLiftText = 512 // bytes of a text whose constants are looked at
	maxLifted   = 16
)

// liftable are the reserved keywords of statements whose integers may as well be parameters of
// their type. A clause where a constant says more than its value is not among them, such
// as ORDER BY 1.
var liftable = func() (in [len(keywords)]bool) {
	for _, k := range []kind{
		kwSelect, kwFrom, kwWhere, kwAnd, kwInsert, kwInto, kwValues, kwOn, kwConflict, kwDo, kwNothing,
		kwUpdate, kwSet, kwDelete, kwReturning, kwNull, kwTrue, kwFalse, kwDefault, kwCurrentTimestamp,
	} {
		in[k-firstKeyword] = true
	}
	return in
}()

// Lift puts parameters in the places of a simple statement's integer constants, so that
// texts which differ in those alone have one plan. It returns the new text and the
// constants, whose types are int4, or int8 where they need it. It is false if there is
// nothing to lift, or if it might change what the statement means.
func Lift(text string) (string, []int64, bool) {
	if len(text) > maxLiftText {
		return "", nil, false
	}
	l := lexer{text: text}
	var t token
	l.next(&t)
	insert := t.kind == kwInsert
	if !insert && t.kind != kwUpdate && t.kind != kwDelete && t.kind != kwSelect {
		return "", nil, false
	}
	buf := make([]byte, 0, len(text)+8)
	var ints []int64
	done := 0 // bytes of text that buf stands for
	// Terms of sums are lifted only where they are written: in a condition an index may have them.
	written := insert || t.kind == kwUpdate
	sign := -1 // where a minus stands that belongs to a number behind it
	for before := t.kind; ; before = t.kind {
		l.next(&t)
		written = written && t.kind != kwWhere && t.kind != kwOn && t.kind != kwFrom
		switch {
		case t.kind == tEOF || t.kind == ';':
			if len(ints) == 0 || t.kind == ';' && !l.ends() {
				return "", nil, false
			}
			return string(append(buf, text[done:t.start]...)), ints, true
		case t.kind == tInt || t.kind == tNumeric:
			n, err := strconv.ParseInt(t.str, 10, 64)
			if err != nil || (before == '-' || before == '+') && !written || before == '-' && sign < 0 {
				continue
			}
			start := int(t.start)
			if before == '-' {
				n, start = -n, sign
			}
			if len(ints) == maxLifted {
				return "", nil, false
			}
			ints = append(ints, n)
			buf = append(append(buf, text[done:start]...), '$')
			buf = strconv.AppendInt(buf, int64(len(ints)), 10)
			done = int(t.end)
		case t.kind == '-':
			if sign = -1; before == '=' || before == '+' || before == ',' || before == '(' {
				sign = int(t.start)
			}
		case t.kind == kwValues:
			insert = false
		case t.kind == '(' && (before == tIdent || before == kwCurrentTimestamp || before.isKeyword() && before.class() == unreserved && before != kwConflict) && !insert:
			return "", nil, false // a function may ask for a constant
		case t.kind == tIdent, t.kind == tString, t.kind == '=', t.kind == '<', t.kind == '>', t.kind == tLessEquals,
			t.kind == tGreaterEquals, t.kind == tNotEquals, t.kind == ',', t.kind == '.', t.kind == '(', t.kind == ')',
			t.kind == '+', t.kind == '*':
		case t.kind.isKeyword() && (t.kind.class() == unreserved || liftable[t.kind-firstKeyword]):
		default:
			return "", nil, false
		}
	}
}

// ends tells whether nothing follows but space.
func (l *lexer) ends() bool {
	var t token
	l.next(&t)
	return t.kind == tEOF
}
